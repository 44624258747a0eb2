package io.curvefs.client.file;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.Iterator;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;
import java.util.zip.CRC32C;

/**
 * A mount's checksums of the pages that its kernel has of files that are open with O_RDWR. They
 * outlast the bases, and then show whether another host has changed a page. The least recently used
 * ones are evicted. Thread-safe; it calls no other class.
 *
 * <p>Invariant: <b>a checksum is that of the page as this host last read or wrote it</b>, with
 * zeros beyond the end of the file.
 */
public final class PageChecksums {
  /** Larger pages of the kernel are multiples of this, and a volume's block equals it. */
  public static final int PAGE_BYTES = 4096;

  /** No page has this checksum. */
  public static final int UNKNOWN = 0;

  private static final int GROUP_PAGES = 64;
  private static final int GROUP_HEAP_BYTES = GROUP_PAGES * Integer.BYTES + 160;
  private static final byte[] ZEROS = new byte[PAGE_BYTES];

  private final long groupsMax;
  private final Object lock = new Object();

  @GuardedBy("lock")
  private final Set<Group> leastRecentFirst = new LinkedHashSet<>();

  private static final class Group {
    final Map<Long, Group> owner;
    final long number;
    final int[] checksums = new int[GROUP_PAGES];

    Group(Map<Long, Group> owner, long number) {
      this.owner = owner;
      this.number = number;
    }
  }

  /** Has room for about 19 GiB of pages for each GiB of heap. */
  public PageChecksums() {
    this(Runtime.getRuntime().maxMemory() / 32);
  }

  PageChecksums(long bytesMax) {
    this.groupsMax = Math.max(1, bytesMax / GROUP_HEAP_BYTES);
  }

  /** Returns the checksum of a page that begins with this data. The buffer keeps its position. */
  public static int of(ByteBuffer data) {
    CRC32C crc = new CRC32C();
    crc.update(data.duplicate());
    crc.update(ZEROS, 0, PAGE_BYTES - data.remaining());
    int checksum = (int) crc.getValue();
    return checksum == UNKNOWN ? 1 : checksum;
  }

  /** The checksums of one file. Buffers keep their positions. */
  public final class FileChecksums {
    @GuardedBy("lock")
    private final NavigableMap<Long, Group> groups = new TreeMap<>();

    /** Records a read into the page cache. */
    public void onRead(long offset, ByteBuffer data) {
      put(offset, data, true);
    }

    /** Records a write. A write(2) of a part of a page leaves its checksum unknown. */
    public void onWritten(long offset, ByteBuffer data, WriteKind kind) {
      put(offset, data, kind == WriteKind.MAPPED);
    }

    /**
     * @param hasWholePages whether the data ends within a page only at the end of the file
     */
    private void put(long offset, ByteBuffer data, boolean hasWholePages) {
      long end = offset + data.remaining();
      for (long at = offset; at < end; ) {
        long first = at / PAGE_BYTES;
        int[] checksums = new int[pagesUntil(first, end)];
        for (int i = 0; i < checksums.length; i++) {
          int count = (int) Math.min(end - at, PAGE_BYTES - at % PAGE_BYTES);
          if (count == PAGE_BYTES || (hasWholePages && at % PAGE_BYTES == 0)) {
            checksums[i] = of(data.slice(data.position() + (int) (at - offset), count));
          }
          at += count;
        }
        synchronized (lock) {
          int[] all = use(first / GROUP_PAGES).checksums;
          System.arraycopy(checksums, 0, all, (int) (first % GROUP_PAGES), checksums.length);
        }
      }
    }

    @GuardedBy("lock")
    private Group use(long number) {
      Group group = groups.computeIfAbsent(number, absent -> new Group(groups, number));
      leastRecentFirst.remove(group);
      leastRecentFirst.add(group);
      if (leastRecentFirst.size() > groupsMax) {
        Iterator<Group> all = leastRecentFirst.iterator();
        Group oldest = all.next();
        all.remove();
        oldest.owner.remove(oldest.number);
      }
      return group;
    }

    /** Returns the checksums of the pages that overlap a range. */
    public int[] get(long begin, long end) {
      long first = begin / PAGE_BYTES;
      int[] checksums = new int[(int) ((end - 1) / PAGE_BYTES - first + 1)];
      for (int done = 0; done < checksums.length; ) {
        long page = first + done;
        int count = pagesUntil(page, end);
        synchronized (lock) {
          Group group = groups.get(page / GROUP_PAGES);
          if (group != null) {
            System.arraycopy(group.checksums, (int) (page % GROUP_PAGES), checksums, done, count);
          }
        }
        done += count;
      }
      return checksums;
    }

    /** Forgets the pages that overlap a range. */
    public void remove(long begin, long end) {
      if (begin >= end) {
        return;
      }
      long first = begin / PAGE_BYTES;
      long last = (end - 1) / PAGE_BYTES;
      synchronized (lock) {
        Iterator<Group> overlapping =
            groups.subMap(first / GROUP_PAGES, true, last / GROUP_PAGES, true).values().iterator();
        while (overlapping.hasNext()) {
          Group group = overlapping.next();
          int from = (int) Math.max(0, first - group.number * GROUP_PAGES);
          int to = (int) Math.min(GROUP_PAGES, last + 1 - group.number * GROUP_PAGES);
          Arrays.fill(group.checksums, from, to, UNKNOWN);
          if (to - from == GROUP_PAGES) {
            leastRecentFirst.remove(group);
            overlapping.remove();
          }
        }
      }
    }
  }

  /** Counts the pages from one on that are in its group and begin before an offset. */
  private static int pagesUntil(long page, long end) {
    return (int) Math.min(GROUP_PAGES - page % GROUP_PAGES, (end - 1) / PAGE_BYTES - page + 1);
  }
}
