package io.curvefs.client.pagecache;

import static io.curvefs.client.pagecache.PageSummary.PAGE_BYTES;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.file.DirtyRanges;
import io.curvefs.client.file.DirtyRanges.DirtyRange;
import io.curvefs.id.InodeId;
import java.nio.ByteBuffer;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps a {@link PageSummary} of each page that the kernel has of a file that may be mapped. When
 * the kernel writes a page back, the summary shows which bytes a program has changed. It serves the
 * files whose commits merge nothing: those on volumes. Thread-safe.
 *
 * <p>Invariant: <b>a page's summary describes the kernel's copy, apart from writes through
 * mappings.</b> Every other change of that copy, such as a write(2), removes the summary. A page
 * without a summary counts as changed entirely, so the least recently used summaries can be
 * evicted.
 */
public final class ServedPages {
  private static final Logger log = LoggerFactory.getLogger(ServedPages.class);

  /** The data version of a file that an earlier worker has opened. */
  public static final long UNKNOWN_VERSION = -1;

  private static final int GROUP_PAGES = 64;

  /** The heap that a group takes without its summaries. */
  private static final int GROUP_BYTES = 160 + 4 * GROUP_PAGES;

  private final long bytesMax;

  /** Guards the summaries of all files. It is not held while pages are examined. */
  private final Object lock = new Object();

  @GuardedBy("lock")
  private final Set<Group> leastRecentFirst = new LinkedHashSet<>();

  @GuardedBy("lock")
  private long bytes;

  /** The summaries of consecutive pages. */
  private static final class Group {
    final Map<Long, Group> owner;
    final long number;
    final long[] @Nullable [] summaries = new long[GROUP_PAGES][];
    int bytes = GROUP_BYTES;

    Group(Map<Long, Group> owner, long number) {
      this.owner = owner;
      this.number = number;
    }
  }

  ServedPages(long bytesMax) {
    this.bytesMax = bytesMax;
  }

  @GuardedBy("lock")
  private void set(Group group, long page, long @Nullable [] summary) {
    int index = (int) (page % GROUP_PAGES);
    int growth = bytesOf(summary) - bytesOf(group.summaries[index]);
    group.summaries[index] = summary;
    group.bytes += growth;
    bytes += growth;
  }

  private static int bytesOf(long @Nullable [] summary) {
    return summary == null || summary.length == 0 ? 0 : 16 + Long.BYTES * summary.length;
  }

  @GuardedBy("lock")
  private void evict(Group group) {
    group.owner.remove(group.number);
    leastRecentFirst.remove(group);
    bytes -= group.bytes;
  }

  private static int pageCount(int bytes) {
    return (bytes + PAGE_BYTES - 1) / PAGE_BYTES;
  }

  private static ByteBuffer page(ByteBuffer pages, int index) {
    int from = pages.position() + index * PAGE_BYTES;
    return pages.slice(from, Math.min(PAGE_BYTES, pages.limit() - from));
  }

  /** The pages of one file. Offsets of pages must be aligned; buffers keep their positions. */
  public final class ServedFile {
    private final InodeId inode;
    private final AtomicBoolean hasWarned = new AtomicBoolean();

    @GuardedBy("lock")
    private final NavigableMap<Long, Group> groups = new TreeMap<>();

    /** Whether any page has been recorded. Until then, writes need not take the mount-wide lock. */
    private volatile boolean hasRecorded;

    private volatile boolean isWritten;
    private volatile boolean isShared;

    /** Whether a change by another mount is certain. It implies {@link #isShared}. */
    private volatile boolean isChangedElsewhere;

    @GuardedBy("this")
    private long version;

    /**
     * Starts to track a file, of which the kernel has no pages older than the given data version.
     */
    ServedFile(InodeId inode, long version) {
      this.inode = inode;
      this.version = version;
    }

    /** Records pages that the kernel is about to get, or has written back. */
    public void record(long offset, ByteBuffer pages) {
      record(offset, pages, pages.remaining());
    }

