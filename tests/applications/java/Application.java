import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.FileReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.function.Function;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.processor.api.ContextualProcessor;
import org.apache.kafka.streams.processor.api.Record;

/** Apache Kafka's client behind the line protocol of ../README.md. */
public class Application {
    static final Duration JOB = Duration.ofSeconds(3), RENEWAL = Duration.ofMillis(500);

    /** A consumer with the only thread that may use it. */
    record Member(String name, AutoCloseable consumer, Function<Duration, ConsumerRecords<String, String>> next,
            Consumer<ConsumerRecord<String, String>> handler, ExecutorService thread) implements AutoCloseable {
        void poll() {
            try {
                next.apply(Duration.ofSeconds(1)).forEach(handler);
            } catch (RuntimeException error) {
                say("error " + name + " " + error);
            }
            thread.execute(this::poll);
        }

        void seek(String topic, int partition, long offset) throws Exception {
            thread.submit(() -> ((KafkaConsumer<?, ?>) consumer).seek(new TopicPartition(topic, partition), offset)).get();
        }

        @Override
        public void close() throws Exception {
            thread.submit(() -> {
                consumer.close();
                return thread.shutdownNow();
            }).get();
        }
    }

    static final Map<String, Object> CONFIG = new HashMap<>();
    static final Map<String, KafkaProducer<String, String>> PRODUCERS = new ConcurrentHashMap<>();
    static final Map<String, AutoCloseable> MEMBERS = new ConcurrentHashMap<>();

    static void say(String line) {
        System.out.println(line.replace('\n', ' '));
    }

    static void report(String name, ConsumerRecord<String, String> r) {
        say("record " + name + " " + r.topic() + " " + r.partition() + " " + r.offset() + " " + r.value());
    }

    /** Returns a handler whose jobs take long, and are reported when they start. A poll returns a record again if its
     * lock was renewed. */
    static Consumer<ConsumerRecord<String, String>> worker(String name, KafkaShareConsumer<String, String> consumer) {
        var ends = new HashMap<List<Object>, Instant>();
        return r -> {
            var end = ends.computeIfAbsent(List.of(r.partition(), r.offset(), r.deliveryCount()), delivery -> {
                report(name, r);
                return Instant.now().plus(JOB);
            });
            LockSupport.parkNanos(RENEWAL.toNanos());
            consumer.acknowledge(r, Instant.now().isBefore(end) ? AcknowledgeType.RENEW : AcknowledgeType.ACCEPT);
        };
    }

    static Consumer<ConsumerRecord<String, String>> committingEach(String name, KafkaConsumer<String, String> consumer) {
        return r -> {
            report(name, r);
            consumer.commitAsync(Map.of(new TopicPartition(r.topic(), r.partition()), new OffsetAndMetadata(r.offset() + 1)), (offsets, error) -> {
                if (error != null) say("error " + name + " " + error);
            });
        };
    }

    static void startProducer(String name, boolean transactional) {
        var config = new HashMap<>(CONFIG);
        if (transactional) config.put("transactional.id", name);
        PRODUCERS.put(name, new KafkaProducer<>(config, new StringSerializer(), new StringSerializer()));
        if (transactional) PRODUCERS.get(name).initTransactions();
    }

