import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.testcontainers.kafka.ConfluentKafkaContainer;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

/** Starts an image with each Kafka container class, writes the class's name and prints what it reads. */
public class RoundTrip {
    @SuppressWarnings("deprecation") // many projects still use the oldest class
    public static void main(String[] args) throws Exception {
        var apache = DockerImageName.parse(args[0]).asCompatibleSubstituteFor("apache/kafka");
        var confluent = DockerImageName.parse(args[0]).asCompatibleSubstituteFor("confluentinc/cp-kafka");
        try (var kafka = new KafkaContainer(apache)) {
            kafka.start();
            roundTrip(kafka.getBootstrapServers(), kafka.getClass().getName());
        }
        try (var kafka = new ConfluentKafkaContainer(confluent)) {
            kafka.start();
            roundTrip(kafka.getBootstrapServers(), kafka.getClass().getName());
        }
        try (var kafka = new org.testcontainers.containers.KafkaContainer(confluent)) {
            kafka.start();
            roundTrip(kafka.getBootstrapServers(), kafka.getClass().getName());
        }
    }

    static void roundTrip(String bootstrap, String value) throws Exception {
        Map<String, Object> config =
            Map.of("bootstrap.servers", bootstrap, "group.id", "probe", "auto.offset.reset", "earliest");
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
             var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            producer.send(new ProducerRecord<>("probe", value)).get();
            consumer.subscribe(List.of("probe"));
            consumer.poll(Duration.ofSeconds(60)).forEach(record -> System.out.println(record.value()));
        }
    }
}
