package io.curvefs.client.file.volume;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cache.page.BufferPage;
import io.curvefs.cache.page.PagedBytesRange;
import io.curvefs.cache.readahead.FileRange;
import io.curvefs.cache.readahead.ReadAheadPlanner;
import io.curvefs.cache.readahead.ReadAheadPlanner.ReadAheadLimits;
import io.curvefs.cache.readahead.ReadPattern;
import io.curvefs.client.file.AppendPart;
import io.curvefs.client.file.DurabilityListener;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.file.FileWriters;
import io.curvefs.client.file.ReadPatternTracker;
import io.curvefs.client.file.ServedData;
import io.curvefs.client.file.WriteKind;
import io.curvefs.client.file.volume.BlockMapCache.FileVersion;
import io.curvefs.client.file.volume.VolumeReadAheadCache.ReadSource;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.OpenedInode;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.SetAttributes;
import io.curvefs.runtime.metrics.ServiceTier;
import io.curvefs.runtime.metrics.TierTrace;
import io.curvefs.slice.FileSpans;
import io.curvefs.space.VolumeLayout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * The data of one file on volumes. Handles reads, length changes, and writes, for which it sets
 * aside blocks and pages. Uncommitted data is held in {@link UncommittedVolumeWrites}. Thread-safe.
 */
final class VolumeFile implements FileIo {
  private static final int BLOCK = VolumeLayout.BLOCK_BYTES;

  /**
   * The kernel's maximum write size. Such a write acquires all its pages at once or is not accepted
   * at all.
   */
  private static final int WRITE_BYTES_MAX = 1 << 20;

  /**
   * The appends to a shared file are committed once they have this size. Each conflict writes them
   * all again, so a large commit would always lose against a mount that commits often.
   */
  private static final int SHARED_APPEND_BYTES = 1 << 20;

  private final VolumeIoContext store;
  private final InodeId inode;
  private final BlockMapCache committed;
  private final VolumeReader reader;
  private final @Nullable CachedVolumeReader cached;
  private final ServedBytes served;
  private final VolumeWriter writer;
  final UncommittedVolumeWrites writes;

  /** Null unless this mount has appended to the file. */
  private volatile @Nullable AppendPart lastAppend;

  VolumeFile(VolumeIoContext store, @Nullable VolumeCache cache, InodeId inode) {
    this.store = store;
    this.inode = inode;
    this.committed =
        new BlockMapCache(
            store.meta(), inode, store.freshness(), store.scheduler(), store.nanoTime());
    this.reader = new VolumeReader(store.devices(), store.freshness(), committed);
    this.cached =
        cache == null ? null : new CachedVolumeReader(cache, store.meta(), inode, committed);
    this.served = store.servedFiles().open(inode);
    this.writer = new VolumeWriter(store, inode, committed, reader, served);
    this.writes = writer.writes();
  }

  @Override
  public InodeId inode() {
    return inode;
  }

  @Override
  public void opened(OpenedInode opened) {
    committed.opened(opened.attributes(), opened.chunks(), opened.requestedAt());
  }

  @Override
  public void setDurabilityListener(DurabilityListener listener) {
    writes.setDurabilityListener(listener);
  }

  @Override
  public void setWriters(FileWriters writers) {
    writes.overtaking.setWriters(writers);
  }

  @Override
  public ReadPatternTracker stream(long readAheadBytesMax) {
    return new ReadPatternTracker(readAheadBytesMax);
  }

  @Override
  public int read(ReadPatternTracker stream, long offset, ByteBuffer dst, Attributes attributes)
      throws IOException {
    if (served.hasUnknownConflict()) {
      writer.dropIfOvertaken(); // or its pages would hide the other mount's bytes
    }
    boolean hasCommitted = commitAppends(offset + dst.remaining());
    return readAsOf(
        stream, offset, dst, hasCommitted ? withUncommitted(this::lastKnown) : attributes);
  }

