// Generates load with Kafka's Java client. scripts/bench/rows/real-clients.ts describes the arguments, the input and the
// output.
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.function.LongUnaryOperator;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.ByteBufferDeserializer;

public class JavaLoad {
  public static void main(String[] args) {
    LongUnaryOperator work = args[2].equals("0") ? producing(args[0], args[1]) : consuming(args[0], args[1], args[2]);
    for (var input = new Scanner(System.in); input.hasNextLong(); ) {
      long ms = input.nextLong();
      System.out.println(work.applyAsLong(System.currentTimeMillis() + ms));
    }
  }

  static LongUnaryOperator producing(String bootstrap, String topic) {
    Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "batch.size", 250_000);
    var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
    var value = new byte[1024];
    return untilMs -> {
      long count = 0;
      for (; System.currentTimeMillis() < untilMs; count++) {
        producer.send(new ProducerRecord<>(topic, value), (sent, error) -> {
          if (error != null) Runtime.getRuntime().halt(1);
        });
      }
      producer.flush();
      return count;
    };
  }

  static LongUnaryOperator consuming(String bootstrap, String topic, String fetchBytes) {
    Map<String, Object> settings = Map.of(
        "bootstrap.servers", bootstrap,
        "max.partition.fetch.bytes", fetchBytes,
        "fetch.max.wait.ms", 10);
    var consumer = new KafkaConsumer<>(settings, new ByteBufferDeserializer(), new ByteBufferDeserializer());
    var partition = new TopicPartition(topic, 0);
    consumer.assign(List.of(partition));
    long end = consumer.endOffsets(List.of(partition)).get(partition);
    consumer.seek(partition, 0);
    return untilMs -> {
      long count = 0;
      while (System.currentTimeMillis() < untilMs) {
        count += consumer.poll(Duration.ofSeconds(1)).count();
        if (consumer.position(partition) == end) consumer.seek(partition, 0);
      }
      return count;
    };
  }
}
