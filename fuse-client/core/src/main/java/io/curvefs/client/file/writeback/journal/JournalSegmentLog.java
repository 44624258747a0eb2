package io.curvefs.client.file.writeback.journal;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.proto.JournalRecord;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongPredicate;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Manages the segments of a journal and appends to the newest one. Appended data is durable once it
 * is fsynced. Only the journal's thread may use it, except for {@link #find}, {@link #storedBytes}
 * and the deleted flag; after that thread exits, the thread that closes the journal takes over.
 */
final class JournalSegmentLog {
  private static final Logger log = LoggerFactory.getLogger(JournalSegmentLog.class);

  /** An active segment without live blocks is kept as long as it does not exceed this size. */
  private static final long IDLE_BYTES = 1 << 20;

  private static final long SEGMENT_BYTES_MIN = 64 << 20;

  /**
   * The maximum size of a segment. Deleting a larger file could block the journal's thread for so
   * long that the disk would appear to be hung.
   */
  private static final long SEGMENT_BYTES_MAX = 8L << 30;

  /**
   * A segment takes at most the journal's size divided by this number, because space is freed only
   * in whole segments.
   */
  private static final int SEGMENT_PART = 8;

  private final JournalSegmentStore store;
  private final UUID fileSystem;
  private final JournalSizeLimit limit;

  /** Open segments by number; the last may be {@link #active}. */
  private final NavigableMap<Long, JournalSegmentStore.Segment> segments =
      new ConcurrentSkipListMap<>();

  private final Map<Long, Long> sizes = new ConcurrentHashMap<>();

  /** The fsynced size of all segments. */
  private final AtomicLong storedBytes = new AtomicLong();

  /** The segment being appended to, or null if the next append needs a new one. */
  private JournalSegmentStore.@Nullable Segment active;

  /** The number of the newest segment, active or not. */
  private long number;

  /** The number of fsynced bytes in the active segment. */
  private long forcedBytes;

  /** The offset of the next append in the active segment. */
  private long end;

  /** The bytes just before {@link #end}, which are written together before the next fsync. */
  private final List<ByteBuffer> unwritten = new ArrayList<>();

  private boolean dead;

  /** Whether segments were deleted externally. Open segments can still be read. */
  private final AtomicBoolean deleted = new AtomicBoolean();

  JournalSegmentLog(JournalSegmentStore store, UUID fileSystem, JournalSizeLimit limit) {
    this.store = store;
    this.fileSystem = fileSystem;
    this.limit = limit;
  }

  /**
   * Returns the size limit of a segment. The limit grows with the backlog, because each segment
   * keeps a file descriptor open.
   */
  static long segmentBytes(long storedBytes, long limitBytes) {
    long grown = Math.min(SEGMENT_BYTES_MAX, storedBytes / SEGMENT_PART);
    return Math.min(Math.max(SEGMENT_BYTES_MIN, grown), limitBytes / SEGMENT_PART);
  }

  /** Opens a segment left by an earlier mount. This log owns it and will close it. */
  JournalSegmentStore.Segment open(long segmentNumber) throws IOException {
    JournalSegmentStore.Segment segment = store.open(segmentNumber);
    segments.put(segmentNumber, segment);
    return segment;
  }

  /** Records the size of a recovered segment, which is the newest so far. */
  void addRecovered(long segmentNumber, long bytes) {
    number = segmentNumber;
    sizes.put(segmentNumber, bytes);
    storedBytes.addAndGet(bytes);
  }

  /** Returns a segment for reading, or null if it has been removed. */
  JournalSegmentStore.@Nullable Segment find(long segment) {
    return segments.get(segment);
  }

  long storedBytes() {
    return storedBytes.get();
  }

  /** Returns the number of the segment being appended to. */
  long number() {
    return number;
  }

  /** Whether the log can no longer be written. */
  boolean isDead() {
    return dead || isDeleted();
  }

  /** Marks the segments as externally deleted. Returns true on the first call only. */
  boolean markDeleted() {
    return !deleted.getAndSet(true);
  }

  boolean isDeleted() {
    return deleted.get();
  }

  /** Whether this many bytes fit in the active segment. */
  boolean hasRoom(long bytes) {
    return active != null && end + bytes <= segmentBytes(storedBytes(), limit.bytes());
  }

  /**
   * Appends a record, which is not durable until {@link #force}. The content must not change until
   * then.
   *
   * @param contentChecksum {@link JournalFormat#checksum} of the content
   * @return the offset of the content in the segment
   */
  long append(long sequence, JournalRecord record, List<ByteBuffer> content, int contentChecksum) {
    int contentBytes = content.stream().mapToInt(ByteBuffer::remaining).sum();
    ByteBuffer frame =
        new JournalFormat(fileSystem, number)
            .frame(end, sequence, forcedBytes, record, contentBytes, contentChecksum);
    long contentAt = end + frame.remaining();
    unwritten.add(frame);
    content.forEach(part -> unwritten.add(part.duplicate()));
    end = contentAt + contentBytes;
    return contentAt;
  }

