package io.curvefs.client.pagecache;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.file.IoAction;
import io.curvefs.proto.FileSpan;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.slice.FileSpans;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The buffered write of one file that has not been answered yet. The kernel sends them one at a
 * time. Thread-safe.
 *
 * <p>A page that has {@linkplain RecentPageReads overtaken} the write lacks its data, and a program
 * can change that page through a mapping. Invariant: <b>the write-back of a page does not undo the
 * running write</b>. It is stored either before the write, or with the write's bytes in place of
 * its own. A store to those bytes is concurrent with the write, and so may count as the earlier
 * one.
 */
final class RunningWrite {
  private final Scheduler scheduler;

  /** The ranges of the write-back requests that are being stored. */
  @GuardedBy("this")
  private final List<FileSpan> writeBacks = new ArrayList<>(0);

  /** Null while no write is running. */
  @GuardedBy("this")
  private @Nullable ByteBuffer data;

  @GuardedBy("this")
  private long offset;

  RunningWrite(Scheduler scheduler) {
    this.scheduler = scheduler;
  }

  /** Returns once the write may be stored. Its data must stay unchanged until {@link #end}. */
  synchronized void begin(long at, ByteBuffer src) throws InterruptedIOException {
    offset = at;
    data = src.slice();
    FileSpan written = FileSpans.of(at, at + src.remaining());
    try {
      while (isWritingBack(written)) {
        scheduler.waitOn(this, Long.MAX_VALUE);
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted while mapped pages were being stored");
    }
  }

  @GuardedBy("this")
  private boolean isWritingBack(FileSpan span) {
    return !writeBacks.isEmpty()
        && writeBacks.stream().anyMatch(pages -> FileSpans.overlap(pages, span));
  }

  synchronized void end() {
    data = null;
  }

  /** Puts the running write's bytes into these pages, and stores them. */
  void writeBack(long at, ByteBuffer pages, IoAction store) throws IOException {
    FileSpan span = FileSpans.of(at, at + pages.remaining());
    synchronized (this) {
      writeBacks.add(span);
      long from = Math.max(at, offset);
      long to = data == null ? from : Math.min(span.getEnd(), offset + data.remaining());
      if (data != null && from < to) {
        pages.put(
            pages.position() + (int) (from - at), data, (int) (from - offset), (int) (to - from));
      }
    }
    try {
      store.run();
    } finally {
      synchronized (this) {
        writeBacks.remove(span);
        scheduler.signalAll(this);
      }
    }
  }
}