  @Override
  public int readPages(
      ReadPatternTracker stream, long offset, ByteBuffer dst, Attributes attributes)
      throws IOException {
    ServedBytes.PageRead read = served.beginRead(offset, dst.remaining());
    int start = dst.position();
    int count = 0;
    try {
      count = read(stream, offset, dst, attributes);
      return count;
    } finally {
      if (read != null) {
        served.endRead(read, dst.slice(start, count), attributes.dataVersion());
      }
    }
  }

  @Override
  public ServedData served() {
    return served;
  }

  private Attributes lastKnown() throws ErrorCodeException {
    Attributes seen = store.meta().lastSeen(inode);
    return seen != null ? seen : store.meta().attributes(inode);
  }

  private int readAsOf(
      ReadPatternTracker stream, long offset, ByteBuffer dst, Attributes attributes)
      throws IOException {
    committed.invalidateIfOlderThan(attributes.dataVersion());
    int length = (int) Math.min(dst.remaining(), Math.max(0, attributes.length() - offset));
    if (length == 0) {
      return 0;
    }
    if (cached != null && !isDirty() && cached.tryRead(stream, offset, length, dst, attributes)) {
      return length;
    }
    TierTrace.current().served(ServiceTier.STORE, length);
    ReadAheadLimits limits =
        new ReadAheadLimits(stream.readAheadBytesMax(), stream.readAheadBytesMax(), 0, 0);
    ReadAheadPlanner.ReadAheadAdvice advice =
        stream.onRead(offset, length, attributes.length(), limits);
    List<DirtyPages.CopiedRange> overlay = new ArrayList<>();
    long stamp = writes.overlay(offset, length, overlay);
    int done = 0;
    if (stamp >= 0) {
      ReadSource clean = new ReadSource(reader, stamp);
      List<FileRange> ahead = new ArrayList<>(advice.ahead());
      // a device has little latency, so the window simply grows to its limit
      if (advice.pattern() == ReadPattern.LONG_RUN) {
        ahead.addAll(stream.stalled(attributes.length(), limits, limits.windowBytes()));
      }
      for (FileRange range : ahead) {
        store.readAhead().fetch(clean, range, attributes.length());
      }
      done = store.readAhead().read(clean, attributes.dataVersion(), offset, dst, length);
    }
    if (done < length) {
      reader.read(offset + done, dst, length - done, overlay);
    }
    return length;
  }

  @Override
  public @Nullable PagedBytesRange borrow(
      ReadPatternTracker stream, long offset, int length, Attributes attributes)
      throws ErrorCodeException {
    return cached == null || isDirty() || served.isTracked() || served.isResumable()
        ? null
        : cached.borrow(stream, offset, length, attributes);
  }

  @Override
  public boolean isCold() {
    Attributes known = store.meta().lastSeen(inode);
    return cached != null && known != null && cached.isCold(known);
  }

  /** Must be called every second. */
  void renewReadAhead() {
    if (cached != null) {
      cached.blocks.renew();
    }
  }

  @Override
  public void write(long offset, ByteBuffer src, long failuresSeen) throws IOException {
    write(offset, src, WriteKind.PLAIN, failuresSeen);
  }

  @Override
  public void write(long offset, ByteBuffer src, WriteKind kind, long failuresSeen)
      throws IOException {
    write(offset, src, (at, data) -> served.onWritten(at, data, kind), failuresSeen);
  }

  @Override
  public void fillHole(long offset, ByteBuffer zeros, long failuresSeen) throws IOException {
    write(offset, zeros, (at, data) -> RepeatedBytes.ofHole(at, data.remaining()), failuresSeen);
  }

  private void write(long offset, ByteBuffer src, RepeatedBytes.Finder repeats, long failuresSeen)
      throws IOException {
    beforeWrite();
    long at = offset;
    while (src.hasRemaining()) {
      int length = Math.min(src.remaining(), WRITE_BYTES_MAX);
      Deque<BufferPage> spare = store.buffer().acquireFor(at, length);
      try {
        for (long end = at + length; at < end; ) {
          if (spare.isEmpty()) { // a partly filled page was flushed in the meantime
            spare.addAll(store.buffer().acquire(1));
          }
          int inPage = (int) Math.min(end - at, DirtyPages.PAGE_BYTES - at % DirtyPages.PAGE_BYTES);
          at += writePage(at, src, inPage, repeats, spare, failuresSeen);
        }
      } finally {
        store.buffer().release(spare);
      }
    }
  }

