package io.curvefs.client.file.object;

import io.curvefs.client.file.ServedData;
import io.curvefs.client.meta.Attributes;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileSpan;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.FileSpans;
import io.curvefs.slice.VisibleExtents;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.atomic.AtomicInteger;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Passes the events of an open file in a bucket to its {@link ServedExtents}. Thread-safe. */
final class ServedDataTracker implements ServedData {
  private static final Logger log = LoggerFactory.getLogger(ServedDataTracker.class);

  private final ObjectIoContext store;
  private final InodeId inode;
  private final FileExtentCache chunks;
  private final UncommittedFileWrites written;
  private final ObjectFileWriter writer;
  private final ServedExtents served;
  private final AtomicInteger mergeRequests = new AtomicInteger();

  ServedDataTracker(
      ObjectIoContext store,
      InodeId inode,
      FileExtentCache chunks,
      UncommittedFileWrites written,
      ObjectFileWriter writer) {
    this.store = store;
    this.inode = inode;
    this.chunks = chunks;
    this.written = written;
    this.writer = writer;
    this.served = written.overlay().served();
  }

  @Override
  public void start(boolean hasPages) {
    if (!written.tryTrackServed()) {
      return;
    }
    if (hasPages) {
      served.onServedUnseen();
    }
    Attributes known = store.namespace().lastCached(inode);
    if (known == null) {
      return;
    }
    long version = known.dataVersion();
    served.onOpenedAt(version);
    boolean hasAppends = written.overlay().hasUncommittedAppends();
    if (hasPages) {
      recordCachedChunks(version, hasAppends ? known.length() : Long.MAX_VALUE);
    }
    if (!hasAppends) {
      onEndsAt(known.lengthWithPending(), version);
    }
  }

  /** Records the extents up to an offset, with this mount's journaled blocks, without a request. */
  private void recordCachedChunks(long version, long end) {
    chunks
        .cachedAt(version)
        .forEach(
            (index, committed) -> {
              List<Extent> all = new ArrayList<>(committed);
              all.addAll(
                  written.overlay().pendingExtents(index, /* withAppends= */ false).extents());
              long bytes =
                  Math.min(ChunkLayout.CHUNK_BYTES, end - (long) index * ChunkLayout.CHUNK_BYTES);
              if (bytes > 0 && chunks.version() == version) {
                served.onServed(index, VisibleExtents.of(all).withHoles(0, (int) bytes), version);
              }
            });
  }

  @Override
  public void stop() {
    written.stopTrackingServed();
  }

  @Override
  public boolean isTracked() {
    return served.isTracked();
  }

  @Override
  public void onChangedElsewhere(FileSpan span, long version, boolean isCertain) {
    served.onChangedElsewhere(span, version, isCertain);
  }

  @Override
  public void onSyncedElsewhere() {
    served.onSyncedElsewhere();
  }

  @Override
  public void onSyncMissed(OptionalLong earliest) {
    served.onSyncMissed(earliest);
  }

  /** The kernel answers a read beyond the end itself, and programs take the result for zeros. */
  @Override
  public void onEndsAt(long length, long version) {
    long end = Math.max(length, written.overlay().endOfAppendsAfter(version));
    served.onServed(FileSpans.of(end, Long.MAX_VALUE), WriteOrigin.zeros(version), version);
  }

  @Override
  public void onReplaced(FileSpan span, long version) {
    served.onServed(span, WriteOrigin.UNKNOWN, version);
  }

  @Override
  public boolean isOvertaken(long begin, long end) {
    return served.isOvertaken(begin, end);
  }

  /** The merge needs the overwritten objects, which the collector deletes soon. */
  @Override
  public void mergeSoon() {
    if (written.overlay().hasPending()
        && isOvertaken(0, Long.MAX_VALUE)
        && mergeRequests.getAndIncrement() == 0) {
      store.flushes().execute(this::mergeWhileRequested);
    }
  }

  private void mergeWhileRequested() {
    for (int requests = mergeRequests.get(); requests > 0; ) {
      merge();
      requests = mergeRequests.addAndGet(-requests);
    }
  }

  /**
   * Commits the writes if they may hide another host's in a range.
   *
   * @throws IOException if they still do, because the read would return replaced bytes
   */
  void mergeBeforeRead(long begin, long end) throws IOException {
    try {
      if (isOvertaken(begin, end)) {
        writer.drain();
      }
    } catch (IOException e) {
      if (isOvertaken(begin, end)) {
        throw e;
      }
    }
  }

  /** Commits the writes. A failure is left to the writer's next flush. */
  private void merge() {
    try {
      writer.drain();
    } catch (IOException e) {
      log.warn("inode {}: cannot merge writes with another host's: {}", inode, e.getMessage());
    }
  }
}
