// Java clients that move from one cluster to another. The only argument is the prefix of all names. Each line on stdin
// is `start ROLE BOOTSTRAP` or `stop ROLE`, where ROLE is `producers` or `consumers`.
// - producers: an idempotent one for each codec, which writes to its own partition of `events`, and a transactional one
//   for `orders` and `prices`. They count on after a move.
// - consumers: an exactly-once copy from `orders` to `copies`, and a group that reads.
// The output has the lines `ACK PRODUCER COUNT`, `READ TOPIC PARTITION OFFSET`, `STOPPED` and `FAILED EXCEPTION`.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public final class MirrorClients {
  private static final List<String> CODECS = List.of("none", "gzip", "snappy", "lz4", "zstd");
  private static final int ORDERS = CODECS.size();
  private static final int RECORDS_AT_ONCE = 6;
  private static final int PAUSE_MS = 50;
  /** Every so many transactions are aborted. */
  private static final int ABORTED = 4;
  private static final int[] COUNTS = new int[ORDERS + 1];
  private static String prefix;

  private interface Client {
    void run() throws Exception;
  }

  private static final class Role {
    final List<Thread> threads = new ArrayList<>();
    final String bootstrap;
    volatile boolean isStopping;

    Role(String bootstrap) {
      this.bootstrap = bootstrap;
    }

    void start(Client client) {
      Thread thread = new Thread(() -> {
        try {
          client.run();
        } catch (Exception e) {
          System.out.println("FAILED " + e + " " + e.getCause());
        }
      });
      threads.add(thread);
      thread.start();
    }
  }

  public static void main(String[] arguments) throws Exception {
    prefix = arguments[0];
    Map<String, Role> roles = new HashMap<>();
    BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
    for (String line = commands.readLine(); line != null; line = commands.readLine()) {
      String[] words = line.split(" ");
      if (words[0].equals("start")) {
        roles.put(words[1], start(words[1], new Role(words[2])));
        continue;
      }
      Role role = roles.get(words[1]);
      role.isStopping = true;
      for (Thread thread : role.threads) thread.join();
      System.out.println("STOPPED");
    }
    Runtime.getRuntime().halt(0);
  }

  private static Role start(String name, Role role) {
    if (name.equals("producers")) {
      for (String codec : CODECS) role.start(() -> writeEvents(role, codec));
      role.start(() -> writeOrders(role));
    } else {
      role.start(() -> copy(role));
      role.start(() -> read(role));
    }
    return role;
  }

  private static void writeEvents(Role role, String codec) throws Exception {
    int partition = CODECS.indexOf(codec);
    try (var producer = producer(role, "compression.type", codec)) {
      while (!role.isStopping) {
        List<Future<?>> results = new ArrayList<>();
        for (int i = 0; i < RECORDS_AT_ONCE; i++) {
          var record = new ProducerRecord<>(prefix + "events", partition, i == 0 ? null : codec, "" + COUNTS[partition]++);
          record.headers().add("text", codec.repeat(40).getBytes()).add("nothing", null);
          results.add(producer.send(record));
        }
        for (Future<?> result : results) result.get();
        acknowledged(partition);
      }
    }
  }

  private static void writeOrders(Role role) throws Exception {
    try (var producer = producer(role, "transactional.id", prefix + "writer")) {
      producer.initTransactions();
      for (int round = 1; !role.isStopping; round++) {
        boolean isAborted = round % ABORTED == 0;
        boolean isCommitted = transact(producer, isAborted, () -> {
          for (int count = COUNTS[ORDERS]; count < COUNTS[ORDERS] + RECORDS_AT_ONCE; count++) {
            String value = isAborted ? "aborted" : "" + count;
            producer.send(new ProducerRecord<>(prefix + "orders", value, value));
            producer.send(new ProducerRecord<>(prefix + "prices", "item-" + count % 20, value));
          }
        });
        if (!isCommitted) continue;
        COUNTS[ORDERS] += RECORDS_AT_ONCE;
        acknowledged(ORDERS);
      }
    }
  }

  private static void acknowledged(int producer) throws InterruptedException {
    System.out.println("ACK " + producer + " " + COUNTS[producer]);
    Thread.sleep(PAUSE_MS);
  }

  private static void copy(Role role) {
    try (var consumer = consumer(role, "copier"); var producer = producer(role, "transactional.id", prefix + "copier")) {
      producer.initTransactions();
      consumer.subscribe(List.of(prefix + "orders"));
      int round = 0;
      while (!role.isStopping) {
        var records = consumer.poll(Duration.ofMillis(100));
        if (records.isEmpty()) continue;
        boolean isCommitted = transact(producer, ++round % ABORTED == 0, () -> {
          records.forEach(each -> producer.send(new ProducerRecord<>(prefix + "copies", each.key(), each.value())));
          producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
        });
        if (isCommitted) continue;
        for (var partition : records.partitions()) consumer.seek(partition, records.records(partition).get(0).offset());
      }
    }
  }

  /** Returns whether the transaction was committed. Throws if it could be neither committed nor aborted. */
  private static boolean transact(KafkaProducer<String, String> producer, boolean isAborted, Runnable writes) {
    producer.beginTransaction();
    try {
      writes.run();
      producer.flush();
      if (!isAborted) {
        producer.commitTransaction();
        return true;
      }
    } catch (KafkaException e) {
      System.err.println("the transaction is aborted: " + e);
    }
    producer.abortTransaction();
    return false;
  }

  private static void read(Role role) {
    try (var consumer = consumer(role, "java")) {
      consumer.subscribe(List.of(prefix + "events", prefix + "orders", prefix + "copies"));
      while (!role.isStopping) {
        var records = consumer.poll(Duration.ofMillis(100));
        records.forEach(each -> System.out.println("READ " + each.topic() + " " + each.partition() + " " + each.offset()));
        if (!records.isEmpty()) consumer.commitAsync();
      }
      consumer.commitSync();
    }
  }

  private static KafkaProducer<String, String> producer(Role role, String name, String value) {
    Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", role.bootstrap, name, value));
    settings.put("max.block.ms", 120_000);
    settings.put("transaction.timeout.ms", 120_000);
    return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
  }

  private static KafkaConsumer<String, String> consumer(Role role, String group) {
    Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", role.bootstrap, "group.id", prefix + group));
    settings.put("enable.auto.commit", false);
    settings.put("isolation.level", "read_committed");
    // A group whose offsets have not arrived would read everything again, which the checks notice.
    settings.put("auto.offset.reset", "earliest");
    // Fewer and larger responses leave processor time for the brokers.
    settings.put("fetch.min.bytes", 100_000);
    settings.put("fetch.max.wait.ms", 100);
    return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
  }
}
