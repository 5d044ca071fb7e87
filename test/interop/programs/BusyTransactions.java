// Many producers commit and abort in turn without a pause, so that brokers combine their requests to a coordinator, which
// refuses some and allows others. Then the topic must have exactly the committed records. The arguments are the
// bootstrap servers, an empty topic, its number of partitions, and the seconds to run.
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.concurrent.FutureTask;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public final class BusyTransactions {
  private static final int PRODUCERS = 24;
  private static final int READ_LIMIT_MS = 60_000;
  private static String bootstrap;
  private static String topic;
  private static int partitions;

  public static void main(String[] arguments) throws Exception {
    bootstrap = arguments[0];
    topic = arguments[1];
    partitions = Integer.parseInt(arguments[2]);
    long endMs = System.currentTimeMillis() + 1000L * Integer.parseInt(arguments[3]);
    var tasks = IntStream.range(0, PRODUCERS).mapToObj(index -> new FutureTask<>(() -> produce("busy-" + index, endMs))).toList();
    tasks.forEach(task -> new Thread(task).start());
    var committed = new TreeSet<String>();
    for (var task : tasks) committed.addAll(task.get());
    int count = committed.size();
    expectExactly(committed);
    System.out.println(count + " committed records");
  }

  private static List<String> produce(String id, long endMs) {
    List<String> committed = new ArrayList<>();
    Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "transactional.id", id, "retry.backoff.ms", 5);
    try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
      producer.initTransactions();
      for (int number = 0; number == 0 || System.currentTimeMillis() < endMs; number++) {
        boolean commits = number % 2 == 0;
        producer.beginTransaction();
        for (int partition = 0; partition < partitions; partition++) {
          String value = id + "." + number + "." + partition;
          producer.send(new ProducerRecord<>(topic, partition, null, value));
          if (commits) committed.add(value);
        }
        producer.flush();
        if (commits) producer.commitTransaction();
        else producer.abortTransaction();
      }
    }
    return committed;
  }

  private static void expectExactly(TreeSet<String> missing) {
    Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "auto.offset.reset", "earliest", "isolation.level", "read_committed");
    try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      consumer.assign(IntStream.range(0, partitions).mapToObj(index -> new TopicPartition(topic, index)).toList());
      long endMs = System.currentTimeMillis() + READ_LIMIT_MS;
      while (!missing.isEmpty()) {
        if (System.currentTimeMillis() > endMs) throw new AssertionError(missing.size() + " records are lost, such as " + missing.first());
        for (var record : consumer.poll(Duration.ofMillis(100))) {
          if (!missing.remove(record.value())) throw new AssertionError(record.value() + " was aborted, or is doubled");
        }
      }
    }
  }
}
