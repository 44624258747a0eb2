package io.curvefs.admin.cache;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.cache.memcached.MemcachedServerCapacity;
import io.curvefs.cache.memcached.MemcachedTier;
import io.curvefs.cli.parallel.OrderedTasks;
import io.curvefs.cli.parallel.WorkerPool;
import io.curvefs.cli.parallel.WorkerPool.InterruptPolicy;
import io.curvefs.proto.CacheCluster;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.time.Scheduler;
import java.io.BufferedInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Queries the version and memory usage of memcached servers, once per command. Uses the version and
 * stats commands of the text protocol (memcached's {@code doc/protocol.txt}).
 */
public final class MemcachedProbe {
  private static final Duration CONNECT_TIMEOUT = Duration.ofSeconds(2);

  /** Total timeout for all responses of one server. */
  private static final Duration RESPONSE_TIMEOUT = Duration.ofSeconds(2);

  private static final int LINE_BYTES_MAX = 1024;
  private static final int LINES_MAX = 1000;
  private static final int SERVERS_AT_ONCE = 32;

  private MemcachedProbe() {}

  /**
   * What a server said.
   *
   * @param server who was asked
   * @param version of memcached
   * @param bytesUsed by items, in memory or on the SSD
   * @param ssdBytesUsed by items on the SSD
   * @param capacity its memory and SSD space
   * @param itemBytesMax of one item: its {@code -I}
   * @param problem why it did not answer, then nothing else is known; null: it did
   */
  public record ProbeResult(
      HostPort server,
      String version,
      long bytesUsed,
      long ssdBytesUsed,
      MemcachedServerCapacity capacity,
      long itemBytesMax,
      @Nullable String problem) {
    public boolean isResponsive() {
      return problem == null;
    }

    /**
     * Returns whether the server's item size limit is too small for the block parts that mounts
     * store.
     */
    public boolean isItemLimitTooSmall() {
      return isResponsive() && itemBytesMax < MemcachedTier.ITEM_BYTES_MIN;
    }

    public JsonObject toJson() {
      JsonObject described = new JsonObject();
      described.put("address", server.toString());
      described.put("answers", isResponsive());
      if (problem != null) {
        described.put("problem", problem);
        return described;
      }
      return described
          .with("memcached", version)
          .with("used_bytes", bytesUsed)
          .with("bytes_max", capacity.totalBytes())
          .with("usable_bytes", capacity.usableBytes())
          .with("memory_bytes_max", capacity.memoryBytes())
          .with("ssd_used_bytes", ssdBytesUsed)
          .with("ssd_bytes_max", capacity.ssdBytes())
          .with("item_bytes_max", itemBytesMax);
    }
  }

  public static List<HostPort> addresses(CacheCluster cluster) {
    return cluster.getServersList().stream()
        .map(server -> new HostPort(server.getHost(), server.getPort()))
        .toList();
  }

  /** Probes the servers in parallel, and returns the results in the same order. */
  public static List<ProbeResult> probeAll(List<HostPort> servers) throws IOException {
    List<ProbeResult> results = new ArrayList<>();
    try (WorkerPool threads =
        new WorkerPool(Scheduler.SYSTEM, "probe", SERVERS_AT_ONCE, InterruptPolicy.FAIL)) {
      OrderedTasks<ProbeResult> probes =
          new OrderedTasks<>(threads, servers.size(), Long.MAX_VALUE, results::add);
      for (HostPort server : servers) {
        probes.add(() -> query(server));
      }
      probes.finish();
    }
    return results;
  }

  private static ProbeResult query(HostPort server) {
    InetSocketAddress address = server.resolve();
    if (address.isUnresolved()) {
      return failed(server, "unknown host name");
    }
    try (Socket socket = new Socket()) {
      socket.connect(address, (int) CONNECT_TIMEOUT.toMillis());
      socket.setSoTimeout((int) RESPONSE_TIMEOUT.toMillis());
      ProbeConnection with = new ProbeConnection(socket);
      String version = with.query("version");
      if (!version.startsWith("VERSION ")) {
        return failed(server, "not a memcached server: it responded with '" + version + "'");
      }
      Map<String, String> stats = with.stats("stats");
      Map<String, String> settings = with.stats("stats settings");
      return new ProbeResult(
          server,
          version.substring("VERSION ".length()),
          number(stats, "bytes"),
          Long.parseLong(stats.getOrDefault("extstore_bytes_used", "0")),
          MemcachedServerCapacity.of(stats, settings),
          number(settings, "item_size_max"),
          null);
    } catch (SocketTimeoutException e) {
      return failed(server, "no response within " + RESPONSE_TIMEOUT.toSeconds() + " s");
    } catch (EOFException e) {
      return failed(
          server, "not a memcached server: it closed the connection on the version command");
    } catch (IOException | NumberFormatException e) {
      return failed(server, String.valueOf(e.getMessage()));
    }
  }

  private static ProbeResult failed(HostPort server, String problem) {
    return new ProbeResult(server, "", 0, 0, MemcachedServerCapacity.NONE, 0, problem);
  }

  private static long number(Map<String, String> stats, String name) throws IOException {
    String value = stats.get(name);
    if (value == null) {
      throw new IOException("it does not report '" + name + "'");
    }
    return Long.parseLong(value);
  }

  /** A request/response connection that limits the length of each line and the total time. */
  private static final class ProbeConnection {
    private final Socket socket;
    private final InputStream in;
    private final long deadline = System.nanoTime() + RESPONSE_TIMEOUT.toNanos();

    ProbeConnection(Socket socket) throws IOException {
      this.socket = socket;
      this.in = new BufferedInputStream(socket.getInputStream());
    }

    String query(String command) throws IOException {
      socket.getOutputStream().write((command + "\r\n").getBytes(StandardCharsets.US_ASCII));
      return line();
    }

    Map<String, String> stats(String command) throws IOException {
      Map<String, String> values = new HashMap<>();
      String line = query(command);
      while (line.startsWith("STAT ") && values.size() < LINES_MAX) {
        String[] words = line.split(" ", 3);
        if (words.length == 3) {
          values.put(words[1], words[2]);
        }
        line = line();
      }
      if (!line.equals("END")) {
        throw new IOException("it responded with '" + line + "' to '" + command + "'");
      }
      return values;
    }

    private String line() throws IOException {
      StringBuilder line = new StringBuilder();
      for (int next = in.read(); next != '\n'; next = in.read()) {
        if (next < 0) {
          throw new EOFException();
        }
        if (line.length() == LINE_BYTES_MAX) {
          throw new IOException("not a memcached server: its response line is too long");
        }
        if (System.nanoTime() - deadline > 0) {
          throw new SocketTimeoutException();
        }
        if (next >= ' ' && next < 0x7f) {
          line.append((char) next);
        }
      }
      return line.toString();
    }
  }
}
