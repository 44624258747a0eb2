package io.curvefs.simulation.volumes;

import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.space.VolumeLayout;
import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceTimeoutException;
import io.curvefs.space.device.UnansweredWriteListener;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/**
 * One host's path to the volume, such as CurveBS's daemon. While it stalls, it queues writes and
 * discards. The queue outlasts the mount's process, and its commands arrive in any order.
 */
final class VolumeGateway {
  private static final Duration DELAY_MAX = Duration.ofHours(1);

  /** How the call of a queued command ends. */
  private enum Outcome {
    TIMEOUT,
    ERROR,
    RESENT
  }

  private final Simulation simulation;
  private final String host;
  private final byte[] volume;
  private final Set<Command> queue = new LinkedHashSet<>();
  private final Map<SimulatedProcess, Integer> lateArrivals = new HashMap<>();

  /** Whether the sender of a queued command gets its late reply. */
  private final boolean relaysLateReplies;

  private long stalledUntil;
  private boolean stallsDiscards;
  private int queuedWrites;

  /**
   * @param volume the bytes of the device, which all hosts share
   */
  VolumeGateway(Simulation simulation, String host, byte[] volume) {
    this.simulation = simulation;
    this.host = host;
    this.volume = volume;
    relaysLateReplies = simulation.chance(0.5);
  }

  private final class Command {
    private final SimulatedProcess sender;
    private final int first;
    private final byte[] bytes;
    private final boolean isDiscard;
    private boolean hasArrived;

    Command(SimulatedProcess sender, long offset, byte[] bytes, boolean isDiscard) {
      this.sender = sender;
      this.first = Math.toIntExact(offset);
      this.bytes = bytes;
      this.isDiscard = isDiscard;
    }

    void execute(String how) {
      trace(how);
      System.arraycopy(bytes, 0, volume, first, bytes.length);
    }

    void arriveLate() {
      if (queue.remove(this)) {
        simulation.count(isDiscard ? "volumes.late-discard" : "volumes.late-write");
        execute("arrives late");
        hasArrived = true;
        lateArrivals.merge(sender, isDiscard ? 0 : 1, Integer::sum);
      }
    }

    void trace(String event) {
      long block = ((long) first - VolumeLayout.HEADER_BYTES) / VolumeLayout.BLOCK_BYTES;
      simulation.trace(
          () ->
              "VOLUME blocks %d+%d from %s: %s %s"
                  .formatted(
                      block,
                      bytes.length / VolumeLayout.BLOCK_BYTES,
                      host,
                      Stamps.describe(ByteBuffer.wrap(bytes).getLong()),
                      event));
    }
  }

  /** Replaces any earlier stall. */
  void stallFor(Duration duration) {
    stalledUntil = simulation.nanos() + duration.toNanos();
  }

  /** Makes half of the discards stall on their own, because few coincide with a stall. */
  void setStallsDiscards(boolean stalls) {
    stallsDiscards = stalls;
  }

  boolean relaysLateReplies() {
    return relaysLateReplies;
  }

  /** Returns the number of writes that were ever queued. */
  int queuedWrites() {
    return queuedWrites;
  }

  /** Returns how many writes of a process have arrived from the queue, or after its pause. */
  int lateArrivals(SimulatedProcess sender) {
    return lateArrivals.getOrDefault(sender, 0);
  }

  void deliverQueue() {
    List.copyOf(queue).forEach(Command::arriveLate);
  }

  void dropQueue() {
    simulation.trace(() -> "VOLUME " + host + " drops " + queue.size() + " commands");
    queue.clear();
  }

  BlockDevice open(SimulatedProcess process, Duration timeout) {
    return new Device(process, timeout);
  }

  /** Has no volatile cache, so a flush loses nothing. */
  private final class Device implements BlockDevice {
    private final SimulatedProcess process;
    private final Duration timeout;

    Device(SimulatedProcess process, Duration timeout) {
      this.process = process;
      this.timeout = timeout;
    }

    @Override
    public String name() {
      return "simulated";
    }

    @Override
    public long size() {
      return volume.length;
    }

    @Override
    public long refreshSize() {
      return size();
    }

    @Override
    public void read(ByteBuffer into, long offset) {
      travel();
      into.put(into.position(), volume, Math.toIntExact(offset), into.remaining());
    }

    @Override
    public void write(ByteBuffer from, long offset) throws IOException {
      write(from, offset, UnansweredWriteListener.NONE);
    }

    @Override
    public void write(ByteBuffer from, long offset, UnansweredWriteListener listener)
        throws IOException {
      byte[] bytes = new byte[from.remaining()];
      from.get(from.position(), bytes);
      send(new Command(process, offset, bytes, false), listener);
    }

    @Override
    public boolean discard(long offset, long length) throws IOException {
      return discard(offset, length, UnansweredWriteListener.NONE);
    }

    @Override
    public boolean discard(long offset, long length, UnansweredWriteListener listener)
        throws IOException {
      byte[] bytes = new byte[Math.toIntExact(length)];
      Arrays.fill(bytes, Stamps.DISCARDED);
      send(new Command(process, offset, bytes, true), listener);
      return true;
    }

    private void send(Command command, UnansweredWriteListener listener) throws IOException {
      long start = simulation.nanos();
      travel(); // a process that is suspended here sends its command late, without any stall
      if (!command.isDiscard && process.wasSuspendedSince(start)) {
        lateArrivals.merge(process, 1, Integer::sum);
      }
      boolean stallsAlone = stallsDiscards && command.isDiscard && simulation.chance(0.5);
      if (simulation.nanos() >= stalledUntil && !stallsAlone) {
        command.execute("arrives");
        return;
      }
      Outcome[] outcomes = Outcome.values();
      Outcome outcome = outcomes[simulation.random().nextInt(outcomes.length)];
      simulation.count("volumes.queued." + outcome);
      command.trace("is queued, " + outcome);
      queue.add(command);
      queuedWrites += command.isDiscard ? 0 : 1;
      simulation
          .driver()
          .after(simulation.between(timeout, DELAY_MAX))
          .execute(command::arriveLate);
      waitFor(
          outcome == Outcome.TIMEOUT ? timeout : simulation.between(Duration.ofMillis(1), timeout));
      listener.onUnanswered(() -> relaysLateReplies && command.hasArrived);
      switch (outcome) {
        case TIMEOUT -> throw new DeviceTimeoutException("the simulated volume does not answer");
        case ERROR -> throw new IOException("the driver of the simulated volume gave up");
        case RESENT -> command.execute("arrives as a copy");
      }
    }

    @Override
    public void flush() {
      travel();
    }

    @Override
    public long epoch() {
      return 0;
    }

    @Override
    public void close() {}

    private void travel() {
      waitFor(simulation.between(Duration.ofNanos(100_000), Duration.ofMillis(200)));
    }

    /** Ignores interrupts, as every device does. */
    private void waitFor(Duration duration) {
      process.join(process.completeOnTimeout(new CompletableFuture<>(), true, duration));
    }
  }
}
