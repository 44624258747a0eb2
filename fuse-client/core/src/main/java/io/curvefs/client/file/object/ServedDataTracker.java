package io.curvefs.client.file.object;

import io.curvefs.client.file.ServedData;
import io.curvefs.client.meta.Attributes;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileSpan;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.ReadReply;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.FileSpans;
import io.curvefs.slice.VisibleExtents;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Passes the events of an open file in a bucket to its {@link ServedExtents}. Thread-safe. */
final class ServedDataTracker implements ServedData {
  private static final Logger log = LoggerFactory.getLogger(ServedDataTracker.class);

  private static final int CHUNKS_PER_REQUEST = 64;

  private final ObjectIoContext store;
  private final InodeId inode;
  private final FileExtentCache chunks;
  private final UncommittedFileWrites written;
  private final ObjectFileWriter writer;
  private final ServedExtents served;
  private final AtomicInteger mergeRequests = new AtomicInteger();
  private final AtomicBoolean mustDropPages = new AtomicBoolean();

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

  /** If a change has overtaken the open, no extents describe the pages, so they are dropped. */
  @Override
  public void start(long pagesVersion) {
    if (!written.tryTrackServed()) {
      return;
    }
    Attributes known = store.namespace().lastCached(inode);
    boolean hasPages = pagesVersion != NO_PAGES;
    boolean keepsPages = hasPages && known != null && known.dataVersion() <= pagesVersion;
    mustDropPages.set(hasPages && !keepsPages);
    if (keepsPages) {
      served.onServedUnseen();
    }
    recordOpenedVersion(known, keepsPages);
  }

  @Override
  public boolean mustDropPages() {
    return mustDropPages.get();
  }

  @Override
  public void onUnknownPagesDropped() {
    mustDropPages.set(false);
  }

  @Override
  public void inherit(long pagesVersion) {
    if (written.tryTrackServed()) {
      served.onServedUnseen();
      // Its extents may be newer than the pages.
      recordOpenedVersion(store.namespace().lastCached(inode), false);
    }
    served.onInherited(pagesVersion);
  }

  private void recordOpenedVersion(@Nullable Attributes known, boolean hasPages) {
    if (known == null) {
      return;
    }
    long version = known.dataVersion();
    served.onOpenedAt(version);
    boolean hasAppends = written.overlay().hasUncommittedAppends();
    if (hasPages) {
      Map<Integer, List<Extent>> cached = chunks.cachedAt(version);
      long end = hasAppends ? known.length() : Long.MAX_VALUE;
      cached.forEach((index, committed) -> recordCachedChunk(index, committed, version, end));
      if (!IntStream.range(0, ChunkLayout.chunkCount(known.length()))
          .allMatch(cached::containsKey)) {
        store.flushes().execute(() -> recordOtherChunks(version, known.length()));
      }
    }
    if (!hasAppends) {
      onEndsAt(known.lengthWithPending(), version);
    }
  }

  /** Records the extents up to an offset, with this mount's journaled blocks, without a request. */
  private void recordCachedChunk(int index, List<Extent> committed, long version, long end) {
    List<Extent> all = new ArrayList<>(committed);
    all.addAll(written.overlay().pendingExtents(index, /* withAppends= */ false).extents());
    long bytes = Math.min(ChunkLayout.CHUNK_BYTES, end - (long) index * ChunkLayout.CHUNK_BYTES);
    if (bytes > 0 && chunks.version() == version) {
      served.onServed(index, VisibleExtents.of(all).withHoles(0, (int) bytes), version);
    }
  }

  /** Fetches the bases of the pages that the kernel may have had before the open. */
  private void recordOtherChunks(long openedAt, long length) {
    int end = ChunkLayout.chunkCount(length);
    try {
      for (int first = 0; first < end && served.isTracked(); first += CHUNKS_PER_REQUEST) {
        if (!tryRecordChunks(openedAt, first, Math.min(end, first + CHUNKS_PER_REQUEST), length)) {
          return;
        }
      }
    } catch (ErrorCodeException e) {
      log.debug("inode {}: cannot get the bases of its cached pages: {}", inode, e.getMessage());
    }
  }

  private boolean tryRecordChunks(long openedAt, int first, int end, long length)
      throws ErrorCodeException {
    Map<Integer, List<Extent>> extents = new TreeMap<>();
    for (int index = first; index < end; index++) { // first, because a commit moves them
      extents.put(index, new ArrayList<>(written.overlay().pendingExtents(index, false).extents()));
    }
    ReadReply reply = store.meta().reads().chunks(inode, first, end - first);
    for (IndexedChunk chunk : reply.getChunksList()) {
      extents
          .computeIfAbsent(chunk.getIndex(), index -> new ArrayList<>())
          .addAll(0, chunk.getChunk().getExtentsList());
    }
    long version = reply.getInodes(0).getDataVersion();
    List<RangeMap.Part<WriteOrigin>> bases = new ArrayList<>();
    extents.forEach(
        (index, all) -> {
          long bytes =
              Math.min(ChunkLayout.CHUNK_BYTES, length - (long) index * ChunkLayout.CHUNK_BYTES);
          for (Extent extent : VisibleExtents.of(all).withHoles(0, (int) bytes)) {
            FileSpan span = FileSpans.of(index, extent);
            WriteOrigin base = WriteOrigin.of(index, extent, version);
            bases.add(new RangeMap.Part<>(span.getBegin(), span.getEnd(), base));
          }
        });
    return served.tryAddCached(bases, openedAt, version);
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
  public void onOtherWriter() {
    served.onOtherWriter();
  }

  @Override
  public boolean hasTooManyBases() {
    return served.hasTooManyBases();
  }

  @Override
  public void onPagesDropped(long version) {
    served.onPagesDropped(version);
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
    written.overlay().checksums().remove(span.getBegin(), span.getEnd());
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
