package io.curvefs.metaserver.store;

import io.curvefs.id.InodeId;
import io.curvefs.proto.TransactionId;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The key layout of every table, frozen by a golden test. A key is one table byte, then fixed-width
 * big-endian fields, then for named rows the name.
 */
public final class RowKeys {
  private static final byte APPLIED_INDEX = 0x01;
  private static final byte TENURES = 0x04;
  static final byte INODE = 0x10;
  static final byte DENTRY = 0x20;
  static final byte CHUNK = 0x30;
  static final byte SHARED_SLICE = 0x31;
  private static final byte LAST_SHARING = 0x32;
  static final byte INLINE_BLOCK = 0x33;
  private static final byte UPLOAD_QUEUE = 0x34;
  private static final byte UPLOAD_QUEUE_START = 0x35;
  private static final byte PENDING_WRITE = 0x36;
  static final byte XATTR = 0x40;
  static final byte FILE_LOCKS = 0x41;
  static final byte PARTITION = 0x50;
  private static final byte RENAME_LOCK = 0x51;
  private static final byte QUOTA_USE = 0x52;
  static final byte RECOUNT = 0x53;
  private static final byte SMALL_WRITES_FENCE = 0x54;
  private static final byte PENDING_WRITES_ENABLED = 0x55;
  static final byte SEAL = 0x56;
  static final byte ANCESTORS = 0x57;
  static final byte FOREIGN_ROWS = 0x58;
  static final byte OWNER_QUOTA = 0x5B;
  static final byte GARBAGE = 0x60;
  private static final byte BITMAP = 0x61;
  private static final byte HELD_BLOCK_GROUP = 0x62;
  private static final byte RESERVATION = 0x63;
  private static final byte QUARANTINE = 0x64;
  static final byte PENDING_TRUNCATION = 0x65;
  static final byte RETAINED_SLICE = 0x66;
  static final byte RETAINED_BYTES = 0x67;
  private static final byte WRITE_INTENT = 0x68;
  private static final byte FENCED_SLICES = 0x6F;
  private static final byte REUSE_STATE = 0x6C;
  static final byte ORPHAN = 0x70;
  static final byte TRASHED_NAME = 0x71;
  static final byte TRASHED_TIME = 0x72;
  static final byte TRASH_DEADLINE = 0x7A;
  static final byte TRASH_USAGE = 0x7B;
  private static final byte SESSION = (byte) 0x80;
  private static final byte SLOT = (byte) 0x81;
  private static final byte EXPIRED_SESSION = (byte) 0x82;
  private static final byte PREPARED = (byte) 0x90;
  private static final byte LOCK = (byte) 0x91;
  private static final byte DECISION = (byte) 0x92;
  private static final byte CLUSTER = (byte) 0xA0;
  private static final byte SERVER = (byte) 0xA1;
  private static final byte GROUP = (byte) 0xA2;
  private static final byte FILE_SYSTEM = (byte) 0xA3;
  private static final byte LIVE_SESSION = (byte) 0xA4;
  private static final byte ENDED_SESSION = (byte) 0xA5;
  private static final byte CACHE_CLUSTER = (byte) 0xA6;
  private static final byte ASSIGNED_BLOCK_GROUP = (byte) 0xA7;
  private static final byte GROWN_BLOCK_GROUP = (byte) 0xA8;
  private static final byte VOLUME_ALLOTMENT = (byte) 0xA9;
  private static final byte REPLICA_MOVE = (byte) 0xAA;
  private static final byte TOKEN = (byte) 0xAB;
  private static final byte CLUSTER_KEY = (byte) 0xAC;
  static final byte BACKUP_REFERENCES = (byte) 0xAD;
  static final byte SPLIT = (byte) 0xAE;

  private static final int TRANSACTION_BYTES = 1 + 4 + 8 + 8;

  /**
   * Terminates a name in a key. Names never contain this byte, so the fields that follow do not
   * affect the order of names.
   */
  private static final byte NAME_END = 0;

  private RowKeys() {}

  public static byte[] appliedIndex() {
    return new byte[] {APPLIED_INDEX};
  }

  /** Key of a group's {@code RecentTenures}. */
  public static byte[] tenures() {
    return new byte[] {TENURES};
  }

