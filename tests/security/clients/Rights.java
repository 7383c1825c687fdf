import java.io.FileReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.Scanner;
import java.util.concurrent.Callable;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.CreateTopicsOptions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.errors.AuthorizationException;
import org.apache.kafka.common.security.oauthbearer.JwtRetriever;
import org.apache.kafka.common.security.oauthbearer.JwtRetrieverException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The Java client of test_roles.py. It prints "allowed" or "denied" for each line "OPERATION TOPIC". */
public class Rights {
    /** Kafka's own retriever for files may return a cached token. */
    public static class TokenFile implements JwtRetriever {
        @Override
        public String retrieve() {
            try {
                return Files.readString(Path.of("token"));
            } catch (java.io.IOException e) {
                throw new JwtRetrieverException(e);
            }
        }
    }

    static Object read(Properties settings, String topic) {
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            return consumer.poll(Duration.ofSeconds(90)).iterator().next();
        }
    }

    static String outcome(Callable<?> operation) throws Exception {
        try {
            operation.call();
            return "allowed";
        } catch (Exception e) {
            if (e instanceof AuthorizationException || e.getCause() instanceof AuthorizationException) {
                return "denied";
            }
            throw e;
        }
    }

    public static void main(String[] arguments) throws Exception {
        var settings = new Properties();
        try (var file = new FileReader("client.properties")) {
            settings.load(file);
        }
        settings.put("sasl.oauthbearer.jwt.retriever.class", TokenFile.class);
        try (var admin = Admin.create(settings); var input = new Scanner(System.in);
                var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            while (input.hasNext()) {
                var operation = input.next();
                var topic = input.next();
                System.out.println(outcome(() -> switch (operation) {
                    case "read" -> read(settings, topic);
                    case "write" -> producer.send(new ProducerRecord<>(topic, "java")).get();
                    default -> admin.createTopics(List.of(new NewTopic(topic + ".new", 1, (short) 1)),
                            new CreateTopicsOptions().validateOnly(true)).all().get();
                }));
            }
        }
    }
}