    /** Records a reply that the kernel pads with zeros to the length of its request. */
    public void record(long offset, ByteBuffer pages, int paddedBytes) {
      long[][] summaries = new long[pageCount(paddedBytes)][];
      int filled = pageCount(pages.remaining());
      for (int i = 0; i < summaries.length; i++) {
        summaries[i] = i < filled ? PageSummary.of(page(pages, i)) : PageSummary.ALL_ZEROS;
      }
      hasRecorded = true;
      synchronized (lock) {
        Group group = null;
        for (int i = 0; i < summaries.length; i++) {
          long page = offset / PAGE_BYTES + i;
          if (group == null || page % GROUP_PAGES == 0) {
            group = groups.computeIfAbsent(page / GROUP_PAGES, n -> new Group(groups, n));
            bytes += leastRecentFirst.remove(group) ? 0 : GROUP_BYTES;
            leastRecentFirst.add(group);
          }
          set(group, page, summaries[i]);
        }
        while (bytes > bytesMax) {
          evict(leastRecentFirst.iterator().next());
        }
      }
    }

    void forget(long begin, long end) {
      if (!hasRecorded || begin >= end) {
        return;
      }
      long first = begin / PAGE_BYTES;
      long last = (end - 1) / PAGE_BYTES;
      synchronized (lock) {
        for (Group group :
            List.copyOf(groups.subMap(first / GROUP_PAGES, last / GROUP_PAGES + 1).values())) {
          long from = Math.max(first, group.number * GROUP_PAGES);
          long to = Math.min(last + 1, (group.number + 1) * GROUP_PAGES);
          for (long page = from; page < to; page++) {
            set(group, page, null);
          }
          if (to - from == GROUP_PAGES) {
            evict(group);
          }
        }
      }
    }

    /** Compares pages that the kernel is writing back with their summaries. */
    public DirtyRanges changes(long offset, ByteBuffer pages) {
      isWritten = true;
      warnIfConflicting();
      long[] @Nullable [] summaries = new long[pageCount(pages.remaining())][];
      synchronized (lock) {
        for (int i = 0; i < summaries.length; i++) {
          long page = offset / PAGE_BYTES + i;
          Group group = groups.get(page / GROUP_PAGES);
          summaries[i] = group == null ? null : group.summaries[(int) (page % GROUP_PAGES)];
        }
      }
      DirtyRanges ranges = new DirtyRanges();
      int end = -PageSummary.GAP_BYTES_MIN;
      for (int i = 0; i < summaries.length; i++) {
        ByteBuffer page = page(pages, i);
        long[] summary = summaries[i];
        for (DirtyRange change :
            summary == null
                ? List.of(new DirtyRange(0, page.limit()))
                : PageSummary.changes(summary, page)) {
          int from = i * PAGE_BYTES + change.from();
          ranges.add(from - end < PageSummary.GAP_BYTES_MIN ? end : from, from + change.length());
          end = from + change.length();
        }
      }
      return ranges;
    }

    public synchronized long version() {
      return version;
    }

    public synchronized void setVersionIfUnknown(long dataVersion) {
      if (version == UNKNOWN_VERSION) {
        version = dataVersion;
      }
    }

    synchronized void changedLocally(long previous, long dataVersion) {
      if (version == UNKNOWN_VERSION || version == previous) {
        version = dataVersion;
      } else if (version < dataVersion) {
        markShared();
      }
    }

    boolean isWritten() {
      return isWritten;
    }

    public boolean isShared() {
      return isShared;
    }

    void markShared() {
      isShared = true;
      isChangedElsewhere = true;
      warnIfConflicting();
    }

    private void warnIfConflicting() {
      if (isChangedElsewhere && isWritten && !hasWarned.getAndSet(true)) {
        log.warn(
            "inode {} is written through a mapping here, and another host has changed it; writes of"
                + " two hosts to one page can be lost, except as 'Mapped files' in"
                + " docs/semantics.md describes: give each host whole pages, or use pwrite",
            inode);
      }
    }
  }
}
