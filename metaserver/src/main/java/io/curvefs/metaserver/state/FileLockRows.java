package io.curvefs.metaserver.state;

import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.posix.LockList;
import io.curvefs.proto.ExpireSession;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.HeldLocks;
import io.curvefs.proto.SetLock;
import java.nio.ByteBuffer;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.BiConsumer;

/**
 * Stores advisory file locks, one row per locked file. Invariant: no two locks in a row conflict,
 * whether held or expired, and no held lock belongs to an expired session.
 *
 * <p>The <i>mapped writers</i> of a file are stored as shared locks under its negated inode number.
 * They thus end with their sessions, and never meet the locks of programs.
 */
public final class FileLockRows {

  private static final int LARGE_ROW_LOCKS = 64;

  private record ParsedRow(ByteBuffer encoded, HeldLocks locks) {}

  /**
   * The large row that was last written, which each grant of a widely shared lock reads several
   * times. It is matched by content, so it is never stale, whichever store it came from.
   */
  private static volatile ParsedRow lastLarge =
      new ParsedRow(ByteBuffer.allocate(0), HeldLocks.getDefaultInstance());

  private FileLockRows() {}

  /** The locks that are held on a file. */
  public static List<FileLock> of(RowView rows, int fileSystem, long inode) {
    return row(rows, fileSystem, inode).getLocksList();
  }

  /** The held and the expired locks of a file. */
  public static HeldLocks row(RowView rows, int fileSystem, long inode) {
    byte[] key = RowKeys.fileLocks(fileSystem, inode);
    byte[] value = rows.get(key);
    if (value == null) {
      return HeldLocks.getDefaultInstance();
    }
    ParsedRow last = lastLarge;
    return last.encoded.equals(ByteBuffer.wrap(value))
        ? last.locks
        : new RowView.Row(key, value).parse(HeldLocks.parser());
  }

  /** Returns the effect that makes its session a mapped writer of a file, or ends that. */
  public static SetLock setMappedWriter(InodeId inode, boolean isMapped) {
    FileLock.Type type = isMapped ? FileLock.Type.SHARED : FileLock.Type.NONE;
    return SetLock.newBuilder()
        .setInode(-inode.value())
        .setLock(FileLock.newBuilder().setType(type))
        .build();
  }

  public static List<SessionId> mappedWriters(RowView rows, int fileSystem, InodeId inode) {
    return of(rows, fileSystem, -inode.value()).stream()
        .map(lock -> new SessionId(lock.getSession()))
        .toList();
  }

  /** Passes on the file system and the inode of each file that may have mapped writers. */
  public static void forEachMappedFile(RowView rows, BiConsumer<Integer, InodeId> action) {
    rows.forEachRow(
        RowKeys.fileLocks(),
        row -> {
          long inode = RowKeys.inodeOf(row.key());
          if (inode < 0) {
            action.accept(RowKeys.fileSystemOf(row.key()), new InodeId(-inode));
          }
        });
  }

  static void set(WriteSet rows, int fileSystem, int session, SetLock set)
      throws StalePlanException {
    HeldLocks row = row(rows, fileSystem, set.getInode());
    FileLock change = set.getLock().toBuilder().setSession(session).build();
    if (LockList.conflict(row.getLocksList(), change) != null) {
      throw StalePlanException.conflict("locked meanwhile");
    }
    Set<Integer> revoked = new HashSet<>();
    for (FileLock expired : row.getExpiredList()) {
      if (expired.getSession() == set.getReclaimed() || LockList.conflictsWith(expired, change)) {
        revoked.add(expired.getSession());
      }
    }
    if (set.getReclaimed() != 0 && !revoked.contains(set.getReclaimed())) {
      throw StalePlanException.conflict("revoked meanwhile");
    }
    put(
        rows,
        RowKeys.fileLocks(fileSystem, set.getInode()),
        HeldLocks.newBuilder()
            .addAllLocks(LockList.with(row.getLocksList(), change))
            .addAllExpired(without(row.getExpiredList(), revoked))
            .build());
  }

  static void expire(WriteSet rows, ExpireSession expiry) {
    rows.forEachRow(
        RowKeys.fileLocks(),
        row -> {
          HeldLocks before = row.parse(HeldLocks.parser());
          HeldLocks after = expire(before, expiry);
          if (!after.equals(before)) {
            put(rows, row.key(), after);
          }
        });
  }

  private static HeldLocks expire(HeldLocks row, ExpireSession expiry) {
    Set<Integer> session = Set.of(expiry.getSession());
    HeldLocks.Builder after =
        HeldLocks.newBuilder().addAllLocks(without(row.getLocksList(), session));
    if (expiry.getKeepUntil() == 0) {
      return after.addAllExpired(without(row.getExpiredList(), session)).build();
    }
    after.addAllExpired(row.getExpiredList());
    row.getLocksList().stream()
        .filter(lock -> lock.getSession() == expiry.getSession())
        .forEach(after::addExpired);
    return after.build();
  }

  private static List<FileLock> without(List<FileLock> locks, Set<Integer> sessions) {
    return locks.stream().filter(lock -> !sessions.contains(lock.getSession())).toList();
  }

  private static void put(WriteSet rows, byte[] key, HeldLocks row) {
    if (row.getLocksCount() + row.getExpiredCount() == 0) {
      rows.delete(key);
    } else {
      byte[] value = row.toByteArray();
      if (row.getLocksCount() >= LARGE_ROW_LOCKS) {
        lastLarge = new ParsedRow(ByteBuffer.wrap(value), row);
      }
      rows.put(key, value);
    }
  }
}
