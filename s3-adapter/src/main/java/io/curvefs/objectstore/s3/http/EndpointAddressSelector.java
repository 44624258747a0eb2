package io.curvefs.objectstore.s3.http;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.net.InetAddress;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongSupplier;

/**
 * Spreads new connections over the addresses of one host name, and avoids an address for a while
 * after it has failed. Thread-safe.
 */
final class EndpointAddressSelector {
  /** Long, because each attempt to connect to an unresponsive address costs a connect timeout. */
  static final Duration AFTER_CONNECT_FAILURE = Duration.ofSeconds(60);

  static final Duration AFTER_REQUEST_FAILURE = Duration.ofSeconds(10);

  /** A sound server fails a request now and then, so fewer errors in a row say nothing about it. */
  static final int ERRORS_IN_A_ROW = 3;

  private final LongSupplier nanoClock;

  /** The errors of each address since its last success. */
  private final Map<InetAddress, Integer> errors = new ConcurrentHashMap<>();

  @GuardedBy("this")
  private final Map<InetAddress, Long> avoidedUntil = new HashMap<>();

  /** The result of the last lookup. */
  @GuardedBy("this")
  private List<InetAddress> known = List.of();

  @GuardedBy("this")
  private int turn;

  /**
   * Creates the selector.
   *
   * @param firstTurn a random start of the rotation, so that clients do not all start with the same
   *     address
   */
  EndpointAddressSelector(int firstTurn, LongSupplier nanoClock) {
    this.turn = firstTurn;
    this.nanoClock = nanoClock;
  }

  /**
   * Returns the order in which a new connection tries the addresses. Only addresses of the
   * resolver's preferred IP version are rotated, because the other version may have no route.
   * Failed addresses come last.
   *
   * @param resolved must not be empty
   */
  synchronized List<InetAddress> order(List<InetAddress> resolved) {
    known = resolved;
    errors.keySet().retainAll(resolved);
    long now = nanoClock.getAsLong();
    avoidedUntil.values().removeIf(end -> end - now <= 0);
    List<InetAddress> order = new ArrayList<>();
    List<InetAddress> fallbacks = new ArrayList<>();
    for (InetAddress address : resolved) {
      boolean preferred = address.getClass() == resolved.get(0).getClass();
      (preferred && !hasFailed(address, now) ? order : fallbacks).add(address);
    }
    Collections.rotate(order, turn++);
    Map<InetAddress, Long> until = avoidedUntil;
    fallbacks.sort(Comparator.comparingLong(address -> until.getOrDefault(address, now) - now));
    order.addAll(fallbacks);
    return order;
  }

  synchronized void failed(InetAddress address, Duration avoidFor) {
    long until = nanoClock.getAsLong() + avoidFor.toNanos();
    avoidedUntil.merge(address, until, (before, next) -> next - before > 0 ? next : before);
  }

  /** Counts an error that a sound server may also cause. */
  void erred(InetAddress address) {
    if (errors.merge(address, 1, Integer::sum) >= ERRORS_IN_A_ROW) {
      failed(address, AFTER_REQUEST_FAILURE);
    }
  }

  void succeeded(InetAddress address) {
    errors.remove(address);
  }

  /** Whether the address has failed recently while another one has not. */
  synchronized boolean isAvoided(InetAddress address) {
    long now = nanoClock.getAsLong();
    if (hasFailed(address, now)) {
      for (InetAddress other : known) {
        if (!hasFailed(other, now)) {
          return true;
        }
      }
    }
    return false;
  }

  @GuardedBy("this")
  private boolean hasFailed(InetAddress address, long now) {
    return avoidedUntil.getOrDefault(address, now) - now > 0;
  }
}
