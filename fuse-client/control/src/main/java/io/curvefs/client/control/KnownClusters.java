package io.curvefs.client.control;

import io.curvefs.client.process.CurvefsHome;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.HelloReply;
import io.curvefs.proto.HelloRequest;
import io.curvefs.runtime.io.HomeDirectory;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.RpcClient;
import io.curvefs.runtime.rpc.RpcMethod;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletionException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Records which cluster this host last used at each metaserver address. Used only to explain why a
 * file system is missing, never to reject a mount. The file has lines {@code HOST:PORT UUID},
 * newest last; a line lost to a concurrent update is rewritten by the next mount.
 */
public final class KnownClusters {
  private static final Logger log = LoggerFactory.getLogger(KnownClusters.class);
  private static final int LINES_MAX = 200;
  private static final Duration HELLO_TIMEOUT = Duration.ofSeconds(2);

  private final Path file;

  KnownClusters(Path file) {
    this.file = file;
  }

  /** Returns the host-wide record for root, or the per-user record for other users. */
  public static KnownClusters ofThisUser() {
    return new KnownClusters(
        CurvefsHome.stateDirectory(
                System.getProperty("user.name").equals("root"), HomeDirectory.current())
            .resolve("clusters"));
  }

  /** Records the cluster in which a file system was found at these addresses. */
  public void recordCluster(List<HostPort> servers, String cluster) {
    try {
      List<String> lines = new ArrayList<>(lines());
      List<String> now = servers.stream().map(server -> server + " " + cluster).toList();
      if (cluster.isEmpty() || lines.containsAll(now)) {
        return;
      }
      lines.removeIf(line -> servers.stream().anyMatch(server -> line.startsWith(server + " ")));
      lines.addAll(now);
      Files.createDirectories(file.toAbsolutePath().getParent());
      Path next = Files.createTempFile(file.toAbsolutePath().getParent(), "clusters", ".new");
      Files.write(next, lines.subList(Math.max(0, lines.size() - LINES_MAX), lines.size()));
      Files.move(next, file, StandardCopyOption.ATOMIC_MOVE);
    } catch (IOException e) {
      log.debug("cannot write {}: {}", file, e.toString());
    }
  }

  private List<String> lines() throws IOException {
    try {
      return Files.readAllLines(file);
    } catch (NoSuchFileException e) {
      return List.of();
    }
  }

  /**
   * Adds a hint to a NO_SUCH_FILE_SYSTEM error if a different cluster now responds at these
   * addresses. Returns other errors unchanged.
   */
  public ErrorCodeException explain(
      ErrorCodeException refused, List<HostPort> servers, ClientCredentials credentials) {
    if (refused.errorCode() != ErrorCode.NO_SUCH_FILE_SYSTEM) {
      return refused;
    }
    return otherCluster(servers, credentials)
        .map(
            other ->
                new ErrorCodeException(refused.errorCode(), other + "; " + refused.getMessage()))
        .orElse(refused);
  }

  /**
   * Returns a message, without a final period, if the servers now belong to a different cluster
   * than the recorded one.
   */
  public Optional<String> otherCluster(List<HostPort> servers, ClientCredentials credentials) {
    try (RpcClient rpc = new RpcClient(1, credentials)) {
      List<String> known = lines();
      for (HostPort server : servers) {
        String before =
            known.stream().filter(line -> line.startsWith(server + " ")).findAny().orElse("");
        String now = before.isEmpty() ? "" : cluster(rpc, server);
        if (!now.isEmpty()) {
          return before.endsWith(" " + now)
              ? Optional.empty()
              : Optional.of(
                  "the cluster at "
                      + server
                      + " is not the one that this host last used at that address: check that the disk of"
                      + " that metaserver's --data-dir is mounted");
        }
      }
    } catch (IOException e) {
      log.debug("{} cannot be read: {}", file, e.toString());
    }
    return Optional.empty();
  }

  /** Returns the server's cluster UUID, or an empty string if it does not respond. */
  private static String cluster(RpcClient rpc, HostPort server) {
    try {
      return rpc.call(
              server,
              RpcMethod.HELLO,
              HelloRequest.getDefaultInstance(),
              HelloReply.class,
              HELLO_TIMEOUT)
          .join()
          .getClusterUuid();
    } catch (CompletionException e) {
      return "";
    }
  }
}
