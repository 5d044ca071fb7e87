// Transactional producers and a read_committed consumer of the Java client. Each line on stdin is a command. The
// response is a line `RESPONSE ok WORD...` or `RESPONSE failed EXCEPTION`. The only argument is the address of the
// broker.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public final class TransactionClient {
  private static final List<KafkaProducer<String, String>> PRODUCERS = new ArrayList<>();
  private static String bootstrap;

  public static void main(String[] arguments) throws Exception {
    bootstrap = arguments[0];
    BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
    for (String line = commands.readLine(); line != null; line = commands.readLine()) {
      try {
        System.out.println("RESPONSE ok " + execute(line.split(" ")));
      } catch (Exception e) {
        System.out.println("RESPONSE failed " + e + " " + e.getCause());
      }
    }
    Runtime.getRuntime().halt(0);
  }

  private static String execute(String[] words) throws Exception {
    if (words[0].equals("init")) return init(words[1]);
    if (words[0].equals("read")) return read(new TopicPartition(words[1], 0), Long.parseLong(words[2]), words[3]);
    KafkaProducer<String, String> producer = PRODUCERS.get(Integer.parseInt(words[1]));
    switch (words[0]) {
      case "begin" -> producer.beginTransaction();
      case "send" -> producer.send(new ProducerRecord<>(words[2], 0, words[3], words[4])).get();
      case "offset" -> {
        var offsets = Map.of(new TopicPartition(words[3], 0), new OffsetAndMetadata(Long.parseLong(words[4])));
        try (var consumer = consumer(words[2])) {
          producer.sendOffsetsToTransaction(offsets, consumer.groupMetadata());
        }
      }
      case "commit" -> producer.commitTransaction();
      case "abort" -> producer.abortTransaction();
      default -> throw new IllegalArgumentException(words[0]);
    }
    return "";
  }

  /** Creates a producer, and returns the number by which later commands refer to it. */
  private static String init(String transactionalId) {
    Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "transactional.id", transactionalId);
    var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    producer.initTransactions();
    PRODUCERS.add(producer);
    return String.valueOf(PRODUCERS.size() - 1);
  }

  /** Reads up to the record with the value `last`, and returns the values before that record. */
  private static String read(TopicPartition partition, long offset, String last) {
    try (var consumer = consumer(null)) {
      consumer.assign(List.of(partition));
      consumer.seek(partition, offset);
      List<String> values = new ArrayList<>();
      while (!values.contains(last)) consumer.poll(Duration.ofSeconds(1)).forEach(each -> values.add(each.value()));
      return String.join(" ", values.subList(0, values.indexOf(last)));
    }
  }

  private static KafkaConsumer<String, String> consumer(String groupId) {
    Map<String, Object> settings = new HashMap<>();
    settings.put("bootstrap.servers", bootstrap);
    settings.put("group.id", groupId);
    settings.put("enable.auto.commit", false);
    settings.put("isolation.level", "read_committed");
    // Closing a consumer waits for its last fetch.
    settings.put("fetch.max.wait.ms", 5);
    return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
  }
}
