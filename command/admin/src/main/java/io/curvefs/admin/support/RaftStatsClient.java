package io.curvefs.admin.support;

import io.curvefs.proto.ServerStatsReply;
import io.curvefs.proto.ServerStatsRequest;
import io.curvefs.runtime.metrics.MeterValues;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.rpc.RpcTransport;
import java.time.Duration;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.Function;

/**
 * Queries metaservers for their Raft counters and free disk space. Servers that do not respond in
 * time are skipped.
 */
public final class RaftStatsClient {
  private static final Duration RESPONSE_TIMEOUT = Duration.ofSeconds(1);
  private static final Duration PROBE_TIMEOUT = Duration.ofSeconds(5);
  private static final String RAFT = "curvefs.raft.";
  private static final String BACKLOG = "curvefs.inline.backlog.";

  /** The metric for the free bytes on the disk of a server's data directory. */
  public static final String DISK_FREE = "curvefs.server.disk.free.bytes";

  private final RpcTransport rpc;
  private final List<HostPort> servers;

  /** Creates a client on a transport that the caller closes. */
  public RaftStatsClient(List<HostPort> servers, RpcTransport rpc) {
    this.rpc = rpc;
    this.servers = servers;
  }

  /** Returns the counters of each server that responds quickly enough for a live display. */
  public Map<HostPort, Map<String, Double>> read() {
    return read(server -> RESPONSE_TIMEOUT);
  }

  /** Returns the counters of each server that responds within its timeout. */
  public Map<HostPort, Map<String, Double>> read(Function<HostPort, Duration> timeouts) {
    return counters(replies(timeouts));
  }

  /** Returns the reply of each server that responds within its timeout. */
  public Map<HostPort, ServerStatsReply> replies(Function<HostPort, Duration> timeouts) {
    return query(servers, ServerStatsRequest.getDefaultInstance(), timeouts);
  }

  public static Map<HostPort, Map<String, Double>> counters(
      Map<HostPort, ServerStatsReply> replies) {
    Map<HostPort, Map<String, Double>> counters = new LinkedHashMap<>();
    replies.forEach(
        (server, reply) ->
            counters.put(
                server, relevantCounters(MeterValues.fromMessages(reply.getValuesList()))));
    return counters;
  }

  /**
   * Makes each of these servers connect to the Raft ports of the others.
   *
   * @param ids by address
   * @return for each server that responds, the ids that it cannot reach
   */
  public Map<HostPort, Set<Integer>> probe(Map<HostPort, Integer> ids) {
    ServerStatsRequest request =
        ServerStatsRequest.newBuilder().addAllProbeServers(ids.values()).build();
    Map<HostPort, Set<Integer>> unreachable = new LinkedHashMap<>();
    query(ids.keySet(), request, server -> PROBE_TIMEOUT)
        .forEach(
            (server, reply) ->
                unreachable.put(server, Set.copyOf(reply.getUnreachableServersList())));
    return unreachable;
  }

  private Map<HostPort, ServerStatsReply> query(
      Collection<HostPort> targets,
      ServerStatsRequest request,
      Function<HostPort, Duration> timeouts) {
    Map<HostPort, CompletableFuture<ServerStatsReply>> asked = new LinkedHashMap<>();
    for (HostPort server : targets) {
      asked.put(
          server,
          rpc.call(
              server, RpcMethod.STATS, request, ServerStatsReply.class, timeouts.apply(server)));
    }
    Map<HostPort, ServerStatsReply> answers = new LinkedHashMap<>();
    asked.forEach(
        (server, answer) -> {
          try {
            answers.put(server, answer.join());
          } catch (CompletionException e) {
            return; // skip a server that is down or slow
          }
        });
    return answers;
  }

  private static Map<String, Double> relevantCounters(Map<String, Double> values) {
    Map<String, Double> chosen = new TreeMap<>(values);
    chosen
        .keySet()
        .removeIf(
            name -> !name.startsWith(RAFT) && !name.startsWith(BACKLOG) && !name.equals(DISK_FREE));
    return chosen;
  }
}
