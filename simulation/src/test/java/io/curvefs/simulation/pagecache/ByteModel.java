package io.curvefs.simulation.pagecache;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * The values that each byte of a range may have while several hosts write it at once. A byte has
 * the value of a write that covers it and has not been <i>replaced</i>. An acknowledged write
 * replaces those that had <i>settled</i> before it began: they were acknowledged, or the session in
 * which their mount accepted them had ended. So either of two concurrent writes may win, and a
 * failed one may take effect at any time until it settles.
 *
 * <p>Times are the values of a counter, which each start and each acknowledgement increments.
 */
final class ByteModel {
  private static final int NEVER = Integer.MAX_VALUE;

  private final int length;
  private final List<Write> writes = new ArrayList<>();
  private int now;

  /** One call that changes bytes, or one store through a mapping. */
  final class Write {
    final int offset;
    final byte[] bytes;
    private final String description;
    private final int startedAt = ++now;
    private int settledAt = NEVER;
    private int acknowledgedAt = NEVER;
    private boolean replacesOthers = true;
    private boolean hasAnyValue;
    private BooleanSupplier hasSessionEnded = () -> false;

    private Write(String description, int offset, byte[] bytes) {
      this.description = description;
      this.offset = offset;
      this.bytes = bytes;
    }

    /** Records that a mount has the data, and how to tell that its present session has ended. */
    void onAccepted(BooleanSupplier hasSessionEnded) {
      this.hasSessionEnded = hasSessionEnded;
    }

    boolean hasSessionEnded() {
      return hasSessionEnded.getAsBoolean();
    }

    /** Allows the write to have no effect, even if it is acknowledged. */
    void makeOptional() {
      replacesOthers = false;
    }

    /** Forbids the write to have any effect. */
    void withdraw() {
      writes.remove(this);
    }

    private boolean covers(int at) {
      return at >= offset && at < offset + bytes.length;
    }

    @Override
    public String toString() {
      return "%s of %d+%d (begun %d, settled %s, acknowledged %s)"
          .formatted(
              description, offset, bytes.length, startedAt, time(settledAt), time(acknowledgedAt));
    }
  }

  ByteModel(int length) {
    this.length = length;
  }

  private static String time(int value) {
    return value == NEVER ? "never" : Integer.toString(value);
  }

  int now() {
    return now;
  }

  /** Call it before the program makes the write. */
  Write begin(String description, int offset, byte[] bytes) {
    for (Write earlier : writes) {
      if (earlier.settledAt == NEVER && earlier.hasSessionEnded.getAsBoolean()) {
        earlier.settledAt = now;
      }
    }
    Write write = new Write(description, offset, bytes);
    writes.add(write);
    return write;
  }

  /** Begins the write of pages that are stored whole, whose bytes the model does not know. */
  Write beginPages(String description, int offset, int count) {
    Write write = begin(description, offset, new byte[count]);
    write.makeOptional();
    write.hasAnyValue = true;
    return write;
  }

  void acknowledge(List<Write> synced) {
    now++;
    for (Write write : synced) {
      write.acknowledgedAt = now;
      write.settledAt = Math.min(write.settledAt, now);
    }
  }

  /** Whether all writes that overlap a range are acknowledged. */
  boolean areAcknowledged(int offset, int count) {
    return writes.stream()
        .filter(
            write -> write.offset < offset + count && offset < write.offset + write.bytes.length)
        .allMatch(write -> write.acknowledgedAt != NEVER);
  }

  /**
   * Describes the first byte that no write explains, or returns null.
   *
   * @param seen the time up to which the reader must see acknowledged writes
   */
  @Nullable String findWrongByte(int seen, int offset, byte[] read) {
    int[] replacedBefore = new int[length];
    for (Write write : writes) { // in the order of their starts
      if (write.replacesOthers && write.acknowledgedAt <= seen) {
        Arrays.fill(
            replacedBefore, write.offset, write.offset + write.bytes.length, write.startedAt);
      }
    }
    boolean[] isExplained = new boolean[read.length];
    for (Write write : writes) {
      int end = Math.min(write.offset + write.bytes.length, offset + read.length);
      for (int at = Math.max(write.offset, offset); at < end; at++) {
        isExplained[at - offset] |=
            write.settledAt >= replacedBefore[at]
                && (write.hasAnyValue || write.bytes[at - write.offset] == read[at - offset]);
      }
    }
    for (int i = 0; i < read.length; i++) {
      if (!isExplained[i]) {
        return describe(offset + i, read[i], seen);
      }
    }
    return null;
  }

  private String describe(int at, byte value, int seen) {
    StringBuilder text = new StringBuilder();
    text.append("byte %d is %d at time %d, after these writes:".formatted(at, value, seen));
    for (Write write : writes) {
      if (write.covers(at)) {
        text.append("\n  ").append(write.bytes[at - write.offset]).append(": ").append(write);
      }
    }
    return text.toString();
  }
}
