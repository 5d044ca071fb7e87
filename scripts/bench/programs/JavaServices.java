// An idempotent producer and a group of two with Kafka's Java client on its default settings.
// scripts/bench/application/application.ts describes the arguments, and reports.ts beside it the output.
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class JavaServices {
  static final int RECORDS = 30;

  public static void main(String[] args) throws IOException {
    var topic = args[1] + "-orders";
    for (var member : List.of("first", "second")) new Thread(() -> consume(args[0], args[1], topic, member)).start();
    new Thread(() -> produce(args[0], topic, Duration.ofMillis(Long.parseLong(args[2])))).start();
    System.in.readAllBytes();
    System.exit(0);
  }

  static void report(String text) {
    System.out.println(System.currentTimeMillis() + " " + text);
  }

  static void consume(String bootstrap, String group, String topic, String member) {
    Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "group.id", group);
    var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    consumer.subscribe(List.of(topic), new ConsumerRebalanceListener() {
      public void onPartitionsRevoked(Collection<TopicPartition> partitions) {}

      public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
        report("joined " + member);
      }
    });
    while (true) for (var record : consumer.poll(Duration.ofSeconds(1))) report("handled " + record.value());
  }

  static void produce(String bootstrap, String topic, Duration pause) {
    Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap);
    var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    for (int number = 0; ; number++) {
      var send = "idempotent:" + number;
      report("sending " + send + " " + RECORDS);
      var outcomes = new ArrayList<Future<?>>();
      for (int index = 0; index < RECORDS; index++) {
        outcomes.add(producer.send(new ProducerRecord<>(topic, "customer-" + index, send + ":" + index)));
      }
      try {
        for (var outcome : outcomes) outcome.get();
        report("confirmed " + send);
      } catch (ExecutionException | InterruptedException error) {
        report("failed " + send + " " + error.getMessage());
      }
      LockSupport.parkNanos(pause.toNanos());
    }
  }
}
