import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.streaming.Trigger;

/** SparkJob BOOTSTRAP DIRECTORY: from the topic "input" to files, because Spark's Kafka sink is only at-least-once. */
public final class SparkJob {
    public static void main(String[] args) throws Exception {
        SparkSession spark = SparkSession.builder()
                .master("local[1]")
                .config("spark.driver.host", "127.0.0.1")
                .config("spark.ui.enabled", false)
                .config("spark.log.level", "WARN")
                .getOrCreate();
        spark.readStream()
                .format("kafka")
                .option("kafka.bootstrap.servers", args[0])
                .option("kafka.isolation.level", "read_committed")
                .option("subscribe", "input")
                .option("startingOffsets", "earliest")
                .load()
                .selectExpr("concat('out-', cast(value as string))")
                .writeStream()
                .format("text")
                .option("checkpointLocation", args[1] + "/checkpoint")
                .trigger(Trigger.ProcessingTime("2 seconds"))
                .start(args[1] + "/output")
                .awaitTermination();
    }
}
