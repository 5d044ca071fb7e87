// Generates load with franz-go. scripts/bench/rows/real-clients.ts describes the arguments, the input and the output.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func produce(client *kgo.Client, until time.Time) (count int) {
	value := make([]byte, 1024)
	for ; time.Now().Before(until); count++ {
		client.Produce(context.Background(), &kgo.Record{Value: value}, func(_ *kgo.Record, err error) { check(err) })
	}
	check(client.Flush(context.Background()))
	return count
}

func consume(client *kgo.Client, until time.Time) (count int) {
	for time.Now().Before(until) {
		client.PollFetches(context.Background()).EachPartition(func(fetched kgo.FetchTopicPartition) {
			check(fetched.Err)
			n := len(fetched.Records)
			count += n
			if n > 0 && fetched.Records[n-1].Offset+1 == fetched.HighWatermark {
				client.SetOffsets(map[string]map[int32]kgo.EpochOffset{fetched.Topic: {0: {Epoch: -1, Offset: 0}}})
			}
		})
	}
	return count
}

func main() {
	bootstrap, topic := os.Args[1], os.Args[2]
	fetchBytes, err := strconv.Atoi(os.Args[3])
	check(err)
	work := produce
	options := []kgo.Opt{kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(kgo.NoCompression())}
	if fetchBytes > 0 {
		work = consume
		options = []kgo.Opt{
			kgo.ConsumeTopics(topic),
			kgo.FetchMaxPartitionBytes(int32(fetchBytes)),
			kgo.FetchMaxWait(10 * time.Millisecond),
		}
	}
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(bootstrap))...)
	check(err)
	for ms := 0; ; {
		if _, err := fmt.Scan(&ms); err != nil {
			return
		}
		fmt.Println(work(client, time.Now().Add(time.Duration(ms)*time.Millisecond)))
	}
}
