import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.reflect.InvocationTargetException;
import java.util.Arrays;
import org.apache.kafka.common.utils.internals.Exit;

/** Runs Kafka's tools in one JVM. Each input line is a class and its arguments; "exit N" ends its output. */
public class ToolRunner {
    private static int status;

    public static void main(String[] unused) throws Exception {
        System.setErr(System.out);
        Exit.setExitProcedure((code, message) -> status = code);
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            String[] words = line.split(" ");
            status = 0;
            try {
                Class.forName(words[0]).getMethod("main", String[].class)
                    .invoke(null, (Object) Arrays.copyOfRange(words, 1, words.length));
            } catch (InvocationTargetException e) {
                e.getCause().printStackTrace();
                status = 1;
            }
            System.out.println("\nexit " + status);
        }
    }
}