  public static byte[] inode(int fileSystem, long inode) {
    return key(INODE, fileSystem, inode, 0).array();
  }

  /** Prefix of the inodes of a file system. */
  public static byte[] inodes(int fileSystem) {
    return table(INODE, fileSystem);
  }

  public static byte[] dentry(int fileSystem, long parent, byte[] name) {
    return key(DENTRY, fileSystem, parent, name.length).put(name).array();
  }

  /** Prefix of the dentries of a file system. */
  public static byte[] dentries(int fileSystem) {
    return table(DENTRY, fileSystem);
  }

  /** Prefix of the dentries of a directory. */
  public static byte[] dentries(int fileSystem, long parent) {
    return key(DENTRY, fileSystem, parent, 0).array();
  }

  /** The name in a dentry's or xattr's key. */
  public static byte[] nameOf(byte[] key) {
    return Arrays.copyOfRange(key, 1 + 4 + 8, key.length);
  }

  public static byte[] chunk(int fileSystem, long inode, int index) {
    return key(CHUNK, fileSystem, inode, 4).putInt(index).array();
  }

  /** Prefix of the chunks of all file systems. */
  public static byte[] chunks() {
    return new byte[] {CHUNK};
  }

  /** Prefix of the chunks of a file system. */
  public static byte[] chunks(int fileSystem) {
    return table(CHUNK, fileSystem);
  }

  /** Prefix of the chunks of a file. */
  public static byte[] chunks(int fileSystem, long inode) {
    return key(CHUNK, fileSystem, inode, 0).array();
  }

  public static int chunkIndexOf(byte[] chunkKey) {
    return ByteBuffer.wrap(chunkKey).getInt(1 + 4 + 8);
  }

  public static byte[] xattr(int fileSystem, long inode, byte[] name) {
    return key(XATTR, fileSystem, inode, name.length).put(name).array();
  }

  /** Prefix of the xattrs of a file system. */
  public static byte[] xattrs(int fileSystem) {
    return table(XATTR, fileSystem);
  }

  /** Prefix of the xattrs of an inode. */
  public static byte[] xattrs(int fileSystem, long inode) {
    return key(XATTR, fileSystem, inode, 0).array();
  }

  public static byte[] smallWritesFence(int fileSystem) {
    return table(SMALL_WRITES_FENCE, fileSystem);
  }

  /** Key of the slices of one writer that {@code curvefs gc} has given up. */
  public static byte[] fencedSlices(int fileSystem, long writer) {
    return key(FENCED_SLICES, fileSystem, writer, 0).array();
  }

  public static byte[] partition(int fileSystem, int partition) {
    return ByteBuffer.allocate(9).put(PARTITION).putInt(fileSystem).putInt(partition).array();
  }

  /** Prefix of all partitions that a group holds. */
  public static byte[] partitions() {
    return new byte[] {PARTITION};
  }

  /** Prefix of the partitions of one file system. */
  public static byte[] partitions(int fileSystem) {
    return table(PARTITION, fileSystem);
  }

  /**
   * Prefixes of every table that holds rows of a file system's files, except the partition table.
   */
  public static List<byte[]> tablesOf(int fileSystem) {
    return List.of(
        table(DENTRY, fileSystem),
        table(XATTR, fileSystem),
        table(CHUNK, fileSystem),
        table(ORPHAN, fileSystem),
        table(TRASHED_NAME, fileSystem),
        table(TRASHED_TIME, fileSystem),
        table(TRASH_DEADLINE, fileSystem),
        table(TRASH_USAGE, fileSystem),
        table(GARBAGE, fileSystem),
        table(RESERVATION, fileSystem),
        table(QUARANTINE, fileSystem),
        table(PENDING_TRUNCATION, fileSystem),
        table(BITMAP, fileSystem),
        table(HELD_BLOCK_GROUP, fileSystem),
        table(INODE, fileSystem),
        table(SHARED_SLICE, fileSystem),
        table(LAST_SHARING, fileSystem),
        table(FILE_LOCKS, fileSystem),
        table(SMALL_WRITES_FENCE, fileSystem),
        table(QUOTA_USE, fileSystem),
        table(OWNER_QUOTA, fileSystem),
        table(RECOUNT, fileSystem),
        table(INLINE_BLOCK, fileSystem),
        table(UPLOAD_QUEUE, fileSystem),
        table(UPLOAD_QUEUE_START, fileSystem),
        table(PENDING_WRITE, fileSystem),
        table(PENDING_WRITES_ENABLED, fileSystem),
        table(RETAINED_SLICE, fileSystem),
        table(RETAINED_BYTES, fileSystem),
        table(FENCED_SLICES, fileSystem),
        table(WRITE_INTENT, fileSystem),
        table(REUSE_STATE, fileSystem));
  }