  private void beforeWrite() throws ErrorCodeException {
    if (!isDirty()) {
      writes.overtaking.beforeFirstWrite();
    }
  }

  /**
   * Buffers data within one page and returns the number of bytes accepted, which is lower if the
   * volumes are nearly full.
   */
  private int writePage(
      long at,
      ByteBuffer src,
      int wanted,
      RepeatedBytes.Finder repeats,
      Deque<BufferPage> spare,
      long failuresSeen)
      throws IOException {
    int needed = blocksToEarmark(at, wanted);
    int totalNeeded = needed + (src.remaining() - wanted + BLOCK - 1) / BLOCK;
    int blocks = needed == 0 ? 0 : earmark(needed, totalNeeded, at / BLOCK);
    boolean taken = false;
    try {
      int length = blocks < needed ? lengthFor(blocks, at, wanted) : wanted;
      while (!writes.tryPut(at, src, length, repeats, spare, blocks, failuresSeen)) {
        flush(); // gives the appends their final offsets
      }
      taken = true;
      return length;
    } finally {
      if (!taken && blocks > 0) {
        writes.earmarked.pool().unearmark(blocks);
      }
    }
  }

  @Override
  public void append(long offset, ByteBuffer src, AppendPart part, long failuresSeen)
      throws IOException {
    if (writes.appendedBytes() >= SHARED_APPEND_BYTES && store.sharedFiles().contains(inode)) {
      writer.flush(); // leaves out an open part, which this one may continue
    }
    beforeWrite();
    lastAppend = part;
    int start = src.position();
    while (src.hasRemaining()) {
      int done = src.position() - start;
      AppendPart rest =
          part.isShown() ? new AppendPart(part.mayContinue(), part.shownAt() + done) : part;
      appendWhole(offset + done, src, rest, failuresSeen);
    }
  }

  /** Buffers up to {@link #WRITE_BYTES_MAX} at once, or what fits if the volumes are full. */
  private void appendWhole(long end, ByteBuffer src, AppendPart part, long failuresSeen)
      throws IOException {
    int length = Math.min(src.remaining(), WRITE_BYTES_MAX);
    long at = writes.appendOffset(end);
    Deque<BufferPage> spare = store.buffer().acquireFor(at, length);
    int blocks = 0;
    try {
      int needed = blocksToEarmark(at, length);
      ErrorCodeException full = null;
      try {
        while (blocks < needed) {
          blocks += earmark(needed - blocks, needed - blocks, at / BLOCK);
        }
      } catch (ErrorCodeException e) {
        if (e.errorCode() != ErrorCode.ENOSPC || blocks == 0) {
          throw e;
        }
        full = e;
        length = lengthFor(blocks, at, length);
      }
      writes.append(
          end,
          src,
          length,
          full == null ? part : new AppendPart(false, part.shownAt()),
          spare,
          blocks,
          failuresSeen);
      blocks = 0;
      if (full != null) {
        throw full;
      }
    } finally {
      store.buffer().release(spare);
      if (blocks > 0) {
        writes.earmarked.pool().unearmark(blocks);
      }
    }
  }

  @Override
  public void setAppending(boolean isAppending) {
    writes.openPart.setAppending(isAppending);
  }

  @Override
  public void onWritesReturned() {
    writes.openPart.end();
  }

  @Override
  public Attributes withAllAppends(AttributeSource source) throws ErrorCodeException {
    Attributes first = withUncommitted(source);
    if (lastAppend == null || !store.sharedFiles().contains(inode)) {
      return first;
    }
    writes.awaitCommit();
    Attributes second = withUncommitted(this::lastKnown);
    return second.dataVersion() >= first.dataVersion() && second.length() > first.length()
        ? second
        : first;
  }

