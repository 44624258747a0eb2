package io.curvefs.metaserver.raft;

import java.nio.ByteBuffer;

/**
 * Keys of the shared log store. A log's keys are contiguous, with its entries last and in index
 * order. The layout is a stored format and must never change.
 */
final class RaftLogKeys {
  /** Length of the prefix shared by all keys of one kind, such as the entries of one log. */
  static final int KIND_BYTES = Integer.BYTES + 1;

  /** Not a valid log number. Keys with this prefix hold the store's own metadata. */
  private static final int NO_LOG = 0;

  private static final byte FORMAT = 0;
  private static final byte HEAD = 1;
  private static final byte CONFIGURATION = 2;
  private static final byte ENTRY = 3;
  private static final byte END = 4;

  private RaftLogKeys() {}

  private static byte[] key(int log, byte kind) {
    return ByteBuffer.allocate(KIND_BYTES).putInt(log).put(kind).array();
  }

  private static byte[] key(int log, byte kind, long index) {
    return ByteBuffer.allocate(KIND_BYTES + Long.BYTES)
        .putInt(log)
        .put(kind)
        .putLong(index)
        .array();
  }

  /** The key of the store's format version. */
  static byte[] format() {
    return key(NO_LOG, FORMAT);
  }

  /** The key of a log's header, which holds its group and first index. */
  static byte[] head(int log) {
    return key(log, HEAD);
  }

  /** The key that is present if the entry changes the group's members. */
  static byte[] configuration(int log, long index) {
    return key(log, CONFIGURATION, index);
  }

  static byte[] entry(int log, long index) {
    return key(log, ENTRY, index);
  }

  /** A key that sorts after all keys of the log. */
  static byte[] end(int log) {
    return key(log, END);
  }

  /** Extracts the log number from any key. */
  static int log(byte[] key) {
    return ByteBuffer.wrap(key).getInt();
  }

  /** Extracts the index from an entry key or configuration key. */
  static long index(byte[] key) {
    return ByteBuffer.wrap(key).getLong(KIND_BYTES);
  }
}
