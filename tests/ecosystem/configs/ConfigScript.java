import java.io.BufferedReader;
import java.io.InputStreamReader;
import org.apache.kafka.common.utils.internals.Exit;
import org.apache.kafka.tools.ConfigCommand;

/** Runs kafka-configs for each input line, in one JVM. Arguments: the brokers, and a pause in ms after each change. */
public class ConfigScript {
    public static void main(String[] args) throws Exception {
        Exit.setExitProcedure((status, message) -> System.out.println("exit " + status));
        System.setErr(System.out);
        for (String line : new BufferedReader(new InputStreamReader(System.in)).lines().toList()) {
            System.out.println("$ " + line);
            ConfigCommand.main(("--bootstrap-server " + args[0] + " " + line).split(" "));
            if (line.contains("--alter")) {
                Thread.sleep(Long.parseLong(args[1]));
            }
        }
    }
}
