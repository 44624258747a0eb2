package io.curvefs.simulation;

import io.curvefs.client.file.writeback.journal.Journal;
import io.curvefs.client.file.writeback.journal.JournalSegmentStore;
import io.curvefs.client.testing.LossySegments;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * The disk of a write-back journal, which one process uses at a time. When that process ends, the
 * power often fails too, so that unsynced writes are lost or torn.
 */
public final class JournalDisk {
  private static final Duration LATENCY_MIN = Duration.ofNanos(100_000);
  private static final Duration LATENCY_MAX = Duration.ofMillis(10);

  /** Longer than the time after which the journal considers its disk hung. */
  private static final Duration SLOW_LATENCY_MAX = Duration.ofSeconds(8);

  /** The faults of a disk that is in use. */
  enum Fault {
    NONE,
    FULL,
    FAILING_SYNC,
    SLOW
  }

  private final Simulation simulation;
  private final String name;
  private final long journalBytesMax;
  private final Duration uploadDelayMax;
  private LossySegments segments = new LossySegments();
  private @Nullable Journal journal;
  private Fault fault = Fault.NONE;

  public JournalDisk(Simulation simulation, String name) {
    this.simulation = simulation;
    this.name = name;
    journalBytesMax = simulation.chance(0.2) ? 256 << 10 : 2 << 20;
    uploadDelayMax = simulation.between(Duration.ofMillis(500), Duration.ofSeconds(15));
  }

  /** Recovers the journal for a new mount. */
  Journal open(SimulatedProcess process, UUID fileSystem) throws IOException {
    process.onKill(this::crash);
    journal =
        Journal.open(
            new Store(process, segments),
            fileSystem,
            journalBytesMax,
            true,
            process,
            process,
            () -> {});
    if (journal.usage().blocks() > 0) {
      simulation.count("journal.recovered");
    }
    if (!segments.notes().isEmpty()) {
      throw new AssertionError("a crash has damaged " + name + ": " + segments.notes());
    }
    return journal;
  }

  private void crash() {
    journal = null;
    LossySegments crashed = segments;
    segments =
        simulation.chance(0.7)
            ? crashed.afterPowerCut(new Random(simulation.random().nextLong()))
            : crashed.copy();
    setFault(fault);
  }

  /** Returns how long the next upload from this disk waits for the network. */
  Duration uploadDelay() {
    return simulation.between(uploadDelayMax.dividedBy(20), uploadDelayMax);
  }

  void setFault(Fault next) {
    fault = next;
    segments.fail(fault == Fault.FULL);
    segments.failForces(fault == Fault.FAILING_SYNC);
  }

  /** Whether a mount has opened the journal, and has nothing left to commit. */
  public boolean isDrained() {
    return journal != null && journal.usage().blocks() == 0;
  }

  @Override
  public String toString() {
    return name;
  }

  /** Adds the time that writes take, in which their process may be killed. */
  private final class Store implements JournalSegmentStore {
    private final SimulatedProcess process;
    private final LossySegments files;

    Store(SimulatedProcess process, LossySegments files) {
      this.process = process;
      this.files = files;
    }

    private void awaitDisk() {
      process.pause(
          fault == Fault.SLOW
              ? simulation.between(LATENCY_MAX, SLOW_LATENCY_MAX)
              : simulation.between(LATENCY_MIN, LATENCY_MAX));
    }

    @Override
    public List<Long> list() throws IOException {
      return files.list();
    }

    @Override
    public Segment create(long number) throws IOException {
      awaitDisk();
      return delayed(files.create(number));
    }

    @Override
    public Segment open(long number) throws IOException {
      return delayed(files.open(number));
    }

    @Override
    public void delete(long number) throws IOException {
      awaitDisk();
      files.delete(number);
    }

    @Override
    public String setAside(long number) throws IOException {
      return files.setAside(number);
    }

    @Override
    public void writeNote(String note, String text) throws IOException {
      files.writeNote(note, text);
    }

    @Override
    public Map<String, String> notes() {
      return files.notes();
    }

    @Override
    public void pause() {}

    @Override
    public String name() {
      return name;
    }

    @Override
    public void close() {}

    private Segment delayed(Segment segment) {
      return new Segment() {
        @Override
        public long size() throws IOException {
          return segment.size();
        }

        @Override
        public void append(List<ByteBuffer> buffers) throws IOException {
          segment.append(buffers);
        }

        @Override
        public void force() throws IOException {
          awaitDisk();
          segment.force();
        }

        @Override
        public void truncate(long size) throws IOException {
          awaitDisk();
          segment.truncate(size);
        }

        @Override
        public void read(long offset, ByteBuffer dst) throws IOException {
          segment.read(offset, dst);
        }

        @Override
        public void close() {}
      };
    }
  }
}
