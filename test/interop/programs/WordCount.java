// Counts words with Kafka Streams and exactly_once_v2. Arguments: the address of the broker, a name, a folder for
// the state store, and further settings as KEY=VALUE.
// It reads the topic NAME-lines and writes every change of a count to NAME-counts.
import java.util.List;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Materialized;

public final class WordCount {
  public static void main(String[] arguments) {
    String name = arguments[1];
    Properties settings = new Properties();
    settings.put("bootstrap.servers", arguments[0]);
    settings.put("application.id", name);
    settings.put("state.dir", arguments[2]);
    settings.put("processing.guarantee", "exactly_once_v2");
    settings.put("default.key.serde", Serdes.StringSerde.class);
    settings.put("default.value.serde", Serdes.StringSerde.class);
    // With a cache, the output would depend on the times of the commits.
    settings.put("statestore.cache.max.bytes", 0);
    // Transactions are long, so that a kill is likely to interrupt one that has already written records.
    settings.put("commit.interval.ms", 1000);
    settings.put("producer.linger.ms", 5);
    for (int i = 3; i < arguments.length; i++) settings.put(arguments[i].split("=")[0], arguments[i].split("=")[1]);

    StreamsBuilder builder = new StreamsBuilder();
    builder.<String, String>stream(name + "-lines")
        .flatMapValues(line -> List.of(line.split(" ")))
        .groupBy((key, word) -> word)
        .count(Materialized.as("store"))
        .toStream()
        .mapValues(count -> count.toString())
        .to(name + "-counts");
    KafkaStreams streams = new KafkaStreams(builder.build(), settings);
    Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
    streams.start();
  }
}
