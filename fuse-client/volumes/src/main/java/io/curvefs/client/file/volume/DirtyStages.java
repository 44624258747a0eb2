package io.curvefs.client.file.volume;

import io.curvefs.cache.readahead.FileRange;
import io.curvefs.client.file.DirtyMemoryLimiter;
import io.curvefs.proto.FileSpan;
import io.curvefs.slice.FileSpans;
import java.util.List;

/**
 * The dirty pages of one file on volumes, in three stages: buffered, being written out, and written
 * to their blocks. Not thread-safe.
 */
final class DirtyStages {
  private final DirtyMemoryLimiter memory;
  private DirtyPages buffered = new DirtyPages();

  /** The pages of the write-out in flight. The bytes that they change stay the same. */
  private DirtyPages sending = new DirtyPages();

  private DirtyPages sent = new DirtyPages();

  DirtyStages(DirtyMemoryLimiter memory) {
    this.memory = memory;
  }

  DirtyPages buffered() {
    return buffered;
  }

  /** Returns the data that is written to its blocks, but not committed. */
  DirtyPages sent() {
    return sent;
  }

  boolean hasBuffered() {
    return !buffered.isEmpty();
  }

  private List<DirtyPages> oldestFirst() {
    return List.of(sent, sending, buffered);
  }

  /** Copies the data within a range, oldest first. */
  void copy(long offset, int length, List<DirtyPages.CopiedRange> into) {
    oldestFirst().forEach(pages -> pages.copy(offset, length, into));
  }

  /** Whether a block has data that is not written out yet. */
  boolean hasUnsent(long block) {
    return buffered.touches(block) || sending.touches(block);
  }

  List<FileSpan> rangesBefore(long end) {
    FileSpans spans = new FileSpans();
    for (DirtyPages pages : oldestFirst()) {
      for (FileRange range : pages.rangesBefore(end)) {
        spans.add(FileSpans.of(range.offset(), Math.min(range.end(), end)));
      }
    }
    return spans.toList();
  }

  /** Returns the end of the data below an offset, or 0 if there is none. */
  long endBefore(long offset) {
    return Math.max(
        sent.endBefore(offset), Math.max(sending.endBefore(offset), buffered.endBefore(offset)));
  }

  /**
   * Takes the buffered data below an offset.
   *
   * @param all see {@link VolumeWriter#writeOut}
   */
  DirtyPages beginWriteOut(long end, boolean all) {
    sending = buffered;
    buffered = new DirtyPages();
    if (end < Long.MAX_VALUE) {
      sending.moveTailTo(buffered, end);
    }
    if (!all) {
      DirtyPages tail = sending.takeShortTail(PageFlusher.PAGES_PER_WRITE);
      memory.release(tail.mergeNewer(buffered));
      buffered = tail;
    }
    return sending;
  }

  void endWriteOut() {
    memory.release(sent.mergeNewer(sending));
    sending = new DirtyPages();
  }

  /** Makes the written-out data buffered again. */
  void redirty() {
    memory.release(sent.mergeNewer(buffered));
    buffered = sent;
    sent = new DirtyPages();
  }

  void releaseSent() {
    memory.release(sent.memory());
    sent = new DirtyPages();
  }

  void releaseBuffered() {
    memory.release(buffered.memory());
    buffered = new DirtyPages();
  }
}
