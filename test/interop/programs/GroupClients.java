// Runs consumers and share consumers of the Java client, each in a thread. The only argument is the address of the broker.
// The commands on stdin are `NAME KIND TOPIC SETTING=VALUE...` and `NAME stop`. A topic that begins with ^ is a regular
// expression. A member reports what it does in lines of the form `EVENT NAME WHAT WORD...`.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public final class GroupClients extends Thread implements ConsumerRebalanceListener {
  private static final Duration POLL = Duration.ofMillis(100);
  private final Map<String, Object> settings = new HashMap<>();
  private final String kind;
  private final String topic;
  private volatile boolean isStopped;

  public static void main(String[] arguments) throws Exception {
    Map<String, GroupClients> members = new HashMap<>();
    BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
    for (String line = commands.readLine(); line != null; line = commands.readLine()) {
      String[] words = line.split(" ");
      if (words[1].equals("stop")) members.get(words[0]).isStopped = true;
      else members.computeIfAbsent(words[0], name -> new GroupClients(arguments[0], words)).start();
    }
    Runtime.getRuntime().halt(0);
  }

  private GroupClients(String bootstrap, String[] words) {
    super(words[0]);
    kind = words[1];
    topic = words[2];
    settings.put("bootstrap.servers", bootstrap);
    settings.put("client.id", getName());
    // Closing a consumer waits for its last fetch.
    settings.put("fetch.max.wait.ms", 100);
    for (int i = 3; i < words.length; i++) settings.put(words[i].split("=")[0], words[i].split("=")[1]);
  }

  @Override
  public void run() {
    try {
      switch (kind) {
        case "consume" -> consume();
        case "copy" -> copy();
        case "work" -> work();
        default -> throw new IllegalArgumentException(kind);
      }
    } catch (RuntimeException e) {
      report("failed " + e + " " + e.getCause());
    }
    report("stopped");
  }

  private void consume() {
    try (var consumer = subscribed()) {
      while (!isStopped) {
        var records = consumer.poll(POLL);
        records.forEach(each -> report("read " + each.value()));
        try {
          if (!records.isEmpty()) consumer.commitSync();
        } catch (RebalanceInProgressException | CommitFailedException e) {
          // With the classic protocol, a commit may fail during a rebalance. With the consumer protocol, a commit by
          // the partition's owner must succeed.
          if ("consumer".equals(settings.get("group.protocol"))) throw e;
        }
      }
    }
  }

  /** Copies the records to TOPIC-copy, in transactions that contain their offsets. */
  private void copy() {
    var own = Map.of("bootstrap.servers", settings.get("bootstrap.servers"), "transactional.id", topic + getName());
    try (var producer = new KafkaProducer<>(own, new StringSerializer(), new StringSerializer()); var consumer = subscribed()) {
      producer.initTransactions();
      while (!isStopped) {
        var records = consumer.poll(POLL);
        if (records.isEmpty()) continue;
        producer.beginTransaction();
        records.forEach(each -> producer.send(new ProducerRecord<>(topic + "-copy", each.value())));
        producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
        producer.commitTransaction();
        records.forEach(each -> report("read " + each.value()));
      }
    }
  }

  /** A share consumer. The value of a record says how to acknowledge the record. */
  private void work() {
    settings.put("share.acknowledgement.mode", "explicit");
    Set<Long> renewed = new HashSet<>();
    try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of(topic));
      while (!isStopped) {
        var records = consumer.poll(POLL);
        for (var record : records) {
          var type = switch (record.value()) {
            case "reject" -> AcknowledgeType.REJECT;
            case "release" -> AcknowledgeType.RELEASE;
            case "renew" -> renewed.add(record.offset()) ? AcknowledgeType.RENEW : AcknowledgeType.ACCEPT;
            case "retry" -> record.deliveryCount().get() == 1 ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT;
            default -> AcknowledgeType.ACCEPT;
          };
          if (record.key() != null) report("decided " + record.key() + " " + record.offset() + " " + type.name());
          consumer.acknowledge(record, type);
        }
        consumer.commitSync().values().forEach(error -> error.ifPresent(e -> report("unacknowledged " + e)));
        records.forEach(each -> report("read " + each.value() + " " + each.deliveryCount().get()));
      }
    }
  }

  private KafkaConsumer<String, String> subscribed() {
    settings.put("enable.auto.commit", false);
    settings.put("auto.offset.reset", "earliest");
    settings.put("isolation.level", "read_committed");
    var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    if (topic.startsWith("^")) consumer.subscribe(new SubscriptionPattern(topic), this);
    else consumer.subscribe(List.of(topic), this);
    return consumer;
  }

  @Override
  public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
    partitions.forEach(each -> report("assigned " + each));
  }

  @Override
  public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
    partitions.forEach(each -> report("revoked " + each));
  }

  private void report(String text) {
    System.out.println("EVENT " + getName() + " " + text);
  }
}
