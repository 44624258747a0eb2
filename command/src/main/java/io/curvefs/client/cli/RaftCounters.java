package io.curvefs.client.cli;

import io.curvefs.proto.ServerStatsReply;
import io.curvefs.proto.ServerStatsRequest;
import io.curvefs.rpc.HostPort;
import io.curvefs.rpc.Passport;
import io.curvefs.rpc.RpcClient;
import io.curvefs.rpc.RpcMethod;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;

/**
 * Asks metaservers for what their raft groups count, and for their free disk space; who does not
 * answer soon is passed over.
 */
final class RaftCounters implements AutoCloseable {
  private static final Duration ANSWER_MAX = Duration.ofSeconds(1);
  private static final String RAFT = "curvefs.raft.";

  /** Bytes free where a server's data directory is. */
  static final String DISK_FREE = "curvefs.server.disk.free.bytes";

  private final RpcClient rpc;
  private final List<HostPort> servers;

  RaftCounters(List<HostPort> servers) {
    this(servers, Passport.ofThisUser());
  }

  RaftCounters(List<HostPort> servers, Passport passport) {
    this.rpc = new RpcClient(1, passport);
    this.servers = servers;
  }

  /** The counters of each server that answers. */
  Map<HostPort, Map<String, Double>> read() {
    Map<HostPort, CompletableFuture<ServerStatsReply>> asked = new LinkedHashMap<>();
    ServerStatsRequest request = ServerStatsRequest.getDefaultInstance();
    for (HostPort server : servers) {
      asked.put(
          server, rpc.call(server, RpcMethod.STATS, request, ServerStatsReply.class, ANSWER_MAX));
    }
    Map<HostPort, Map<String, Double>> answers = new LinkedHashMap<>();
    asked.forEach(
        (server, answer) -> {
          try {
            answers.put(server, chosen(answer.join().getValuesMap()));
          } catch (CompletionException e) {
            return; // it is down, or slow: the others are shown
          }
        });
    return answers;
  }

  private static Map<String, Double> chosen(Map<String, Double> values) {
    Map<String, Double> chosen = new TreeMap<>(values);
    chosen.keySet().removeIf(name -> !name.startsWith(RAFT) && !name.equals(DISK_FREE));
    return chosen;
  }

  @Override
  public void close() {
    rpc.close();
  }
}
