package io.curvefs.e2e.volume.crash;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/**
 * The expected contents of a file. After a crash, each byte may have its last synced value or any
 * value written since. Not thread-safe.
 */
final class ExpectedFileContents {
  private byte[] current = new byte[0];
  private byte[] synced = new byte[0];
  private final List<UnsyncedChange> unsynced = new ArrayList<>();

  /**
   * An unsynced change that may or may not have been applied.
   *
   * @param bytes the data that it writes
   * @param lengthMin the shortest length that the file can have during the change
   */
  @SuppressWarnings("ArrayRecordComponent") // never compared
  private record UnsyncedChange(int offset, byte[] bytes, int lengthMin, int lengthMax) {}

  int length() {
    return current.length;
  }

  /** Records a write. The first {@code done} bytes were written; the rest may have been. */
  void write(int offset, byte[] bytes, int done) {
    int before = current.length;
    int end = Math.max(before, offset + bytes.length);
    unsynced.add(new UnsyncedChange(offset, bytes.clone(), before, end));
    if (done > 0) {
      current = Arrays.copyOf(current, Math.max(before, offset + done));
      System.arraycopy(bytes, 0, current, offset, done);
    }
  }

  /** Records a truncate; if not {@code done}, it may or may not have been applied. */
  void truncate(int length, boolean done) {
    int before = current.length;
    int from = Math.min(before, length);
    unsynced.add(
        new UnsyncedChange(
            from, new byte[Math.max(0, before - length)], from, Math.max(before, length)));
    if (done) {
      current = Arrays.copyOf(current, length);
    }
  }

  /** Records a punched hole; if not {@code done}, it may or may not have been applied. */
  void punch(int offset, int length, boolean done) {
    int end = Math.min(current.length, offset + length);
    if (offset >= end) {
      return;
    }
    unsynced.add(
        new UnsyncedChange(offset, new byte[end - offset], current.length, current.length));
    if (done) {
      Arrays.fill(current, offset, end, (byte) 0);
    }
  }

  /** Marks all completed changes as durable. */
  void markSynced() {
    synced = current.clone();
    unsynced.clear();
  }

  /** Counts the bytes that differ from the expected contents, assuming no crash. */
  long countWrongBytes(byte[] actual) {
    long wrong = Math.abs(actual.length - current.length);
    int both = Math.min(actual.length, current.length);
    for (int i = Arrays.mismatch(actual, 0, both, current, 0, both); i >= 0 && i < both; i++) {
      wrong += actual[i] == current[i] ? 0 : 1;
    }
    return wrong;
  }

  /**
   * Counts the bytes that no crash can explain, then adopts the actual contents as the expected
   * ones.
   */
  long countWrongBytesAfterCrash(byte[] actual) {
    long wrong =
        mayHaveLength(actual.length) ? 0 : Math.max(1, Math.abs(actual.length - synced.length));
    for (int i = 0; i < actual.length; i++) {
      wrong += mayBe(i, actual[i]) ? 0 : 1;
    }
    current = actual.clone();
    markSynced();
    return wrong;
  }

  private boolean mayHaveLength(int length) {
    return length == synced.length
        || unsynced.stream()
            .anyMatch(change -> change.lengthMin <= length && length <= change.lengthMax);
  }

  private boolean mayBe(int at, byte value) {
    if (value == (at < synced.length ? synced[at] : 0)) {
      return true;
    }
    for (UnsyncedChange change : unsynced) {
      int within = at - change.offset;
      if (within >= 0 && within < change.bytes.length && change.bytes[within] == value) {
        return true;
      }
    }
    return false;
  }
}