  @Override
  public boolean hasAppendedPastEnd(long kernelLength) throws ErrorCodeException {
    if (lastAppend == null) {
      return false;
    }
    long length = lastKnown().length();
    return isDirty()
        ? writes.appendsFrom() > length && writes.hasMisplacedAppends(length)
        : kernelLength > length;
  }

  @CanIgnoreReturnValue
  @Override
  public boolean commitAppends(long end) throws IOException {
    AppendPart last = lastAppend;
    if (last == null || end <= writes.appendsFrom()) {
      return false;
    }
    boolean needsCommit =
        !last.isShown()
            || store.sharedFiles().contains(inode)
            || writes.hasMisplacedAppends(lastKnown().length());
    if (needsCommit) {
      flush();
    }
    return needsCommit;
  }

  /**
   * Earmarks blocks. On ENOSPC, writes out dirty data and retries, so that volumes can be filled to
   * the last block.
   */
  private int earmark(int blocks, int totalNeeded, long fileBlock) throws IOException {
    long behind = addressBefore(fileBlock);
    ReservedBlockPool pool = writes.earmarked.pool();
    try {
      return pool.earmark(inode, blocks, totalNeeded, behind, fileBlock);
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOSPC || writes.earmarked.isEmpty()) {
        throw e;
      }
      writer.writeOut(true); // more blocks may have been earmarked than were needed
      return pool.earmark(inode, blocks, totalNeeded, behind, fileBlock);
    }
  }

  /** Returns the address of the preceding file block, or 0 if it is unallocated. */
  private long addressBefore(long block) throws IOException {
    if (block == 0) {
      return 0;
    }
    BlockRun pending = writes.pendingAt(block - 1);
    BlockRun before = pending.isHole() ? committed.at(block - 1) : pending;
    return before.isHole() ? 0 : before.address();
  }

  /** Returns how many bytes of a write fit with the given number of new blocks. */
  private int lengthFor(int blocks, long offset, int length) throws IOException {
    int fits = length;
    while (blocksToEarmark(offset, fits) > blocks) {
      fits = (int) ((offset + fits - 1) / BLOCK * BLOCK - offset);
    }
    return fits;
  }

  /** Counts the blocks of a range that may be unallocated and are not yet earmarked. */
  private int blocksToEarmark(long offset, int length) throws IOException {
    committed.invalidateIfOutdated();
    return writes.countUnwrittenHoleBlocks(
        committed.locate(offset / BLOCK, (offset + length - 1) / BLOCK + 1).runs());
  }

  @Override
  public void flush() throws IOException {
    writes.openPart.awaitEnd();
    writer.flush();
  }

  @Override
  public void drain() throws IOException {
    flush();
  }

  @Override
  public boolean attachToCommit(SetAttributes.Builder set) {
    return writes.deferAttributes(set);
  }

  @Override
  public Attributes setAttributes(SetAttributes.Builder set, AttributeSource action)
      throws IOException {
    boolean isOfTimes = set.hasMtime() || set.hasAtime();
    if (!set.hasLength() && !(isDirty() && (isOfTimes || writes.hasAttributes()))) {
      return action.get();
    }
    onWritesReturned(); // the kernel runs no write during this call
    writer.lockInSession();
    try {
      flush();
      if (!set.hasLength()) {
        return action.get();
      }
      Attributes after = setLength(set, action);
      served.onZeroed(FileSpans.of(set.getLength(), Long.MAX_VALUE), after);
      committed.onOwnChange(after);
      changed();
      return after;
    } finally {
      writer.unlock();
    }
  }

  /** Changes the length, conditional on the file version whose tail was zeroed. */
  private Attributes setLength(SetAttributes.Builder set, AttributeSource action)
      throws IOException {
    ConflictBackoff backoff = new ConflictBackoff(inode, store.scheduler());
    while (true) {
      boolean zeroed = false;
      WriteIntents.Permit cut = null;
      try {
        if (set.getLength() > 0) {
          set.setBasedOn(zeroPastEof(set.getLength()));
          cut = permitCut(set.getLength());
        } else { // needs no block map, which a file with lost blocks does not have
          committed.invalidate();
        }
        zeroed = true;
        return action.get();
      } catch (ErrorCodeException e) {
        if (!zeroed && e.errorCode() == ErrorCode.SESSION_EXPIRED) {
          // the block for the zeros was lost too; the next session reserves another
          backoff.onConflict();
        } else {
          backoff.onConflict(e);
        }
      } finally {
        if (cut != null) {
          cut.close();
        }
      }
    }
  }

  /**
   * Declares a truncation within a block as an overwrite, because appends will replace the rest of
   * that block in place. Returns null for any other change of the length.
   */
  private WriteIntents.@Nullable Permit permitCut(long newLength) throws IOException {
    FileVersion now = committed.version();
    if (newLength % BLOCK == 0 || newLength >= now.length()) {
      return null;
    }
    long last = newLength / BLOCK;
    BlockRun block = committed.locate(last, last + 1).runs().get(0);
    return block.isHole()
        ? null
        : store
            .intents()
            .permitOverwrite(
                store.meta().groupOf(inode),
                block.range(),
                List::of,
                inode,
                now,
                /* changesParts= */ false,
                /* changesData= */ true);
  }

  @Override
  public Optional<Attributes> punchHole(long offset, long length) throws IOException {
    onWritesReturned(); // the kernel runs no write during this call
    writer.lockInSession();
    try {
      flush();
      ConflictBackoff backoff = new ConflictBackoff(inode, store.scheduler());
      while (true) {
        committed.invalidate();
        FileVersion now = committed.version();
        long end = Math.min(offset + length, now.length());
        if (offset >= end) {
          return Optional.empty();
        }
        long first = (offset + BLOCK - 1) / BLOCK;
        long behind = end == now.length() ? (end + BLOCK - 1) / BLOCK : end / BLOCK;
        zeroEdge(offset, Math.min(end, first * BLOCK));
        zeroEdge(Math.max(offset, behind * BLOCK), end);
        flush();
        if (first >= behind) {
          return Optional.of(store.meta().attributes(inode));
        }
        // The whole last block is freed, and other mounts may be appending to it past the known
        // end.
        FileVersion base = end == now.length() ? committed.version() : null;
        if (base != null && base.length() != now.length()) {
          backoff.onConflict();
          continue;
        }
        try {
          Attributes after = store.meta().punchHole(inode, first, behind - first, base);
          served.onZeroed(FileSpans.of(first * BLOCK, behind * BLOCK), after);
          committed.onOwnChange(after);
          changed();
          return Optional.of(after);
        } catch (ErrorCodeException e) {
          backoff.onConflict(e);
        }
      }
    } finally {
      writer.unlock();
    }
  }

  /** Zeroes the part of a block in which a hole starts or ends. */
  private void zeroEdge(long from, long to) throws IOException {
    if (from < to && !committed.at(from / BLOCK).isHole()) {
      write(from, ByteBuffer.allocate((int) (to - from)));
    }
  }

  /**
   * Zeroes the stale bytes past the end of the file before it is extended.
   *
   * @return the data version in which the tail is zeroed
   */
  private long zeroPastEof(long newLength) throws IOException {
    committed.invalidate();
    FileVersion now = committed.version();
    return newLength > now.length() ? writer.zeroPastEof(now) : now.dataVersion();
  }

  @Override
  public void changed() {
    writes.changed();
  }

  @Override
  public boolean isDirty() {
    return writes.isDirty();
  }

  @Override
  public Attributes withUncommitted(AttributeSource source) throws ErrorCodeException {
    return writes.withUncommitted(source);
  }

  @Override
  public long failures() {
    return writes.failures();
  }

  /** Releases the file's resources after its last handle is closed. */
  void close() {
    store.readAhead().drop(reader);
    if (cached != null) {
      cached.blocks.onLastClose();
    }
    writer.close();
    store.servedFiles().close(inode, served);
  }
}
