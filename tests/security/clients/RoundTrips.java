import java.io.BufferedReader;
import java.io.FileReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The Java client of client_matrix.py. */
public class RoundTrips {
    record Setup(String topic, KafkaProducer<String, String> producer, KafkaConsumer<String, String> consumer) {}

    static Setup open(String name) throws Exception {
        var topic = "java-" + name;
        var settings = new Properties();
        try (var file = new FileReader(name + ".properties")) {
            settings.load(file);
        }
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        settings.put("group.id", topic);
        settings.put("auto.offset.reset", "earliest");
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        return new Setup(topic, producer, consumer);
    }

    public static void main(String[] arguments) throws Exception {
        var setups = new ArrayList<Setup>();
        for (var argument : arguments) {
            setups.add(open(argument.split("=")[0]));
        }
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String value; (value = input.readLine()) != null; ) {
            for (var setup : setups) {
                setup.producer.send(new ProducerRecord<>(setup.topic, value)).get();
            }
            var waiting = new HashSet<>(setups);
            while (!waiting.isEmpty()) {
                for (var setup : setups) {
                    for (var received : setup.consumer.poll(Duration.ofMillis(20))) {
                        if (received.value().equals(value)) {
                            waiting.remove(setup);
                        }
                    }
                }
            }
            System.out.println(value);
        }
    }
}
