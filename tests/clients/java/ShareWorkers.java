import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * ShareWorkers BOOTSTRAP TOPIC GROUP NUMBER...: one share consumer per number, for tests/ecosystem/share.py.
 * Each prints "event KIND NUMBER VALUE DELIVERY_COUNT NANOSECONDS". On Linux all processes share that clock.
 */
public final class ShareWorkers {
    private static final int WORK_MS = 80; // so that most consumers hold records at any time

    private static void say(String kind, int number, ConsumerRecord<String, String> r) {
        System.out.print("event " + kind + " " + number + " " + r.value() + " " + r.deliveryCount().orElseThrow()
                + " " + System.nanoTime() + "\n");
    }

    private static AcknowledgeType outcome(ConsumerRecord<String, String> r) {
        return switch (r.value().split("-")[0]) {
            case "invalid" -> AcknowledgeType.REJECT;
            case "poison" -> AcknowledgeType.RELEASE;
            case "flaky" -> r.deliveryCount().orElseThrow() == 1 ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT;
            default -> AcknowledgeType.ACCEPT;
        };
    }

    private static void work(String bootstrap, String topic, String group, int number) throws InterruptedException {
        var consumer = new KafkaShareConsumer<>(Map.of("bootstrap.servers", bootstrap, "group.id", group,
                "client.id", "worker-" + number, "share.acknowledgement.mode", "explicit", "max.poll.records", 4,
                "share.acquire.mode", number % 2 == 0 ? "record_limit" : "batch_optimized"),
                new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        while (true) {
            var records = consumer.poll(Duration.ofSeconds(1));
            var accepted = new ArrayList<ConsumerRecord<String, String>>();
            records.forEach(r -> say("delivered", number, r));
            for (var r : records) {
                Thread.sleep(WORK_MS);
                consumer.acknowledge(r, outcome(r));
                if (outcome(r) == AcknowledgeType.ACCEPT) {
                    accepted.add(r);
                }
            }
            accepted.forEach(r -> say("accepting", number, r));
            var results = consumer.commitSync().values();
            if (!results.isEmpty() && results.stream().allMatch(Optional::isEmpty)) {
                accepted.forEach(r -> say("confirmed", number, r));
            }
            results.forEach(result -> result.ifPresent(error -> System.out.print(error + "\n")));
        }
    }

    public static void main(String[] args) {
        for (String number : List.of(args).subList(3, args.length)) {
            new Thread(() -> {
                try {
                    work(args[0], args[1], args[2], Integer.parseInt(number));
                } catch (InterruptedException | RuntimeException e) {
                    e.printStackTrace();
                    System.exit(1);
                }
            }).start();
        }
    }
}
