package io.curvefs.simulation.checkpoints;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.random.RandomGenerator;

/**
 * The changes of a file by two writers, each of which begins after the previous one was
 * acknowledged. Offsets are in cells, whose bytes identify the cell and the change that wrote it.
 *
 * <p>A read must return one version: all changes that were acknowledged before its open, and the
 * first few later ones of each writer, because their journals are committed independently.
 */
final class ChangeHistory {
  static final int CELL_BYTES = 24_000;
  static final int CELLS_MAX = 8;

  private static final int CHANGES_MAX = 12;
  private static final int WRITTEN_CELLS_MAX = 4;

  /** A write of the cells in a range, or a truncation to {@code from} if that range is empty. */
  record Change(int number, boolean isByOwner, int from, int to) {
    boolean isTruncation() {
      return from == to;
    }

    byte value(int cell) {
      return (byte) (1 + number * CELLS_MAX + cell);
    }

    byte[] bytes() {
      byte[] bytes = new byte[(to - from) * CELL_BYTES];
      for (int i = 0; i < to - from; i++) {
        Arrays.fill(bytes, i * CELL_BYTES, (i + 1) * CELL_BYTES, value(from + i));
      }
      return bytes;
    }

    byte[] applyTo(byte[] cells) {
      byte[] next = Arrays.copyOf(cells, isTruncation() ? from : Math.max(to, cells.length));
      for (int cell = from; cell < to; cell++) {
        next[cell] = value(cell);
      }
      return next;
    }
  }

  final List<Change> changes = new ArrayList<>();
  int begun;
  int acknowledged;

  /** Chooses changes that leave no holes. */
  ChangeHistory(RandomGenerator random) {
    int length = 0;
    for (int left = random.nextInt(3, CHANGES_MAX + 1); left > 0; left--) {
      int from = random.nextInt(Math.min(length + 1, CELLS_MAX));
      boolean truncates = from < length && random.nextInt(6) == 0;
      int to = truncates ? from : Math.min(CELLS_MAX, from + 1 + random.nextInt(WRITTEN_CELLS_MAX));
      changes.add(new Change(changes.size(), length == 0 || random.nextInt(4) > 0, from, to));
      length = truncates ? from : Math.max(length, to);
    }
  }

  /**
   * Checks a read of the whole file that has just ended.
   *
   * @param required the number of changes that were acknowledged before the open
   */
  void check(String reader, byte[] read, int required) {
    byte[] cells = new byte[read.length / CELL_BYTES];
    byte[] uniform = new byte[cells.length * CELL_BYTES];
    for (int i = 0; i < cells.length; i++) {
      cells[i] = read[i * CELL_BYTES];
      Arrays.fill(uniform, i * CELL_BYTES, (i + 1) * CELL_BYTES, cells[i]);
    }
    boolean hasContent = false;
    boolean hasLength = false; // a read may take its length from another version
    for (int ownerEnd = required; ownerEnd <= begun; ownerEnd++) {
      for (int otherEnd = required; otherEnd <= begun; otherEnd++) {
        byte[] version = version(ownerEnd, otherEnd);
        hasLength |= version.length == cells.length;
        hasContent |=
            (cells.length <= version.length || hasRegrown(required))
                && Arrays.equals(cells, Arrays.copyOf(version, cells.length));
      }
    }
    if (!hasContent || !hasLength || !Arrays.equals(read, uniform)) {
      throw new AssertionError(
          "%s read %d bytes with the cells %s, after the first %d of %s"
              .formatted(
                  reader,
                  read.length,
                  Arrays.toString(cells),
                  required,
                  changes.subList(0, begun)));
    }
  }

  private byte[] version(int ownerEnd, int otherEnd) {
    byte[] cells = new byte[0];
    for (Change change : changes) {
      if (change.number < (change.isByOwner ? ownerEnd : otherEnd)) {
        cells = change.applyTo(cells);
      }
    }
    return cells;
  }

  /** Whether a read may have the extents of a truncated file, and the length of a later write. */
  private boolean hasRegrown(int required) {
    return changes.subList(required, begun).stream()
        .dropWhile(change -> !change.isTruncation())
        .anyMatch(change -> !change.isTruncation());
  }
}