  /** Key that indexes a file by the log index of its oldest pending mark. */
  public static byte[] pendingWrite(int fileSystem, long age, long inode) {
    return key(PENDING_WRITE, fileSystem, age, 8).putLong(inode).array();
  }

  public static byte[] pendingWrites() {
    return new byte[] {PENDING_WRITE};
  }

  /** Prefix of the files with pending marks of one file system, the oldest first. */
  public static byte[] pendingWrites(int fileSystem) {
    return table(PENDING_WRITE, fileSystem);
  }

  public static boolean isPendingWrite(byte firstByte) {
    return firstByte == PENDING_WRITE;
  }

  public static long inodeOfPendingWrite(byte[] key) {
    return ByteBuffer.wrap(key).getLong(1 + 4 + 8);
  }

  public static byte[] pendingWritesEnabled(int fileSystem) {
    return table(PENDING_WRITES_ENABLED, fileSystem);
  }

  /** Key of the data of a block that is not uploaded yet. */
  public static byte[] inlineBlock(int fileSystem, long inode, long slice) {
    return key(INLINE_BLOCK, fileSystem, inode, 8).putLong(slice).array();
  }

  public static byte[] inlineBlocks(int fileSystem) {
    return table(INLINE_BLOCK, fileSystem);
  }

  static boolean isInlineBlock(byte[] key) {
    return key.length > 0 && key[0] == INLINE_BLOCK;
  }

  /**
   * Returns the prefix that a key or prefix shares with the rows of 256 adjacent inodes, in the
   * tables where mutations mostly find nothing. Otherwise null.
   */
  static byte @Nullable [] sparseRangeOf(byte[] key) {
    if (key.length == 0 || (key[0] != LOCK && key[0] != XATTR && key[0] != CHUNK)) {
      return null;
    }
    int length = (key[0] == LOCK ? 1 : 0) + 1 + 4 + 7;
    return key.length > length ? Arrays.copyOf(key, length) : null;
  }

  public static byte[] queuedUpload(int fileSystem, long logIndex, long slice) {
    return key(UPLOAD_QUEUE, fileSystem, logIndex, 8).putLong(slice).array();
  }

  /** Prefix of the queued uploads of one file system, the oldest first. */
  public static byte[] uploadQueue(int fileSystem) {
    return table(UPLOAD_QUEUE, fileSystem);
  }

  public static byte[] uploadQueueStart(int fileSystem) {
    return table(UPLOAD_QUEUE_START, fileSystem);
  }

  /** Prefix of one row for each file system that has had an inline block in the group. */
  public static byte[] uploadQueueStarts() {
    return new byte[] {UPLOAD_QUEUE_START};
  }

  /** Key of the row that lists the objects of a slice that a file's shared chunk references. */
  public static byte[] sharedSlice(int fileSystem, long slice, long inode) {
    return key(SHARED_SLICE, fileSystem, slice, 8).putLong(inode).array();
  }

  /** Prefix of the files that refer to a slice. */
  public static byte[] sharedSlice(int fileSystem, long slice) {
    return key(SHARED_SLICE, fileSystem, slice, 0).array();
  }

  /** Prefix of the shared slices of a file system. */
  public static byte[] sharedSlices(int fileSystem) {
    return table(SHARED_SLICE, fileSystem);
  }

  public static boolean isSharedSlice(byte[] key) {
    return key[0] == SHARED_SLICE;
  }

  public static long inodeOfSharedSlice(byte[] key) {
    return ByteBuffer.wrap(key).getLong(1 + 4 + 8);
  }

  /** Key of the log index of the last entry that made a file share another file's objects. */
  public static byte[] lastSharing(int fileSystem) {
    return table(LAST_SHARING, fileSystem);
  }

