package io.curvefs.posix;

import io.curvefs.proto.FileLock;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** The locks of one file, as fcntl(2) and flock(2) have them. No two of one owner overlap. */
public final class LockList {
  /** The last byte of a lock that reaches to the end of the file, wherever that will be. */
  public static final long END = Long.MAX_VALUE;

  private LockList() {}

  /** A lock of another owner that is in the way; null: there is none. */
  public static @Nullable FileLock conflict(List<FileLock> held, FileLock wanted) {
    return held.stream().filter(other -> excludes(other, wanted)).findFirst().orElse(null);
  }

  public static boolean excludes(FileLock other, FileLock wanted) {
    return wanted.getType() != FileLock.Type.NONE
        && other.getFlock() == wanted.getFlock()
        && !haveOneOwner(other, wanted)
        && other.getFirst() <= wanted.getLast()
        && wanted.getFirst() <= other.getLast()
        && (other.getType() == FileLock.Type.EXCLUSIVE
            || wanted.getType() == FileLock.Type.EXCLUSIVE);
  }

  private static boolean haveOneOwner(FileLock one, FileLock other) {
    return one.getSession() == other.getSession()
        && one.getOwner() == other.getOwner()
        && one.getFlock() == other.getFlock();
  }

  /**
   * The locks after a change: it replaces what its owner has there, and joins like ones beside it.
   */
  public static List<FileLock> with(List<FileLock> held, FileLock change) {
    List<FileLock> after = new ArrayList<>();
    FileLock.Builder joined = change.toBuilder();
    for (FileLock lock : held) {
      boolean touches =
          lock.getFirst() - 1 <= change.getLast() && change.getFirst() - 1 <= lock.getLast();
      if (!haveOneOwner(lock, change) || !touches) {
        after.add(lock);
      } else if (lock.getType() == change.getType()) {
        joined.setFirst(Math.min(joined.getFirst(), lock.getFirst()));
        joined.setLast(Math.max(joined.getLast(), lock.getLast()));
      } else {
        if (lock.getFirst() < change.getFirst()) {
          after.add(lock.toBuilder().setLast(change.getFirst() - 1).build());
        }
        if (lock.getLast() > change.getLast()) {
          after.add(lock.toBuilder().setFirst(change.getLast() + 1).build());
        }
      }
    }
    if (change.getType() != FileLock.Type.NONE) {
      after.add(joined.build());
    }
    return List.copyOf(after);
  }
}
