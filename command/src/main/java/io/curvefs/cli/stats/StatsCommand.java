package io.curvefs.cli.stats;

import io.curvefs.admin.support.InterruptibleRunner;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.admin.support.RaftStatsClient;
import io.curvefs.cli.mount.UmountCommand;
import io.curvefs.cli.terminal.TerminalDetector;
import io.curvefs.client.control.MountControlClient;
import io.curvefs.runtime.auth.TokenSource;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.RpcClient;
import io.curvefs.tools.stats.CounterSampleDelta;
import io.curvefs.tools.stats.LiveStatsTable;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Shows a mount's counters, continuously or once. */
@Command(
    name = "stats",
    description = {
      "Show a mount's activity and counters. On a terminal, prints one line per"
          + " interval until Ctrl-C; otherwise, or with --once, prints every counter. See"
          + " docs/reference/metrics.md.",
    })
public final class StatsCommand implements Callable<Integer> {
  /** Lines between two headers. */
  private static final int SCREEN_LINES = 20;

  @Parameters(index = "0", paramLabel = "DIR", description = "Any path in the mount.")
  private Path directory;

  @Option(names = "--json", description = "Print every counter as one JSON document.")
  private boolean json;

  @Option(names = "--once", description = "Print every counter once, even on a terminal.")
  private boolean once;

  @Option(
      names = "--interval",
      paramLabel = "SECONDS",
      description = "Keep running and print a line at this interval. Default on a terminal: 1")
  private @Nullable Integer interval;

  @Option(names = "--count", paramLabel = "N", description = "Stop after N lines.")
  private @Nullable Integer count;

  @Option(
      names = "--no-auth",
      description =
          "Take the Raft counters from a cluster without authentication, although this user has"
              + " tokens.")
  private boolean noAuth;

  @Override
  public Integer call() throws IOException {
    if ((interval != null && interval < 1) || (count != null && count < 1)) {
      throw new IllegalArgumentException("--interval and --count must be at least 1");
    }
    MountControlClient mount = MountControlClient.containing(directory);
    if (json) {
      JsonOutput.print(mount.statistics());
      return 0;
    }
    if (!once && (interval != null || count != null || TerminalDetector.isStdoutTerminal())) {
      int seconds = interval == null ? 1 : interval;
      int lines = count == null ? Integer.MAX_VALUE : count;
      InterruptibleRunner.run(() -> live(mount, seconds, lines));
      return 0;
    }
    Map<String, Double> values = mount.statistics();
    values.forEach(
        (name, value) ->
            System.out.printf(
                value == Math.rint(value) ? "%-60s %.0f%n" : "%-60s %.6f%n", name, value));
    if (values.getOrDefault("curvefs.writeback.damaged", 0.0) > 0) {
      mount.backlog().ifPresent(UmountCommand::reportDamage);
    }
    return 0;
  }

  private void live(MountControlClient mount, int seconds, int lines) throws IOException {
    TokenSource tokens = TokenSource.of(null).allowingNoAuth(noAuth);
    try (RpcClient rpc = new RpcClient(1, ClientCredentials.of(tokens, ""))) {
      RaftStatsClient raft = new RaftStatsClient(mount.spec().servers(), rpc);
      Optional<MountControlClient.BacklogStatus> staged = mount.backlog();
      staged.ifPresent(UmountCommand::reportDamage);
      LiveStatsTable table =
          new LiveStatsTable(staged.isPresent(), TerminalDetector::stdoutColumns);
      String header = "";
      CounterSample before = CounterSample.of(mount, raft);
      // stop when the pipe closes, as with head(1)
      for (int line = 0; line < lines && !System.out.checkError(); line++) {
        InterruptibleRunner.sleepUntil(before.nanos + TimeUnit.SECONDS.toNanos(seconds));
        CounterSample after = CounterSample.of(mount, raft);
        CounterSampleDelta interval = after.since(before);
        before = after;
        String wanted = table.header(interval);
        if (line % SCREEN_LINES == 0 || !wanted.equals(header)) {
          System.out.println(wanted);
          header = wanted;
        }
        System.out.println(
            interval.isRestarted()
                ? "the mount process has changed: its counters were reset"
                : table.row(interval));
      }
    }
  }

  /**
   * The counters at one point in time.
   *
   * @param nanos that time, from {@link System#nanoTime}
   */
  private record CounterSample(
      long nanos, Map<String, Double> mount, Map<HostPort, Map<String, Double>> raft) {
    static CounterSample of(MountControlClient mount, RaftStatsClient raft) throws IOException {
      try {
        return new CounterSample(System.nanoTime(), mount.statistics(), raft.read());
      } catch (IOException e) {
        mount.requirePresent();
        throw e;
      }
    }

    CounterSampleDelta since(CounterSample before) {
      Set<HostPort> both = new HashSet<>(raft.keySet());
      both.retainAll(before.raft.keySet());
      return new CounterSampleDelta(
          before.values(both), values(both), (nanos - before.nanos) / 1e9);
    }

    /**
     * Returns the mount's values and those of the given servers, whose keys are suffixed with the
     * server's address.
     */
    private Map<String, Double> values(Set<HostPort> servers) {
      Map<String, Double> values = new HashMap<>(mount);
      for (HostPort server : servers) {
        raft.getOrDefault(server, Map.of())
            .forEach((name, value) -> values.put(name + "@" + server, value));
      }
      return values;
    }
  }
}
