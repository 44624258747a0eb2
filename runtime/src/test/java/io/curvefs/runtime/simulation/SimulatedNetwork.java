package io.curvefs.runtime.simulation;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.ConnectionAcceptor;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.Network;
import io.curvefs.runtime.rpc.ProtocolVersion;
import io.curvefs.runtime.rpc.ReplyBacklog;
import io.curvefs.runtime.rpc.RpcListener;
import io.curvefs.runtime.rpc.RpcTransport;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Carries messages between simulated processes, with random latency, so that they may overtake each
 * other. A host is identified by the name of its process, so a partition outlasts a restart. There
 * is no TLS and no authentication.
 */
public final class SimulatedNetwork {
  private static final int LATENCY_NANOS_MIN = 50_000;
  private static final int LATENCY_NANOS_MAX = 1_000_000;

  /**
   * The probabilities of faults for each message.
   *
   * @param repetition applies to requests; the copy is late
   * @param delayMax the longest delay of a late message
   */
  public record Faults(double loss, double delay, double repetition, Duration delayMax) {
    public static final Faults NONE = new Faults(0, 0, 0, Duration.ofSeconds(1));
  }

  private record Link(String from, String to) {}

  private final Simulation simulation;
  private final Map<HostPort, SimulatedListener> listeners = new HashMap<>();
  private final Set<Link> blocked = new HashSet<>();
  private final Map<String, Duration> distances = new HashMap<>();
  private final Map<String, Long> disturbedUntil = new HashMap<>();
  private Faults faults = Faults.NONE;

  public SimulatedNetwork(Simulation simulation) {
    this.simulation = simulation;
  }

  /** Returns a process's access to this network. */
  public Network of(SimulatedProcess process) {
    return of(process, ProtocolVersion.CURRENT);
  }

  /**
   * Like {@link #of(SimulatedProcess)}, for a process whose requests carry this protocol number.
   */
  public Network of(SimulatedProcess process, int protocol) {
    return new Network() {
      @Override
      public RpcTransport connect(int ioThreads, ClientCredentials credentials) {
        return new SimulatedTransport(SimulatedNetwork.this, process, protocol);
      }

      @Override
      public RpcListener listen(
          HostPort address,
          int ioThreads,
          ConnectionAcceptor acceptor,
          ReplyBacklog backlog,
          Runnable onOverload)
          throws IOException {
        if (listener(address) != null) {
          throw new IOException("cannot listen on " + address + ": is it in use?");
        }
        SimulatedListener listener = new SimulatedListener(process, acceptor, onOverload);
        listeners.put(address, listener);
        return listener;
      }
    };
  }

  public void setFaults(Faults faults) {
    this.faults = faults;
  }

  /** Adds this mean time to a host's round trips. Each message varies by up to half. */
  public void setDistance(String host, Duration roundTrip) {
    distances.put(host, roundTrip);
  }

  /** Drops all messages in one direction. */
  public void block(String from, String to) {
    blocked.add(new Link(from, to));
  }

  public void unblock(String from, String to) {
    blocked.remove(new Link(from, to));
  }

  /** Ends all partitions and message faults. Late messages still arrive. */
  public void heal() {
    blocked.clear();
    faults = Faults.NONE;
  }

  /** Whether no partition drops the messages from one host to another. */
  public boolean canReach(String from, String to) {
    return blocked.isEmpty() || !blocked.contains(new Link(from, to));
  }

  /** Sends a message, which may be lost or late. Its delivery is a task of the receiver. */
  public void send(SimulatedProcess from, SimulatedProcess to, Runnable delivery) {
    if (from.equals(to)) {
      to.startAfter(LATENCY_NANOS_MIN, delivery);
    } else if (!canReach(from.name(), to.name())) {
      simulation.count("network.partitioned");
      disturb(from, to, Duration.ZERO);
    } else if (simulation.chance(faults.loss())) {
      simulation.count("network.lost");
      disturb(from, to, Duration.ZERO);
      simulation.trace(() -> "the message to " + to + " is lost");
    } else if (simulation.chance(faults.delay())) {
      simulation.count("network.late");
      disturb(from, to, deliverLate(to, delivery));
    } else {
      int roundTrip =
          (int)
              distances
                  .getOrDefault(from.name(), distances.getOrDefault(to.name(), Duration.ZERO))
                  .toNanos();
      to.startAfter(
          simulation
              .random()
              .nextInt(LATENCY_NANOS_MIN + roundTrip / 4, LATENCY_NANOS_MAX + roundTrip / 4 * 3),
          delivery);
    }
  }

  void sendRequest(SimulatedProcess from, SimulatedProcess to, Runnable delivery) {
    send(from, to, delivery);
    if (canReach(from.name(), to.name()) && simulation.chance(faults.repetition())) {
      simulation.count("network.repeated");
      deliverLate(to, delivery);
    }
  }

  /** Whether a message from or to a host was dropped, or was overdue, since a true time. */
  public boolean wasDisturbedSince(String host, long nanos) {
    return disturbedUntil.getOrDefault(host, Long.MIN_VALUE) >= nanos;
  }

  private void disturb(SimulatedProcess from, SimulatedProcess to, Duration duration) {
    long end = simulation.nanos() + duration.toNanos();
    disturbedUntil.merge(from.name(), end, Math::max);
    disturbedUntil.merge(to.name(), end, Math::max);
  }

  @CanIgnoreReturnValue
  private Duration deliverLate(SimulatedProcess to, Runnable delivery) {
    Duration delay = simulation.between(Duration.ofMillis(2), faults.delayMax());
    simulation.trace(() -> "the message to " + to + ", or a copy, arrives after " + delay);
    to.startAfter(delay.toNanos(), delivery);
    return delay;
  }

  @Nullable SimulatedListener listener(HostPort address) {
    SimulatedListener listener = listeners.get(address);
    return listener != null && listener.isOpen() ? listener : null;
  }
}
