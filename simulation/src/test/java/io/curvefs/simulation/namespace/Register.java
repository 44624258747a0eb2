package io.curvefs.simulation.namespace;

import java.util.ArrayList;
import java.util.List;

/**
 * Checks the reads of one value that many hosts write, such as the inode that a name resolves to.
 *
 * <p>Invariant: a read returns the value of a write that was not refused and is not overwritten. A
 * write is overwritten once a write that began after it was applied has been acknowledged. This
 * also detects a write that is applied twice.
 */
final class Register {
  /** The initial value: no inode, no attribute or length 0. It may be written again. */
  static final long ABSENT = 0;

  /** Stands for a value that the register has never had, and that the writer does not know yet. */
  static final long NEW_VALUE = -1;

  private static final long NEVER = Long.MAX_VALUE;

  private final String name;
  private final List<Write> writes = new ArrayList<>();

  /** Orders the starts and ends of operations. */
  private long time;

  /** The start of the latest acknowledged write. */
  private long latestAcknowledged;

  Register(String name) {
    this.name = name;
    beginWrite(ABSENT).end(Outcome.ACKNOWLEDGED);
  }

  /** A write, whose outcome is unknown until it ends. */
  final class Write {
    private final long start = ++time;
    private long value;

    /** The time of its acknowledgement, or of the first read that can only have come from it. */
    private long appliedBy = NEVER;

    private Outcome outcome = Outcome.UNKNOWN;

    private Write(long value) {
      this.value = value;
    }

    /** Records the value of a write of {@link #NEW_VALUE}. */
    void resolve(long written) {
      if (value != NEW_VALUE && value != written) {
        throw new AssertionError("%s: %s was also read as %x".formatted(name, this, written));
      }
      value = written;
    }

    void end(Outcome result) {
      outcome = result;
      if (result == Outcome.ACKNOWLEDGED) {
        appliedBy = Math.min(appliedBy, ++time);
        latestAcknowledged = Math.max(latestAcknowledged, start);
      } else if (result == Outcome.REFUSED && appliedBy != NEVER) {
        throw new AssertionError("%s: %s has been read".formatted(name, this));
      }
    }

    @Override
    public String toString() {
      String applied = appliedBy == NEVER ? "" : ", applied by " + appliedBy;
      return "write of %x (%s, began at %d%s)".formatted(value, outcome, start, applied);
    }
  }

  /** A read, which need not end. */
  final class Read {
    private final long overwrittenBefore = latestAcknowledged;

    private Read() {}

    void end(long value, String reader) {
      boolean isNew = writes.stream().noneMatch(write -> write.value == value);
      List<Write> sources =
          writes.stream()
              .filter(write -> write.value == (isNew ? NEW_VALUE : value))
              .filter(write -> write.outcome != Outcome.REFUSED)
              .filter(write -> write.appliedBy > overwrittenBefore)
              .toList();
      if (sources.isEmpty()) {
        throw new AssertionError(
            "%s: %s returned %x, although the write that began at %d was acknowledged before: %s"
                .formatted(name, reader, value, overwrittenBefore, recentWrites()));
      }
      if (sources.size() == 1) {
        Write source = sources.get(0);
        source.value = value;
        source.appliedBy = Math.min(source.appliedBy, ++time);
      }
    }
  }

  Write beginWrite(long value) {
    Write write = new Write(value);
    writes.add(write);
    return write;
  }

  Read beginRead() {
    return new Read();
  }

  @Override
  public String toString() {
    return name;
  }

  private List<Write> recentWrites() {
    return writes.subList(Math.max(0, writes.size() - 8), writes.size());
  }
}
