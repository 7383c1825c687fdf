import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The consume-transform-produce loop of tests/clients/README.md. */
public final class Transform {
    public static void main(String[] args) {
        String bootstrap = args[0], input = args[1], output = args[2], id = args[3];
        var producer = new KafkaProducer<>(Map.of("bootstrap.servers", bootstrap, "transactional.id", id),
                new StringSerializer(), new StringSerializer());
        String protocol = System.getenv().getOrDefault("GROUP_PROTOCOL", "classic");
        var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", bootstrap, "group.id", id,
                "isolation.level", "read_committed", "enable.auto.commit", false, "auto.offset.reset", "earliest",
                "group.protocol", protocol));
        if (protocol.equals("classic")) {
            settings.putAll(Map.of("session.timeout.ms", 6000, "heartbeat.interval.ms", 1000));
        }
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        producer.initTransactions();
        if (protocol.equals("classic")) {
            consumer.subscribe(List.of(input));
        } else { // the broker matches the pattern, so the client knows the topic only by its id
            consumer.subscribe(new SubscriptionPattern(Pattern.quote(input)));
        }
        while (true) {
            ConsumerRecords<String, String> records = consumer.poll(Duration.ofSeconds(1));
            if (records.isEmpty()) {
                continue;
            }
            producer.beginTransaction();
            try {
                records.forEach(r -> producer.send(new ProducerRecord<>(output, r.value(), "out-" + r.value())));
                producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
                producer.flush();
                if (Math.random() >= 0.25) {
                    producer.commitTransaction();
                    continue;
                }
            } catch (KafkaException e) {
                e.printStackTrace(); // if it is fatal, the abort throws too
            }
            producer.abortTransaction();
            consumer.committed(consumer.assignment())
                    .forEach((partition, at) -> consumer.seek(partition, at == null ? 0 : at.offset()));
        }
    }
}