    static void startConsumer(String name, String mode, String group, List<String> topics) {
        var config = new HashMap<>(CONFIG);
        config.put("group.id", group);
        if (mode.equals("transactional")) config.put("isolation.level", "read_committed");
        if (mode.equals("manual") || mode.equals("each")) config.put("enable.auto.commit", false);
        if (mode.equals("kip-848")) config.put("group.protocol", "consumer");
        if (mode.equals("worker"))
            config.putAll(Map.of("share.acknowledgement.mode", "explicit", "share.acquire.mode", "record_limit", "max.poll.records", 1));
        Consumer<ConsumerRecord<String, String>> plain = r -> report(name, r);
        Member member;
        if (mode.equals("share") || mode.equals("worker")) {
            var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer());
            consumer.subscribe(topics);
            member = new Member(name, consumer, consumer::poll, mode.equals("worker") ? worker(name, consumer) : plain,
                    Executors.newSingleThreadExecutor());
        } else {
            var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
            consumer.subscribe(topics);
            member = new Member(name, consumer, consumer::poll, mode.equals("each") ? committingEach(name, consumer) : plain,
                    Executors.newSingleThreadExecutor());
        }
        MEMBERS.put(name, member);
        member.thread.execute(member::poll);
    }

    static void startStreams(String name, String mode, String group, List<String> topics) throws Exception {
        var config = new HashMap<>(CONFIG);
        config.put("application.id", group);
        if (mode.equals("kip-1071")) config.put("group.protocol", "streams");
        var builder = new StreamsBuilder();
        builder.stream(topics, Consumed.with(Serdes.String(), Serdes.String())).process(() -> new ContextualProcessor<String, String, Void, Void>() {
            @Override
            public void process(Record<String, String> r) {
                var from = context().recordMetadata().orElseThrow();
                say("record " + name + " " + from.topic() + " " + from.partition() + " " + from.offset() + " " + r.value());
            }
        });
        var streams = new KafkaStreams(builder.build(), new StreamsConfig(config));
        MEMBERS.put(name, streams);
        streams.start();
    }

    static void send(KafkaProducer<String, String> producer, List<String> records) throws Exception {
        var results = new ArrayList<Future<?>>();
        for (String text : records) {
            String[] parts = text.split(":");
            Integer partition = parts[1].equals("-1") ? null : Integer.valueOf(parts[1]);
            results.add(producer.send(new ProducerRecord<>(parts[0], partition, null, parts[2])));
        }
        for (var result : results) result.get();
    }

    static void execute(String id, String name, String verb, List<String> words) {
        try {
            switch (verb) {
                case "producer" -> startProducer(name, words.get(0).equals("transactional"));
                case "consumer" -> startConsumer(name, words.get(0), words.get(1), words.subList(2, words.size()));
                case "streams" -> startStreams(name, words.get(0), words.get(1), words.subList(2, words.size()));
                case "close" -> MEMBERS.get(name).close();
                case "send" -> send(PRODUCERS.get(name), words);
                case "begin" -> PRODUCERS.get(name).beginTransaction();
                case "commit" -> PRODUCERS.get(name).commitTransaction();
                case "abort" -> PRODUCERS.get(name).abortTransaction();
                case "seek" -> ((Member) MEMBERS.get(name)).seek(words.get(0), Integer.parseInt(words.get(1)), Long.parseLong(words.get(2)));
                default -> throw new IllegalArgumentException(verb);
            }
            say("done " + id);
        } catch (Exception error) {
            say("failed " + id + " " + error);
        }
    }

    public static void main(String[] arguments) throws Exception {
        var json = new ObjectMapper();
        JsonNode options = json.readTree(arguments[0]), tls = options.get("tls");
        CONFIG.put("bootstrap.servers", json.convertValue(options.get("brokers"), List.class));
        options.get("settings").properties().forEach(setting -> CONFIG.put(setting.getKey(), setting.getValue().asText()));
        if (!tls.isNull())
            CONFIG.putAll(Map.of("security.protocol", "SSL", "ssl.truststore.type", "PEM", "ssl.keystore.type", "PEM",
                    "ssl.truststore.location", tls.get("ca").asText(), "ssl.keystore.location", tls.get("store").asText()));
        if (options.get("generated").asBoolean()) {
            var properties = new Properties();
            properties.load(new FileReader("java.properties"));
            properties.forEach((key, value) -> CONFIG.put((String) key, value));
        }
        var threads = Executors.newCachedThreadPool();
        new BufferedReader(new InputStreamReader(System.in)).lines().map(line -> List.of(line.split(" "))).forEach(
                words -> threads.execute(() -> execute(words.get(0), words.get(1), words.get(2), words.subList(3, words.size()))));
        System.exit(0);
    }
}
