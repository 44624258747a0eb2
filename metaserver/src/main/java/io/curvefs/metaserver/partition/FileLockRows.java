package io.curvefs.metaserver.partition;

import io.curvefs.metaserver.store.Keys;
import io.curvefs.metaserver.store.View;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.posix.LockList;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.HeldLocks;
import io.curvefs.proto.SetLock;
import java.util.List;

/**
 * The locks that programs hold on files, a row for each file that has some. Invariant: none is in
 * the way of another, and none is of a session that has expired.
 */
public final class FileLockRows {
  private static final int ROWS_PER_SCAN = 1000;

  private FileLockRows() {}

  public static List<FileLock> of(View rows, int fileSystem, long inode) {
    HeldLocks held = rows.get(Keys.fileLocks(fileSystem, inode), HeldLocks.parser());
    return held == null ? List.of() : held.getLocksList();
  }

  static void set(WriteSet rows, int fileSystem, int session, SetLock set)
      throws ConditionFailedException {
    List<FileLock> held = of(rows, fileSystem, set.getInode());
    FileLock change = set.getLock().toBuilder().setSession(session).build();
    if (LockList.conflict(held, change) != null) {
      throw ConditionFailedException.conflict("locked meanwhile");
    }
    put(rows, Keys.fileLocks(fileSystem, set.getInode()), LockList.with(held, change));
  }

  static void expire(WriteSet rows, int session) {
    List<View.Row> some = rows.scan(Keys.fileLocks(), null, ROWS_PER_SCAN);
    while (!some.isEmpty()) {
      for (View.Row row : some) {
        List<FileLock> held = View.parse(row.value(), HeldLocks.parser()).getLocksList();
        List<FileLock> left = held.stream().filter(lock -> lock.getSession() != session).toList();
        if (left.size() < held.size()) {
          put(rows, row.key(), left);
        }
      }
      some = rows.scan(Keys.fileLocks(), some.get(some.size() - 1).key(), ROWS_PER_SCAN);
    }
  }

  private static void put(WriteSet rows, byte[] key, List<FileLock> locks) {
    if (locks.isEmpty()) {
      rows.delete(key);
    } else {
      rows.put(key, HeldLocks.newBuilder().addAllLocks(locks));
    }
  }
}
