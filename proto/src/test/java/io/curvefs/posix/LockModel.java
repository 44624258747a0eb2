package io.curvefs.posix;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.proto.FileLock;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.IntStream;

/** The locks of one file, byte by byte. The last of its bytes stands for all behind it too. */
final class LockModel {
  static final int BYTES = 12;

  private record Cell(int session, long owner, boolean isFlock, int at) {}

  private final Map<Cell, FileLock.Type> cells = new HashMap<>();

  /** A lock or an unlock by one of two owners; those of flock(2) cover the file. */
  static FileLock any(Random random, int session) {
    FileLock.Builder lock =
        FileLock.newBuilder()
            .setSession(session)
            .setOwner(random.nextInt(2))
            .setType(FileLock.Type.forNumber(random.nextInt(3)));
    if (random.nextInt(4) == 0) {
      return lock.setFlock(true).setLast(LockList.END).build();
    }
    int first = random.nextInt(BYTES);
    int last = first + random.nextInt(random.nextBoolean() ? 3 : BYTES);
    return lock.setFirst(first).setLast(last >= BYTES - 1 ? LockList.END : last).build();
  }

  private static List<Cell> cellsOf(FileLock lock) {
    return IntStream.rangeClosed((int) lock.getFirst(), (int) Math.min(BYTES - 1, lock.getLast()))
        .mapToObj(at -> new Cell(lock.getSession(), lock.getOwner(), lock.getFlock(), at))
        .toList();
  }

  /** Whether no lock of another owner is in the way. */
  private boolean allows(FileLock wanted) {
    for (Cell own : wanted.getType() == FileLock.Type.NONE ? List.<Cell>of() : cellsOf(wanted)) {
      for (Map.Entry<Cell, FileLock.Type> held : cells.entrySet()) {
        Cell other = held.getKey();
        boolean areShared =
            wanted.getType() == FileLock.Type.SHARED && held.getValue() == FileLock.Type.SHARED;
        if (other.at == own.at
            && other.isFlock == own.isFlock
            && !other.equals(own)
            && !areShared) {
          return false;
        }
      }
    }
    return true;
  }

  /** Makes a change if it is allowed, and says whether. */
  boolean set(FileLock change) {
    if (!allows(change)) {
      return false;
    }
    cellsOf(change).forEach(cell -> cells.put(cell, change.getType()));
    cells.values().removeIf(type -> type == FileLock.Type.NONE);
    return true;
  }

  /** The locks must cover what the model has, each byte once for each owner. */
  void compare(List<FileLock> locks) {
    Map<Cell, FileLock.Type> found = new HashMap<>();
    for (FileLock lock : locks) {
      cellsOf(lock)
          .forEach(
              cell -> assertThat(found.put(cell, lock.getType())).as("%s twice", cell).isNull());
    }
    assertThat(found).isEqualTo(cells);
  }
}
