import java.util.List;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;

/** StreamsTail BOOTSTRAP STATE_DIR TOPIC...: one stream of all topics, with default settings. Prints each value. */
public class StreamsTail {
    public static void main(String[] args) {
        Properties settings = new Properties();
        settings.put("application.id", "tail");
        settings.put("bootstrap.servers", args[0]);
        settings.put("state.dir", args[1]);
        StreamsBuilder builder = new StreamsBuilder();
        builder.stream(List.of(args).subList(2, args.length), Consumed.with(Serdes.String(), Serdes.String()))
            .foreach((key, value) -> System.out.println(value));
        new KafkaStreams(builder.build(), settings).start();
    }
}
