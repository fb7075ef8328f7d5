import com.github.hoistflags.Context;
import com.github.hoistflags.HoistClient;
import com.github.hoistflags.Options;
import java.time.Duration;
import java.util.Scanner;
import java.util.concurrent.locks.LockSupport;

/** The Java application of the benchmark; see {@code application} in ../measure.go. */
public final class App {
  private static final Context USER =
      Context.builder("user0-00250000").set("country", "DE").build();

  public static void main(String[] args) {
    long began = System.nanoTime();
    Options options =
        Options.builder()
            .addr(System.getenv("HOIST_ADDR"))
            .token(System.getenv("HOIST_TOKEN"))
            .startTimeout(Duration.ofMinutes(2))
            .build();
    try (HoistClient client = HoistClient.open(options)) {
      client.getBoolean("f0", false, USER);
      report("start", (System.nanoTime() - began) / 1e6);
      for (Scanner commands = new Scanner(System.in); commands.hasNextLine(); ) {
        if (commands.nextLine().equals("watch")) {
          Thread watcher = new Thread(() -> watch(client));
          watcher.setDaemon(true);
          watcher.start();
        } else {
          for (int batch = 0; batch < 20; batch++) timeBatch(client, 500_000);
        }
      }
    }
  }

  private static void watch(HoistClient client) {
    Boolean on = null;
    Boolean f0 = null;
    for (long before = System.nanoTime(); ; LockSupport.parkNanos(1_000_000)) {
      Boolean nextOn = client.getBoolean("switch", true, USER);
      Boolean nextF0 = client.getBoolean("f0", false, USER);
      long now = System.nanoTime();
      if (now - before > 3_000_000) report("pause", (now - before) / 1e6);
      if (!nextOn.equals(on)) report(nextOn ? "on" : "off", System.currentTimeMillis());
      if (!nextF0.equals(f0)) report("f0", nextF0 ? 1 : 0);
      on = nextOn;
      f0 = nextF0;
      before = now;
    }
  }

  private static void timeBatch(HoistClient client, int size) {
    long began = System.nanoTime();
    for (int i = 0; i < size; i++) {
      if (!client.getBoolean("f0", false, USER)) throw new AssertionError("f0 is off");
    }
    report("evaluation", (double) (System.nanoTime() - began) / size);
  }

  private static void report(String name, double number) {
    System.out.println(name + " " + number);
  }
}
