package io.curvefs.simulation.pagecache;

import static io.curvefs.simulation.pagecache.KernelInode.PAGE;

import io.curvefs.id.InodeId;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;

/**
 * The versions of a file with one writer at a time. A reader may get each byte, and the length,
 * from the oldest version that it is allowed or from a later one.
 */
final class FileHistory {
  final InodeId inode;

  private final List<byte[]> versions = new ArrayList<>(List.of(new byte[0]));
  private int acknowledged;

  /** The oldest versions from which a read may take its bytes, and its end. */
  record Oldest(int content, int length) {}

  FileHistory(InodeId inode) {
    this.inode = inode;
  }

  int latest() {
    return versions.size() - 1;
  }

  int length() {
    return versions.get(versions.size() - 1).length;
  }

  /** Call it before the write. */
  void write(int offset, byte[] bytes) {
    truncate(Math.max(length(), offset + bytes.length));
    System.arraycopy(bytes, 0, versions.get(versions.size() - 1), offset, bytes.length);
  }

  void truncate(int length) {
    versions.add(Arrays.copyOf(versions.get(versions.size() - 1), length));
  }

  void acknowledge() {
    acknowledged = versions.size() - 1;
  }

  int acknowledged() {
    return acknowledged;
  }

  /** Like {@link #check}, but a mapping has zeros from the end of the file to that of its page. */
  void checkMapped(String call, Oldest oldest, int offset, int count, byte[] loaded) {
    int shortest = lengthsFrom(oldest.length).min().orElseThrow();
    int pagesEnd = (lengthsFrom(oldest.length).max().orElseThrow() + PAGE - 1) / PAGE * PAGE;
    int kept = loaded.length;
    while (kept > 0
        && offset + kept > shortest
        && offset + kept <= pagesEnd
        && loaded[kept - 1] == 0) {
      kept--;
    }
    check(call, oldest, offset, count, Arrays.copyOf(loaded, kept));
  }

  private IntStream lengthsFrom(int oldest) {
    return versions.stream().skip(oldest).mapToInt(version -> version.length);
  }

  /** Checks the result of a read of so many bytes. */
  void check(String call, Oldest oldest, int offset, int count, byte[] read) {
    List<byte[]> allowed = versions.subList(oldest.content, versions.size());
    int shortest = lengthsFrom(oldest.length).min().orElseThrow();
    if (read.length < Math.min(count, shortest - offset)) {
      throw new AssertionError(
          "%s of inode %s ends at %d, before its length of %d"
              .formatted(call, inode, offset + read.length, shortest));
    }
    int paddedFrom = truncatedTo(allowed);
    for (int i = 0; i < read.length; i++) {
      if (!has(allowed, offset + i, read[i]) && (read[i] != 0 || offset + i < paddedFrom)) {
        throw new AssertionError(
            "%s of inode %s returns %d at offset %d, which none of the versions %d to %d has"
                .formatted(call, inode, read[i], offset + i, oldest.content, versions.size() - 1));
      }
    }
  }

  /** A read that overlaps a truncation may get zeros beyond it. */
  private static int truncatedTo(List<byte[]> versions) {
    int length = Integer.MAX_VALUE;
    for (int i = 1; i < versions.size(); i++) {
      if (versions.get(i).length < versions.get(i - 1).length) {
        length = Math.min(length, versions.get(i).length);
      }
    }
    return length;
  }

  private static boolean has(List<byte[]> versions, int offset, byte value) {
    for (byte[] version : versions) {
      if (offset < version.length && version[offset] == value) {
        return true;
      }
    }
    return false;
  }
}
