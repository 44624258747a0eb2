package io.curvefs.simulation;

import io.curvefs.client.file.writeback.journal.Journal;
import io.curvefs.client.file.writeback.journal.JournalSegmentStore;
import io.curvefs.client.testing.LossySegments;
import io.curvefs.proto.Inode;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.JournalDisk.Fault;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.UUID;

/** The storage of one journal of a {@link JournalDisk}. */
final class JournalDrive {
  private static final Duration LATENCY_MIN = Duration.ofNanos(100_000);
  private static final Duration LATENCY_MAX = Duration.ofMillis(10);

  /** Longer than the time after which the journal considers its disk hung. */
  private static final Duration SLOW_LATENCY_MAX = Duration.ofSeconds(8);

  private final Simulation simulation;
  private final String name;
  private final Set<Long> writers = new HashSet<>();
  private LossySegments segments = new LossySegments();
  private Fault fault = Fault.NONE;
  private boolean hasDied;

  JournalDrive(Simulation simulation, String name) {
    this.simulation = simulation;
    this.name = name;
  }

  Journal open(SimulatedProcess process, UUID fileSystem, long bytesMax) throws IOException {
    process.onKill(this::crash);
    setFault(fault == Fault.DEAD ? Fault.NONE : fault);
    Journal journal =
        Journal.open(
            new Store(process, segments), fileSystem, bytesMax, true, process, process, () -> {});
    writers.add(journal.writerId());
    if (journal.usage().blocks() > 0) {
      simulation.count("journal.recovered");
    }
    if (!segments.notes().isEmpty()) {
      throw new AssertionError("a crash has damaged " + name + ": " + segments.notes());
    }
    return journal;
  }

  private void crash() {
    LossySegments crashed = segments;
    segments =
        simulation.chance(0.7)
            ? crashed.afterPowerCut(new Random(simulation.random().nextLong()))
            : crashed.copy();
    setFault(fault);
  }

  void setFault(Fault next) {
    fault = next;
    hasDied |= fault == Fault.DEAD;
    segments.fail(fault == Fault.FULL);
    segments.failForces(fault == Fault.FAILING_SYNC);
  }

  boolean hasDied() {
    return hasDied;
  }

  boolean hasWritten(Inode file) {
    return file.getPendingList().stream().anyMatch(mark -> writers.contains(mark.getWriter()))
        || file.getJournalMarksList().stream().anyMatch(mark -> writers.contains(mark.getWriter()));
  }

  /** Adds the time that writes take, in which their process may be killed. */
  private final class Store implements JournalSegmentStore {
    private final SimulatedProcess process;
    private final LossySegments files;

    Store(SimulatedProcess process, LossySegments files) {
      this.process = process;
      this.files = files;
    }

    private void requireAlive() throws IOException {
      if (fault == Fault.DEAD) {
        throw new IOException("input/output error");
      }
    }

    private void awaitDisk() throws IOException {
      process.pause(
          fault == Fault.SLOW
              ? simulation.between(LATENCY_MAX, SLOW_LATENCY_MAX)
              : simulation.between(LATENCY_MIN, LATENCY_MAX));
      requireAlive();
    }

    @Override
    public List<Long> list() throws IOException {
      requireAlive();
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
      requireAlive();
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
          requireAlive();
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
          requireAlive();
          segment.read(offset, dst);
        }

        @Override
        public void close() {}
      };
    }
  }
}
