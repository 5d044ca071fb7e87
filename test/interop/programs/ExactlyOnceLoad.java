// An exactly-once load of the Java client: a transactional producer writes to load-source, and a consumer copies that topic
// to load-copy in transactions that contain its offsets. Both abort some transactions on purpose, and begin again with new
// clients after a failure, as an application does. The arguments are a file of client properties, the number of
// partitions, the group protocol, and optionally `share`, for a share consumer of load-source.
// The commands on stdin are `stop`, which ends the producer, and `read`. The program reports in lines `EVENT WHAT WORD...`.
import java.io.BufferedReader;
import java.io.FileReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public final class ExactlyOnceLoad {
  private static final String SOURCE = "load-source";
  private static final String COPY = "load-copy";
  private static final Duration POLL = Duration.ofMillis(100);
  private static final int PAUSE_MS = 50;
  private static final int RECORDS_IN_PARTITION = 2;
  private static final int ABORT_EVERY = 7;
  private static final Properties COMMON = new Properties();
  private static int partitions;
  private static int transactions;
  private static volatile boolean isStopped;

  private interface Work {
    void run() throws Exception;
  }

  public static void main(String[] arguments) throws Exception {
    COMMON.load(new FileReader(arguments[0]));
    partitions = Integer.parseInt(arguments[1]);
    keepRunning("producer", ExactlyOnceLoad::produce);
    keepRunning("copy", () -> copy(arguments[2]));
    if (arguments.length > 3) keepRunning("share", ExactlyOnceLoad::share);
    BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
    for (String line = commands.readLine(); line != null; line = commands.readLine()) {
      if (line.equals("stop")) isStopped = true;
      else keepRunning("reader", ExactlyOnceLoad::read);
    }
    Runtime.getRuntime().halt(0);
  }

  private static void keepRunning(String name, Work work) {
    new Thread(() -> {
      for (;;) {
        try {
          work.run();
          report("ended " + name);
          return;
        } catch (Exception e) {
          report("failed " + name + ": " + e + (e.getCause() == null ? "" : ", " + e.getCause()));
        }
      }
    }).start();
  }

  /** A transaction that is reported as `committing` and not as `committed` has an unknown result. */
  private static void produce() throws Exception {
    var producer = producer("load-producer");
    try {
      producer.initTransactions();
      while (!isStopped) {
        int number = ++transactions;
        producer.beginTransaction();
        for (int partition = 0; partition < partitions; partition++) {
          for (int index = 0; index < RECORDS_IN_PARTITION; index++) send(producer, SOURCE, partition, number + "." + index);
        }
        producer.flush();
        if (number % ABORT_EVERY == 0) producer.abortTransaction();
        else {
          report("committing " + number);
          producer.commitTransaction();
          report("committed " + number);
        }
        Thread.sleep(PAUSE_MS);
      }
    } finally {
      producer.close(Duration.ZERO);
    }
  }

  /** After an abort, the copy continues at the offsets that the group's coordinator has. */
  private static void copy(String protocol) {
    var producer = producer("load-copier");
    try (var consumer = consumer(Map.of("group.id", "load-copiers", "group.protocol", protocol))) {
      producer.initTransactions();
      consumer.subscribe(List.of(SOURCE));
      for (int number = 1; ; ) {
        var records = consumer.poll(POLL);
        if (records.isEmpty()) continue;
        producer.beginTransaction();
        records.forEach(each -> send(producer, COPY, each.partition(), each.value()));
        producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
        if (number++ % ABORT_EVERY != 0) {
          producer.commitTransaction();
          continue;
        }
        producer.flush();
        producer.abortTransaction();
        var offsets = consumer.committed(consumer.assignment());
        for (var each : consumer.assignment()) consumer.seek(each, offsets.get(each) == null ? 0 : offsets.get(each).offset());
      }
    } finally {
      producer.close(Duration.ZERO);
    }
  }

  private static void share() {
    var settings = settings(Map.of("group.id", "load-workers", "client.id", "load-worker"));
    try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of(SOURCE));
      for (;;) {
        var records = consumer.poll(POLL);
        records.forEach(each -> report("delivered " + each.partition() + " " + each.value()));
        consumer.commitSync().forEach((partition, error) -> {
          if (error.isPresent()) return;
          records.records(partition.topicPartition()).forEach(each -> report("accepted " + each.partition() + " " + each.value()));
        });
      }
    }
  }

  /** Reports the committed records of both topics. The source is read later, so it has all that the copy has. */
  private static void read() {
    try (var consumer = consumer(Map.of())) {
      for (String topic : List.of(COPY, SOURCE)) {
        List<TopicPartition> all = new ArrayList<>();
        List<List<String>> values = new ArrayList<>();
        for (int partition = 0; partition < partitions; partition++) {
          all.add(new TopicPartition(topic, partition));
          values.add(new ArrayList<>());
        }
        consumer.assign(all);
        var ends = consumer.endOffsets(all);
        while (all.stream().anyMatch(each -> consumer.position(each) < ends.get(each))) {
          consumer.poll(POLL).forEach(each -> values.get(each.partition()).add(each.value()));
        }
        for (var each : all) report("read " + each + " " + String.join(" ", values.get(each.partition())));
      }
    }
  }

  private static void send(KafkaProducer<String, String> producer, String topic, int partition, String value) {
    producer.send(new ProducerRecord<>(topic, partition, null, value), (written, error) -> {
      if (error == null) report("acknowledged " + topic + " " + partition);
    });
  }

  private static KafkaProducer<String, String> producer(String id) {
    var settings = settings(Map.of("transactional.id", id, "client.id", id));
    return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
  }

  private static KafkaConsumer<String, String> consumer(Map<String, String> own) {
    var settings = settings(own);
    settings.putAll(Map.of("enable.auto.commit", "false", "auto.offset.reset", "earliest", "isolation.level", "read_committed"));
    settings.put("client.id", own.isEmpty() ? "load-reader" : "load-consumer");
    return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
  }

  private static Properties settings(Map<String, String> own) {
    Properties settings = new Properties();
    settings.putAll(COMMON);
    settings.putAll(own);
    return settings;
  }

  private static void report(String text) {
    System.out.println("EVENT " + text);
  }
}
