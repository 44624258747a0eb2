package io.curvefs.client.vfs;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import io.curvefs.id.InodeId;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/**
 * The pages that the mount has listed most recently, in any directory. They lead from an offset to
 * its place without a scan, even if its entry has been removed, and they survive the worker.
 * Thread-safe.
 */
final class DirectoryOffsetIndex {
  /** About a million entries, or 20,000 small directories. The state holds as much again. */
  static final int BYTES_MAX = 8 << 20;

  private static final int PAGE_OVERHEAD_BYTES = 300;

  private final MountState state;
  private final int bytesMax;
  private final AtomicLong lastSerial = new AtomicLong();

  /** Oldest first. */
  @GuardedBy("this")
  private final Map<ListedPage, StateRecord> pages = new LinkedHashMap<>();

  @GuardedBy("this")
  private int bytes;

  DirectoryOffsetIndex(MountState state, int bytesMax) {
    this.state = state;
    this.bytesMax = bytesMax;
    Map<Long, Map.Entry<ListedPage, StateRecord>> bySerial = new TreeMap<>();
    for (StateRecord record : state.inherited(RecordKind.RECENT_PAGE)) {
      ByteBuffer in = ByteBuffer.wrap(record.bytes()).order(ByteOrder.LITTLE_ENDIAN);
      bySerial.put(in.getLong(), Map.entry(ListedPage.decode(in), record));
    }
    bySerial.forEach(
        (serial, page) -> {
          lastSerial.set(serial);
          put(page.getKey(), page.getValue());
        });
  }

  void add(ListedPage page) {
    put(page, state.addBytes(RecordKind.RECENT_PAGE, page.encode(lastSerial.incrementAndGet())));
  }

  private synchronized void put(ListedPage page, StateRecord record) {
    remove(page);
    pages.put(page, record);
    bytes += page.encodedBytes() + PAGE_OVERHEAD_BYTES;
    while (bytes > bytesMax) {
      remove(pages.keySet().iterator().next());
    }
  }

  @GuardedBy("this")
  private void remove(ListedPage page) {
    StateRecord record = pages.remove(page);
    if (record != null) {
      record.remove();
      bytes -= page.encodedBytes() + PAGE_OVERHEAD_BYTES;
    }
  }

  /** Returns the newest page with an offset, or null. An older one may lack listed entries. */
  @Nullable ListedPage find(InodeId directory, long offset) {
    return ListedPage.lastWith(offset, pagesOf(directory));
  }

  /**
   * Restores an offset that telldir(3) has truncated in a 32-bit program. Returns nothing unless
   * exactly one offset matches.
   */
  OptionalLong widen(InodeId directory, long truncated) {
    long[] matches =
        pagesOf(directory).stream()
            .flatMapToLong(ListedPage::hashOffsets)
            .filter(offset -> (int) offset == truncated)
            .distinct()
            .toArray();
    return matches.length == 1 ? OptionalLong.of(matches[0]) : OptionalLong.empty();
  }

  private synchronized List<ListedPage> pagesOf(InodeId directory) {
    return pages.keySet().stream().filter(page -> page.directory.equals(directory)).toList();
  }
}