  public static boolean isLastSharing(byte[] key) {
    return key[0] == LAST_SHARING;
  }

  public static byte[] fileLocks(int fileSystem, long inode) {
    return key(FILE_LOCKS, fileSystem, inode, 0).array();
  }

  /** Prefix of the file lock rows of all files in a group. */
  public static byte[] fileLocks() {
    return new byte[] {FILE_LOCKS};
  }

  public static byte[] quotaUse(int fileSystem, long directory) {
    return key(QUOTA_USE, fileSystem, directory, 0).array();
  }

  /** Prefix of a group's quota usage rows for one file system. */
  public static byte[] quotaUses(int fileSystem) {
    return table(QUOTA_USE, fileSystem);
  }

  /**
   * Key of the marker that a directory's entries may be charged to the wrong quotas and need a
   * recount.
   */
  public static byte[] recount(int fileSystem, long directory) {
    return key(RECOUNT, fileSystem, directory, 0).array();
  }

  /** Prefix of the recount markers of a file system. */
  public static byte[] recounts(int fileSystem) {
    return table(RECOUNT, fileSystem);
  }

  /** Key that a directory move locks, one per file system. No row is stored under it. */
  public static byte[] renameLock(int fileSystem) {
    return table(RENAME_LOCK, fileSystem);
  }

  /**
   * Key of a garbage row of an inode.
   *
   * @param number distinguishes the rows of one inode: the log index of the entry that created the
   *     row or reserved its slice
   */
  public static byte[] garbage(int fileSystem, long inode, long number) {
    return key(GARBAGE, fileSystem, inode, 8).putLong(number).array();
  }

  /** Returns the number that distinguishes the garbage rows of one inode. */
  public static long garbageNumberOf(byte[] garbageKey) {
    return ByteBuffer.wrap(garbageKey).getLong(1 + 4 + 8);
  }

  public static long garbageInodeOf(byte[] garbageKey) {
    return ByteBuffer.wrap(garbageKey).getLong(1 + 4);
  }

  /** Prefix of the garbage of one inode. */
  public static byte[] garbageOf(int fileSystem, long inode) {
    return key(GARBAGE, fileSystem, inode, 0).array();
  }

  /** Prefix of all garbage that a group holds. */
  public static byte[] garbage() {
    return new byte[] {GARBAGE};
  }

  /** Prefix of the garbage of one file system. */
  public static byte[] garbage(int fileSystem) {
    return table(GARBAGE, fileSystem);
  }

  /**
   * Key of a segment of a block group's bitmap. The row is absent when all its bits are clear.
   *
   * @param address the address of the segment's first block
   */
  public static byte[] bitmapSegment(int fileSystem, long address) {
    return key(BITMAP, fileSystem, address, 0).array();
  }

  /** Prefix of the bitmaps of one file system. */
  public static byte[] bitmaps(int fileSystem) {
    return table(BITMAP, fileSystem);
  }

  public static byte[] heldBlockGroup(int fileSystem, long address) {
    return key(HELD_BLOCK_GROUP, fileSystem, address, 0).array();
  }

  /** Prefix of all block groups that a raft group holds. */
  public static byte[] heldBlockGroups() {
    return new byte[] {HELD_BLOCK_GROUP};
  }

  /** Prefix of the block groups of one file system. */
  public static byte[] heldBlockGroups(int fileSystem) {
    return table(HELD_BLOCK_GROUP, fileSystem);
  }

  public static byte[] reservation(int fileSystem, int session, long address) {
    return ByteBuffer.allocate(17)
        .put(RESERVATION)
        .putInt(fileSystem)
        .putInt(session)
        .putLong(address)
        .array();
  }

  /** Prefix of all reservations in a group. */
  public static byte[] reservations() {
    return new byte[] {RESERVATION};
  }

  /** Prefix of the reservations in one file system. */
  public static byte[] reservations(int fileSystem) {
    return table(RESERVATION, fileSystem);
  }

  /** Prefix of the reservations of one session in one file system. */
  public static byte[] reservations(int fileSystem, int session) {
    return ByteBuffer.allocate(9).put(RESERVATION).putInt(fileSystem).putInt(session).array();
  }

  public static int sessionOfReservation(byte[] reservationKey) {
    return ByteBuffer.wrap(reservationKey).getInt(1 + 4);
  }

