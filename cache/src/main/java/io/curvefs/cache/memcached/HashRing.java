package io.curvefs.cache.memcached;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.function.Predicate;
import java.util.function.ToIntFunction;
import org.jspecify.annotations.Nullable;

/**
 * Consistent hashing: a ring of points, for each server in proportion to its weight, at places that
 * follow from its name alone. A key that hashes between two points belongs to the server of the
 * latter, so that adding or removing a server moves only its own share. Immutable; pure.
 *
 * @param <S> what is known of a server
 */
final class HashRing<S> {
  /** Points of a server of the default weight. With so many, shares differ by about a tenth. */
  static final int POINTS = 160;

  private record RingPoint<S>(long position, String name, S server) {}

  private final List<RingPoint<S>> points;

  private HashRing(List<RingPoint<S>> points) {
    this.points = points;
  }

  /**
   * The ring of these servers, in whatever order; {@code toString} names each. A server's points
   * depend only on its own name and weight, and a larger weight only adds points, so changing one
   * server never moves a block between two others.
   */
  static <S> HashRing<S> of(Iterable<S> servers, ToIntFunction<S> weight) {
    List<RingPoint<S>> points = new ArrayList<>();
    for (S server : servers) {
      String name = server.toString();
      int pairs =
          Math.max(
              1, POINTS / 2 * weight.applyAsInt(server) / WeightedMemcachedAddress.WEIGHT_DEFAULT);
      for (int i = 0; i < pairs; i++) {
        ByteBuffer digest = md5(name + "-" + i);
        points.add(new RingPoint<>(digest.getLong(), name, server));
        points.add(new RingPoint<>(digest.getLong(), name, server));
      }
    }
    // Break ties by name, so that all hosts agree.
    points.sort(
        Comparator.<RingPoint<S>>comparingLong(RingPoint::position).thenComparing(RingPoint::name));
    return new HashRing<>(List.copyOf(points));
  }

  /** Returns the first usable server at or after {@code hash}; null if none is usable. */
  @Nullable S find(long hash, Predicate<S> usable) {
    int start = firstAtOrAfter(hash);
    S unusable = null;
    for (int i = 0; i < points.size(); i++) {
      S server = points.get((start + i) % points.size()).server();
      if (server != unusable && usable.test(server)) {
        return server;
      }
      unusable = server;
    }
    return null;
  }

  private int firstAtOrAfter(long hash) {
    int low = 0;
    int high = points.size();
    while (low < high) {
      int middle = (low + high) >>> 1;
      if (points.get(middle).position() < hash) {
        low = middle + 1;
      } else {
        high = middle;
      }
    }
    return low;
  }

  private static ByteBuffer md5(String text) {
    try {
      return ByteBuffer.wrap(
          MessageDigest.getInstance("MD5").digest(text.getBytes(StandardCharsets.UTF_8)));
    } catch (NoSuchAlgorithmException e) {
      throw new AssertionError("every Java has MD5", e);
    }
  }
}
