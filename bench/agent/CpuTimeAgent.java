package agent;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.lang.instrument.Instrumentation;
import java.lang.instrument.UnmodifiableClassException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.Map;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.function.Predicate;
import java.util.regex.Pattern;

/**
 * The Java agent of {@code bench/run ceilings}. It must be on the boot class path, with ASM.
 *
 * <p>Its argument is a loopback port. A client sends a line with a regular expression that selects
 * threads by name. It receives their CPU times since the previous request, as lines of {@code
 * thread|lock NANOSECONDS NAME}.
 */
public final class CpuTimeAgent {
  private CpuTimeAgent() {}

  public static void premain(String port, Instrumentation jvm)
      throws IOException, UnmodifiableClassException {
    // Loads the classes of the hooks, so that no lock is charged for that.
    int site = LockTimes.addSite("");
    LockTimes.acquired(port, site);
    LockTimes.releasing(port);
    LockTimes.drain(thread -> false);

    jvm.addTransformer(new HookInserter(), true);
    jvm.retransformClasses(Thread.class, ThreadPoolExecutor.class);
    ServerSocket server =
        new ServerSocket(Integer.parseInt(port), 1, InetAddress.getLoopbackAddress());
    Thread reporter = new Thread(() -> serve(server), "cpu-time-agent");
    reporter.setDaemon(true);
    reporter.start();
  }

  private static void serve(ServerSocket server) {
    while (true) {
      try (Socket client = server.accept();
          PrintStream out = new PrintStream(client.getOutputStream(), false, UTF_8)) {
        String names =
            new BufferedReader(new InputStreamReader(client.getInputStream(), UTF_8)).readLine();
        Predicate<String> matches = Pattern.compile(names).asPredicate();
        Predicate<Thread> selected =
            thread -> thread != Thread.currentThread() && matches.test(thread.getName());
        print(out, "thread", ThreadTimes.drain(selected));
        print(out, "lock", LockTimes.drain(selected));
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      }
    }
  }

  private static void print(PrintStream out, String kind, Map<String, Long> times) {
    times.forEach((name, nanos) -> out.println(kind + " " + nanos + " " + name));
  }
}
