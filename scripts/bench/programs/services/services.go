// An idempotent producer and a group of two with franz-go on its default settings.
// scripts/bench/application/application.ts describes the arguments, and reports.ts beside it the output.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const recordsInASend = 30

var bootstrap, name, topic = os.Args[1], os.Args[2], os.Args[2] + "-orders"

func report(words ...any) {
	fmt.Println(append([]any{time.Now().UnixMilli()}, words...)...)
}

func connect(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(bootstrap, ",")...))...)
	if err != nil {
		log.Fatal(err)
	}
	return client
}

func consume(member string) {
	joined := func(context.Context, *kgo.Client, map[string][]int32) { report("joined", member) }
	client := connect(kgo.ConsumerGroup(name), kgo.ConsumeTopics(topic), kgo.OnPartitionsAssigned(joined))
	for {
		client.PollFetches(context.Background()).EachRecord(func(record *kgo.Record) { report("handled", string(record.Value)) })
	}
}

func produce(pause time.Duration) {
	client := connect(kgo.DefaultProduceTopic(topic))
	for number := 0; ; number++ {
		send := fmt.Sprint("idempotent:", number)
		records := make([]*kgo.Record, recordsInASend)
		for index := range records {
			records[index] = kgo.KeyStringRecord(fmt.Sprint("customer-", index), fmt.Sprint(send, ":", index))
		}
		report("sending", send, len(records))
		if err := client.ProduceSync(context.Background(), records...).FirstErr(); err != nil {
			report("failed", send, err)
		} else {
			report("confirmed", send)
		}
		time.Sleep(pause)
	}
}

func main() {
	pause, err := time.ParseDuration(os.Args[3] + "ms")
	if err != nil {
		log.Fatal(err)
	}
	go consume("first")
	go consume("second")
	go produce(pause)
	io.Copy(io.Discard, os.Stdin)
}