  /**
   * Key of a range of freed blocks in quarantine.
   *
   * @param number log index of the entry that quarantined them
   */
  public static byte[] quarantine(int fileSystem, long number, long address) {
    return key(QUARANTINE, fileSystem, number, 8).putLong(address).array();
  }

  /** Prefix of the quarantine of one file system. */
  public static byte[] quarantine(int fileSystem) {
    return table(QUARANTINE, fileSystem);
  }

  /** Prefix of the quarantine rows that only a write intent keeps. They have the log index 0. */
  public static byte[] withheld(int fileSystem) {
    return key(QUARANTINE, fileSystem, 0, 0).array();
  }

  public static boolean isWithheld(byte[] quarantineKey) {
    return quarantineNumberOf(quarantineKey) == 0;
  }

  public static byte[] writeIntent(int fileSystem, long writer, int slot) {
    return key(WRITE_INTENT, fileSystem, writer, 4).putInt(slot).array();
  }

  /** Prefix of the write intents of one process. */
  public static byte[] writeIntents(int fileSystem, long writer) {
    return key(WRITE_INTENT, fileSystem, writer, 0).array();
  }

  /** Prefix of the write intents of one file system. */
  public static byte[] writeIntents(int fileSystem) {
    return table(WRITE_INTENT, fileSystem);
  }

  public static byte[] reuseState(int fileSystem) {
    return table(REUSE_STATE, fileSystem);
  }

  public static byte[] latestBackup(int fileSystem) {
    return ByteBuffer.allocate(6).put(REUSE_STATE).putInt(fileSystem).put((byte) 1).array();
  }

  /** The log index of the entry that put a row into quarantine. */
  public static long quarantineNumberOf(byte[] quarantineKey) {
    return ByteBuffer.wrap(quarantineKey).getLong(1 + 4);
  }

  /** The address in a key of any table of blocks. */
  public static long addressOf(byte[] key) {
    return ByteBuffer.wrap(key).getLong(key.length - 8);
  }

  /** Key of the marker that a truncated file still has chunk rows to be removed. */
  public static byte[] pendingTruncation(int fileSystem, long inode) {
    return key(PENDING_TRUNCATION, fileSystem, inode, 0).array();
  }

  /** Prefix of all pending truncation markers in a group. */
  public static byte[] pendingTruncations() {
    return new byte[] {PENDING_TRUNCATION};
  }

  /** Prefix of the pending truncation markers of one file system. */
  public static byte[] pendingTruncations(int fileSystem) {
    return table(PENDING_TRUNCATION, fileSystem);
  }

  public static byte[] orphan(int fileSystem, long inode) {
    return key(ORPHAN, fileSystem, inode, 0).array();
  }

  public static byte[] orphans() {
    return new byte[] {ORPHAN};
  }

  public static byte[] orphans(int fileSystem) {
    return table(ORPHAN, fileSystem);
  }

  /** Key that indexes an inode in the trash by its last name. */
  public static byte[] trashedName(int fileSystem, long parent, byte[] name, long inode) {
    return key(TRASHED_NAME, fileSystem, parent, name.length + 1 + 8)
        .put(name)
        .put(NAME_END)
        .putLong(inode)
        .array();
  }

  /** Prefix of the trashed inodes that had the given name in a directory. */
  public static byte[] trashedName(int fileSystem, long parent, byte[] name) {
    return key(TRASHED_NAME, fileSystem, parent, name.length + 1).put(name).put(NAME_END).array();
  }

  /** Prefix of the trashed inodes that were removed from a directory. */
  public static byte[] trashedNames(int fileSystem, long parent) {
    return key(TRASHED_NAME, fileSystem, parent, 0).array();
  }

  /** Prefix of all names in the trash of one file system. */
  public static byte[] trashedNames(int fileSystem) {
    return table(TRASHED_NAME, fileSystem);
  }

  /** Key that indexes an inode in the trash by the time it was moved there. */
  public static byte[] trashedTime(int fileSystem, long time, long inode) {
    return key(TRASHED_TIME, fileSystem, time, 8).putLong(inode).array();
  }

  /** Prefix of the trash of one file system, the oldest first. */
  public static byte[] trashedTimes(int fileSystem) {
    return table(TRASHED_TIME, fileSystem);
  }

