package io.curvefs.client.vfs;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import io.curvefs.proto.DirectoryEntry;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.jspecify.annotations.Nullable;

/**
 * A page of a directory as it was once listed, with a 64-bit hash in place of each name. It defines
 * the two kinds of offsets, both of which resume a listing after an entry: a hash of the entry's
 * name, and the entry's position. Immutable.
 */
final class ListedPage {
  /** The offset after "." and "..". */
  static final int DOTS = 2;

  /** Set in the offsets that are hashes. */
  private static final long HASHED = 1L << 62;

  /**
   * A hash that is truncated to 32 bits stays positive, and differs from the offsets of the dots.
   */
  private static final long TRUNCATED = 1L << 30;

  private static final long INT_SIGN = 1L << 31;

  private static final long FNV_OFFSET = 0xcbf29ce484222325L;
  private static final long FNV_PRIME = 0x100000001b3L;

  final InodeId directory;

  /** The position of the first entry. */
  final long number;

  /** The name that precedes the first entry. */
  final ByteString after;

  final ByteString last;
  private final long[] hashes;
  private final int hashCode;

  ListedPage(InodeId directory, long number, ByteString after, ByteString last, long[] hashes) {
    this.directory = directory;
    this.number = number;
    this.after = after;
    this.last = last;
    this.hashes = hashes;
    this.hashCode = Objects.hash(directory, number, Arrays.hashCode(hashes));
  }

  static ListedPage of(
      InodeId directory, long number, ByteString after, List<DirectoryEntry> entries) {
    return new ListedPage(
        directory,
        number,
        after,
        entries.isEmpty() ? after : entries.get(entries.size() - 1).getName(),
        entries.stream().mapToLong(entry -> hash(entry.getName())).toArray());
  }

  /** Successors and NFS clients keep these hashes, so the function never changes. */
  private static long hash(ByteString name) {
    long hash = FNV_OFFSET;
    for (int i = 0; i < name.size(); i++) {
      hash = (hash ^ (name.byteAt(i) & 0xff)) * FNV_PRIME;
    }
    return hash;
  }

  static boolean isHash(long offset) {
    return offset >= HASHED;
  }

  int count() {
    return hashes.length;
  }

  long hashOffset(int index) {
    return HASHED | TRUNCATED | ((hashes[index] >>> 2) & ~INT_SIGN);
  }

  LongStream hashOffsets() {
    return IntStream.range(0, hashes.length).mapToLong(this::hashOffset);
  }

  long positionOffset(int index) {
    return DOTS + number + index + 1;
  }

  /** Returns how many entries precede an offset, or -1 if the offset is not in this page. */
  int countBefore(long offset) {
    if (!isHash(offset)) {
      long count = offset - DOTS - number;
      return count >= 0 && count <= hashes.length ? (int) count : -1;
    }
    for (int index = 0; index < hashes.length; index++) {
      if (hashOffset(index) == offset) {
        return index + 1;
      }
    }
    return -1;
  }

  /** Returns the last of the pages that contains an offset, or null. */
  static @Nullable ListedPage lastWith(long offset, List<ListedPage> pages) {
    for (int i = pages.size() - 1; i >= 0; i--) {
      if (pages.get(i).countBefore(offset) >= 0) {
        return pages.get(i);
      }
    }
    return null;
  }

  /** Returns a test for the names that preceded an offset of this page. */
  Predicate<ByteString> namesBefore(long offset) {
    long[] before = Arrays.copyOf(hashes, countBefore(offset));
    Arrays.sort(before);
    return name -> Arrays.binarySearch(before, hash(name)) >= 0;
  }

  boolean endsBefore(ListedPage other) {
    return ByteString.unsignedLexicographicalComparator().compare(last, other.last) < 0;
  }

  int encodedBytes() {
    return (3 + hashes.length) * Long.BYTES + 2 * Integer.BYTES + after.size() + last.size();
  }

  /** Returns the content of a state record: the key, and then this page. */
  byte[] encode(long key) {
    byte[] content = new byte[encodedBytes()];
    ByteBuffer out = ByteBuffer.wrap(content).order(ByteOrder.LITTLE_ENDIAN);
    out.putLong(key).putLong(directory.value()).putLong(number);
    after.copyTo(out.putInt(after.size()));
    last.copyTo(out.putInt(last.size()));
    out.asLongBuffer().put(hashes);
    return content;
  }

  /** Reads the page that follows the key. */
  static ListedPage decode(ByteBuffer in) {
    return new ListedPage(
        new InodeId(in.getLong()),
        in.getLong(),
        ByteString.copyFrom(in, in.getInt()),
        ByteString.copyFrom(in, in.getInt()),
        decodeHashes(in));
  }

  private static long[] decodeHashes(ByteBuffer in) {
    long[] hashes = new long[in.remaining() / Long.BYTES];
    in.asLongBuffer().get(hashes);
    return hashes;
  }

  @Override
  public boolean equals(@Nullable Object other) {
    return other instanceof ListedPage page
        && directory.equals(page.directory)
        && number == page.number
        && after.equals(page.after)
        && Arrays.equals(hashes, page.hashes);
  }

  @Override
  public int hashCode() {
    return hashCode;
  }
}