  private void write() throws IOException {
    List<ByteBuffer> all = List.copyOf(unwritten);
    unwritten.clear();
    if (!all.isEmpty()) {
      requireActive().append(all);
    }
  }

  private JournalSegmentStore.Segment requireActive() throws IOException {
    JournalSegmentStore.Segment segment = active;
    if (segment == null) {
      throw new IOException("write-back journal " + store.name() + " cannot be written");
    }
    return segment;
  }

  /**
   * Fsyncs the appended data.
   *
   * @return the offset at which the newly durable data starts
   */
  @CanIgnoreReturnValue
  long force() throws IOException {
    write();
    requireActive().force();
    long from = forcedBytes;
    markForced();
    return from;
  }

  /**
   * Appends an optional record without fsync. It is either fsynced with the next batch or
   * truncated.
   */
  void appendUnforced(JournalRecord record) {
    try {
      append(0, record, List.of(), JournalFormat.checksum(List.of()));
      write();
    } catch (IOException e) {
      log.debug("write-back journal {}: {}", store.name(), e.getMessage());
      repair();
    }
  }

  private void markForced() {
    storedBytes.addAndGet(end - forcedBytes);
    forcedBytes = end;
    sizes.put(number, forcedBytes);
  }

  /**
   * Fsyncs the active segment and starts a new one. The new header is fsynced before any frame, so
   * a torn header means that the segment never held records.
   */
  void rotate() throws IOException {
    if (isDead()) {
      throw new IOException("write-back journal " + store.name() + " is out of service");
    }
    if (active != null && end > forcedBytes) {
      force();
    }
    JournalSegmentStore.Segment full = active;
    active = null;
    if (full != null) {
      full.seal();
    }
    long next = number + 1;
    JournalSegmentStore.Segment segment = store.create(next);
    number = next;
    forcedBytes = 0;
    end = 0;
    segments.put(next, segment);
    sizes.put(next, 0L);
    active = segment;
    segment.append(List.of(new JournalFormat(fileSystem, next).header()));
    segment.force();
    end = JournalFormat.HEADER_BYTES;
    markForced();
  }

  /**
   * Truncates data that was not fsynced, so that only the last segment can ever end in a torn
   * frame.
   *
   * @return false if that fails, in which case the log can no longer be written
   */
  @CanIgnoreReturnValue
  boolean repair() {
    if (isDead()) {
      return false;
    }
    JournalSegmentStore.Segment broken = active;
    active = null;
    end = forcedBytes;
    try {
      if (broken != null) {
        if (forcedBytes < JournalFormat.HEADER_BYTES) {
          drop(number);
        } else {
          broken.truncate(forcedBytes);
          broken.seal();
        }
      } else if (store.list().contains(number + 1)) {
        store.delete(number + 1);
      }
      return true;
    } catch (IOException e) {
      dead = true;
      log.error(
          "write-back journal {} is out of service until the next mount: {}",
          store.name(),
          e.getMessage());
      return false;
    }
  }

  /**
   * Removes segments that are no longer needed, oldest first.
   *
   * @param needed whether a segment still contains needed data
   */
  void dropFinished(LongPredicate needed) {
    try {
      while (!segments.isEmpty()) {
        long oldest = segments.firstKey();
        boolean idle = active != null && oldest == number && forcedBytes <= IDLE_BYTES;
        if (idle || needed.test(oldest)) {
          return;
        }
        drop(oldest);
      }
    } catch (IOException e) {
      log.warn("write-back journal {}: {}", store.name(), e.getMessage());
    }
  }

  /** Ends appending, so that the last segment can be removed like the others. */
  void stopAppending() {
    active = null;
  }

  /**
   * Removes a segment: deletes the file, unregisters the segment, and closes it last because a
   * reader may still be using it.
   */
  void drop(long which) throws IOException {
    JournalSegmentStore.Segment segment = segments.get(which);
    try {
      store.delete(which);
    } catch (IOException e) {
      // Ignore the error if the journal was deleted externally. Closing the segment then frees its
      // space.
      if (!isDeleted()) {
        throw e;
      }
    }
    segments.remove(which);
    if (which == number) {
      active = null;
    }
    Long bytes = sizes.remove(which);
    storedBytes.addAndGet(bytes == null ? 0 : -bytes);
    if (segment != null) {
      segment.close();
    }
  }

  void close() {
    for (JournalSegmentStore.Segment segment : segments.values()) {
      try {
        segment.close();
      } catch (IOException e) {
        log.warn("write-back journal {}: {}", store.name(), e.getMessage());
      }
    }
  }
}