  /** Key of an inode in the trash that has its own retention, by the time at which that ends. */
  public static byte[] trashDeadline(int fileSystem, long time, long inode) {
    return key(TRASH_DEADLINE, fileSystem, time, 8).putLong(inode).array();
  }

  public static byte[] trashDeadlines(int fileSystem) {
    return table(TRASH_DEADLINE, fileSystem);
  }

  /** Key of a user's {@code TrashUsage} in an inode's partition, with which a split moves it. */
  public static byte[] trashUsage(int fileSystem, long inode, int uid) {
    long first = inode >>> InodeId.PARTITION_SHIFT << InodeId.PARTITION_SHIFT;
    return key(TRASH_USAGE, fileSystem, first, 4).putInt(uid).array();
  }

  public static byte[] trashUsages(int fileSystem) {
    return table(TRASH_USAGE, fileSystem);
  }

  /** The time in a key of {@link #trashedTime} or {@link #trashDeadline}. */
  public static long timeOfTrashed(byte[] timeKey) {
    return ByteBuffer.wrap(timeKey).getLong(1 + 4);
  }

  /** The inode in a key of any index of the trash. */
  public static long inodeOfTrashed(byte[] key) {
    return ByteBuffer.wrap(key).getLong(key.length - 8);
  }

  /** The file system in a key of any table that is keyed by file system. */
  public static int fileSystemOf(byte[] key) {
    return ByteBuffer.wrap(key).getInt(1);
  }

  /** The inode in a key of any table that is keyed by file system and inode. */
  public static long inodeOf(byte[] key) {
    return ByteBuffer.wrap(key).getLong(1 + 4);
  }

  public static byte[] session(int session) {
    return table(SESSION, session);
  }

  /** Prefix of the sessions that a group has admitted. */
  public static byte[] sessions() {
    return new byte[] {SESSION};
  }

  public static byte[] slot(int session, int slot) {
    return ByteBuffer.allocate(9).put(SLOT).putInt(session).putInt(slot).array();
  }

  /** Prefix of the slots of all sessions. */
  public static byte[] slots() {
    return new byte[] {SLOT};
  }

  /** Prefix of the slots of a session. */
  public static byte[] slots(int session) {
    return table(SLOT, session);
  }

  /**
   * Key of the marker that a group was notified of a session's end. The group never admits that
   * session afterwards.
   */
  public static byte[] expiredSession(int session) {
    return table(EXPIRED_SESSION, session);
  }

  public static byte[] prepared(TransactionId id, int part) {
    return ByteBuffer.allocate(TRANSACTION_BYTES + 4).put(prepared(id)).putInt(part).array();
  }

  /** Prefix of the parts of a transaction. */
  public static byte[] prepared(TransactionId id) {
    return transaction(PREPARED, id);
  }

  public static byte[] prepared() {
    return new byte[] {PREPARED};
  }

  public static byte[] decision(TransactionId id) {
    return transaction(DECISION, id);
  }

  public static byte[] decisions() {
    return new byte[] {DECISION};
  }

  /** The lock on another row. */
  public static byte[] lock(byte[] lockedKey) {
    return ByteBuffer.allocate(1 + lockedKey.length).put(LOCK).put(lockedKey).array();
  }

  public static byte[] cluster() {
    return new byte[] {CLUSTER};
  }

  public static byte[] clusterKey() {
    return new byte[] {CLUSTER_KEY};
  }

  public static byte[] token(long id) {
    return ByteBuffer.allocate(1 + 8).put(TOKEN).putLong(id).array();
  }

  public static byte[] tokens() {
    return new byte[] {TOKEN};
  }

  public static byte[] server(int server) {
    return table(SERVER, server);
  }

  public static byte[] servers() {
    return new byte[] {SERVER};
  }

  public static byte[] group(int group) {
    return table(GROUP, group);
  }

  public static byte[] groups() {
    return new byte[] {GROUP};
  }

  /** The last move of a replica of a group. */
  public static byte[] replicaMove(int group) {
    return table(REPLICA_MOVE, group);
  }

  public static byte[] replicaMoves() {
    return new byte[] {REPLICA_MOVE};
  }

  public static byte[] fileSystem(int fileSystem) {
    return table(FILE_SYSTEM, fileSystem);
  }

