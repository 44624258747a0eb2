package io.curvefs.client.pagecache;

import io.curvefs.client.file.ServedData;
import io.curvefs.client.meta.table.RecordReader;
import io.curvefs.client.meta.table.RecordWriter;

/**
 * The data versions of the length and of the pages that the kernel has cached of a file, whether it
 * is open or closed. This mount's own writes pass through the kernel's caches, and so advance both
 * versions.
 *
 * @param length the version of the length, which may be encoded as {@link #unconfirmed}
 * @param bytesMax the greatest length that the kernel was given since it last had to accept one.
 *     While the file is open, its {@link KernelFileState} may know a greater one
 */
public record CachedVersions(long length, long pages, long bytesMax) {
  static final long NONE = ServedData.NO_PAGES;
  static final CachedVersions NOTHING = new CachedVersions(NONE, NONE, 0);

  /**
   * Encodes a version as unconfirmed, or decodes such a value. A version is unconfirmed if its
   * length was returned to a kernel that had another one. Linux discards the attributes of a reply
   * if it has accepted others since it sent the request. For example, after a reply with version 8,
   * the kernel may still have the length of version 7. Only an invalidation rules that out.
   */
  private static long unconfirmed(long version) {
    return NONE - 1 - version;
  }

  /** Returns the version of the last length that was returned to the kernel. */
  long lastLength() {
    return length < NONE ? unconfirmed(length) : length;
  }

  boolean hasPagesOtherThan(long version) {
    return pages != NONE && pages != version;
  }

  CachedVersions afterReply(long version, long bytes) {
    boolean isCertain = length == NONE || length == version;
    return withLength(isCertain ? version : unconfirmed(version)).afterRaise(bytes);
  }

  CachedVersions afterRaise(long bytes) {
    return new CachedVersions(length, pages, Math.max(bytesMax, bytes));
  }

  /** The kernel always accepts the reply to a truncate, but a newer reply may follow it. */
  CachedVersions afterTruncateReply(long version, long bytes) {
    return lastLength() <= version ? new CachedVersions(length, pages, bytes) : this;
  }

  /** The kernel still has a length, which counts as older than any version. */
  CachedVersions afterLostWrites() {
    return new CachedVersions(unconfirmed(0), NONE, bytesMax);
  }

  /** Whether the kernel was given no length {@linkplain #afterLostWrites since}. */
  boolean hasLostWrites() {
    return length == unconfirmed(0);
  }

  CachedVersions afterLocalChange(long previous, long version) {
    return new CachedVersions(
        advanced(length, previous, version), advanced(pages, previous, version), bytesMax);
  }

  private static long advanced(long cached, long previous, long version) {
    if (cached == previous) {
      return version;
    }
    return cached != NONE && cached == unconfirmed(previous) ? unconfirmed(version) : cached;
  }

  CachedVersions withUnconfirmedLength() {
    return length > NONE ? withLength(unconfirmed(length)) : this;
  }

  CachedVersions withLength(long version) {
    return new CachedVersions(version, pages, bytesMax);
  }

  CachedVersions withPages(long version) {
    return new CachedVersions(length, version, bytesMax);
  }

  byte[] encode() {
    RecordWriter out = new RecordWriter().signed(length).unsigned(bytesMax);
    return (pages == NONE ? out : out.signed(pages - length)).toBytes();
  }

  static CachedVersions decode(byte[] record) {
    RecordReader in = new RecordReader(record);
    long length = in.signed();
    long bytesMax = in.unsigned();
    return new CachedVersions(length, in.hasMore() ? length + in.signed() : NONE, bytesMax);
  }
}
