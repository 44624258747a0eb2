package io.curvefs.cli.cache;

import io.curvefs.cache.memcached.WeightedMemcachedAddress;
import io.curvefs.proto.CacheCluster;
import io.curvefs.proto.CacheServer;
import io.curvefs.runtime.rpc.HostPort;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Predicate;
import java.util.function.ToDoubleFunction;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The servers of a cache cluster with their weights, and how a command changes them. A server keeps
 * its weight unless it is given another, so that a change moves no blocks between other servers.
 */
record CacheMembers(Map<HostPort, Integer> weights) {
  static final CacheMembers NONE = new CacheMembers(Map.of());

  /** Capacities this close to the reference get its weight: the hash ring is no more exact. */
  private static final double TOLERANCE = 0.05;

  /**
   * A server as written on the command line.
   *
   * @param weight null if none was given
   */
  record Given(HostPort address, @Nullable Integer weight) {
    /** Parses {@code HOST:PORT[=WEIGHT],...}. */
    static List<Given> parseAll(String text) {
      List<Given> all = HostPort.splitList(text).stream().map(Given::parse).toList();
      if (all.stream().map(Given::address).distinct().count() < all.size()) {
        throw new IllegalArgumentException("a server is listed twice: list each once");
      }
      return all;
    }

    private static Given parse(String text) {
      String[] parts = text.strip().split("=", 2);
      HostPort address = HostPort.parse(parts[0]);
      if (parts.length == 1) {
        return new Given(address, null);
      }
      int weight = parts[1].matches("[0-9]{1,5}") ? Integer.parseInt(parts[1]) : 0;
      if (weight < 1 || weight > WeightedMemcachedAddress.WEIGHT_MAX) {
        throw new IllegalArgumentException(
            "the weight in '%s' must be a whole number from 1 to %d; the default is %d"
                .formatted(
                    text,
                    WeightedMemcachedAddress.WEIGHT_MAX,
                    WeightedMemcachedAddress.WEIGHT_DEFAULT));
      }
      return new Given(address, weight);
    }
  }

  static CacheMembers of(CacheCluster cluster) {
    Map<HostPort, Integer> weights = new LinkedHashMap<>();
    for (CacheServer server : cluster.getServersList()) {
      weights.put(
          new HostPort(server.getHost(), server.getPort()),
          WeightedMemcachedAddress.weightOf(server.getWeight()));
    }
    return new CacheMembers(weights);
  }

  /** The default weight is left out, so that equal servers are stored as older versions do. */
  List<CacheServer> toServers() {
    List<CacheServer> servers = new ArrayList<>();
    weights.forEach(
        (address, weight) ->
            servers.add(
                CacheServer.newBuilder()
                    .setHost(address.host())
                    .setPort(address.port())
                    .setWeight(weight == WeightedMemcachedAddress.WEIGHT_DEFAULT ? 0 : weight)
                    .build()));
    return servers;
  }

  /**
   * Adds servers, or changes their weights. A new server without a weight gets one in proportion to
   * its capacity, on the scale of the servers that have a weight.
   *
   * @param capacities in bytes, of the servers that responded
   */
  CacheMembers with(List<Given> given, Map<HostPort, Long> capacities) {
    Map<HostPort, Integer> next = new LinkedHashMap<>(weights);
    given.stream()
        .filter(server -> server.weight() != null)
        .forEach(server -> next.put(server.address(), Objects.requireNonNull(server.weight())));
    List<HostPort> unweighted =
        given.stream().map(Given::address).filter(address -> !next.containsKey(address)).toList();
    int usual =
        next.isEmpty() ? WeightedMemcachedAddress.WEIGHT_DEFAULT : median(next.values().stream());
    List<HostPort> measured = next.keySet().stream().filter(capacities::containsKey).toList();
    ToDoubleFunction<HostPort> bytesPerWeight =
        address ->
            (double) capacities.getOrDefault(address, 0L) / next.getOrDefault(address, usual);
    List<HostPort> reference =
        measured.isEmpty()
            ? unweighted.stream().filter(capacities::containsKey).toList()
            : measured;
    double scale =
        reference.isEmpty() ? 0 : median(reference.stream().map(bytesPerWeight::applyAsDouble));
    for (HostPort address : unweighted) {
      Long bytes = capacities.get(address);
      next.put(address, bytes == null || scale == 0 ? usual : rounded(bytes / scale, usual));
    }
    return new CacheMembers(next);
  }

  private static <T extends Comparable<T>> T median(Stream<T> values) {
    List<T> sorted = values.sorted().toList();
    return sorted.get((sorted.size() - 1) / 2);
  }

  private static int rounded(double weight, int usual) {
    return Math.abs(weight - usual) <= usual * TOLERANCE
        ? usual
        : (int) Math.max(1, Math.min(WeightedMemcachedAddress.WEIGHT_MAX, Math.round(weight)));
  }

  /** Only the servers that match. */
  CacheMembers filter(Predicate<HostPort> kept) {
    Map<HostPort, Integer> next = new LinkedHashMap<>(weights);
    next.keySet().removeIf(kept.negate());
    return new CacheMembers(next);
  }

  /** The expected fraction of all blocks that a server holds; 0 if it is no member. */
  double share(HostPort server) {
    return (double) weights.getOrDefault(server, 0)
        / weights.values().stream().mapToInt(Integer::intValue).sum();
  }

  /** The expected fraction of all blocks that belong to another server after a change. */
  double movedTo(CacheMembers next) {
    // A block stays if the nearest of the points of both rings is a point that they have in common.
    double common = 0;
    double either = 0;
    Set<HostPort> all = new HashSet<>(weights.keySet());
    all.addAll(next.weights.keySet());
    for (HostPort server : all) {
      int before = weights.getOrDefault(server, 0);
      int after = next.weights.getOrDefault(server, 0);
      common += Math.min(before, after);
      either += Math.max(before, after);
    }
    // If it is one that the server gains or loses, the next point may be the same server's.
    double stays = common;
    for (HostPort server : all) {
      int difference = next.weights.getOrDefault(server, 0) - weights.getOrDefault(server, 0);
      stays += difference > 0 ? difference * share(server) : -difference * next.share(server);
    }
    return 1 - stays / either;
  }
}