  public static byte[] fileSystems() {
    return new byte[] {FILE_SYSTEM};
  }

  public static byte[] liveSession(int session) {
    return table(LIVE_SESSION, session);
  }

  public static byte[] liveSessions() {
    return new byte[] {LIVE_SESSION};
  }

  public static byte[] endedSession(int session) {
    return table(ENDED_SESSION, session);
  }

  public static byte[] endedSessions() {
    return new byte[] {ENDED_SESSION};
  }

  /**
   * Key of a cache cluster.
   *
   * @param name must be ASCII
   */
  public static byte[] cacheCluster(String name) {
    byte[] ascii = name.getBytes(StandardCharsets.US_ASCII);
    return ByteBuffer.allocate(1 + ascii.length).put(CACHE_CLUSTER).put(ascii).array();
  }

  public static byte[] cacheClusters() {
    return new byte[] {CACHE_CLUSTER};
  }

  /**
   * Key of a block group that the coordinator has assigned to a Raft group.
   *
   * @param address the address of its first block
   */
  public static byte[] assignedBlockGroup(int fileSystem, long address) {
    return key(ASSIGNED_BLOCK_GROUP, fileSystem, address, 0).array();
  }

  /** Prefix of the assigned block groups of all file systems. */
  public static byte[] assignedBlockGroups() {
    return new byte[] {ASSIGNED_BLOCK_GROUP};
  }

  /** Prefix of the assigned block groups of a file system. */
  public static byte[] assignedBlockGroups(int fileSystem) {
    return table(ASSIGNED_BLOCK_GROUP, fileSystem);
  }

  /**
   * Key of the marker that an assigned block group has grown beyond the size reported to its Raft
   * group.
   */
  public static byte[] grownBlockGroup(int fileSystem, long address) {
    return key(GROWN_BLOCK_GROUP, fileSystem, address, 0).array();
  }

  /** Prefix of the grown block groups of a file system. */
  public static byte[] grownBlockGroups(int fileSystem) {
    return table(GROWN_BLOCK_GROUP, fileSystem);
  }

  public static byte[] volumeAllotment(int fileSystem, int volume) {
    return ByteBuffer.allocate(9).put(VOLUME_ALLOTMENT).putInt(fileSystem).putInt(volume).array();
  }

  /** Prefixes of the coordinator's tables that hold rows of a file system's volumes. */
  public static List<byte[]> volumeTablesOf(int fileSystem) {
    return List.of(
        table(ASSIGNED_BLOCK_GROUP, fileSystem),
        table(GROWN_BLOCK_GROUP, fileSystem),
        table(VOLUME_ALLOTMENT, fileSystem));
  }

  /**
   * The number in a key of a table that is keyed by one number: session, server, group or file
   * system.
   */
  public static int numberOf(byte[] key) {
    return ByteBuffer.wrap(key).getInt(1);
  }

  public static boolean startsWith(byte[] key, byte[] prefix) {
    return key.length >= prefix.length
        && Arrays.equals(key, 0, prefix.length, prefix, 0, prefix.length);
  }

  /**
   * Returns the exclusive upper bound of the keys that start with a prefix. The empty prefix
   * matches every key.
   */
  static byte[] prefixEnd(byte[] prefix) {
    if (prefix.length == 0) {
      return new byte[] {(byte) 0xff};
    }
    int last = prefix.length - 1;
    // 0xff comes from a negative number; the table byte is never 0xff
    while (prefix[last] == (byte) 0xff) {
      last--;
    }
    byte[] end = Arrays.copyOf(prefix, last + 1);
    end[last]++;
    return end;
  }

  static byte[] table(byte table, int number) {
    return ByteBuffer.allocate(5).put(table).putInt(number).array();
  }

  static ByteBuffer key(byte table, int fileSystem, long inode, int more) {
    return ByteBuffer.allocate(1 + 4 + 8 + more).put(table).putInt(fileSystem).putLong(inode);
  }

  private static byte[] transaction(byte table, TransactionId id) {
    return ByteBuffer.allocate(TRANSACTION_BYTES)
        .put(table)
        .putInt(id.getHomeGroup())
        .putLong(id.getTerm())
        .putLong(id.getNumber())
        .array();
  }
}
