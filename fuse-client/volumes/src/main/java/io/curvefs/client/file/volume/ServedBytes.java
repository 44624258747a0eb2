package io.curvefs.client.file.volume;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.file.AppendPart;
import io.curvefs.client.file.PageChecksums;
import io.curvefs.client.file.ServedData;
import io.curvefs.client.file.WriteKind;
import io.curvefs.client.file.object.CopiedRanges;
import io.curvefs.client.file.object.CopiedRanges.BasedPart;
import io.curvefs.client.meta.Attributes;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileSpan;
import io.curvefs.slice.FileSpans;
import io.curvefs.space.VolumeLayout;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * What this host was served of one file on volumes, to find the {@link RepeatedBytes} of its
 * writes. Any other mount may overwrite a block at any time, so the bases are copies. Thread-safe.
 * Its monitor is taken after that of the {@link UncommittedVolumeWrites}.
 *
 * <p>Invariant: <b>a base is what this host last read into its page cache, or wrote.</b>
 */
final class ServedBytes implements ServedData {
  private static final int BLOCK = VolumeLayout.BLOCK_BYTES;
  private static final ByteBuffer ZEROS = ByteBuffer.allocate(BLOCK).asReadOnlyBuffer();
  private static final long LOW_BITS = 0x7f7f7f7f7f7f7f7fL;

  private final VolumeMetadataClient meta;
  private final InodeId inode;

  @GuardedBy("this")
  private final CopiedRanges ranges;

  private final ServedCopies.FileCopies copies;
  private final PageChecksums.FileChecksums checksums;
  private volatile boolean isTracked;

  /** The data version at which the tracking began, or -1 if it is unknown. */
  @GuardedBy("this")
  private long firstVersion = -1;

  /** The content that the bases still describe after a {@link #stop}, or null if there is none. */
  private volatile @Nullable Content stoppedAt;

  @GuardedBy("this")
  private boolean mustDropPages;

  /** The end of this mount's writes, which versions before {@link #writtenIn} may lack. */
  @GuardedBy("this")
  private long writtenEnd;

  @GuardedBy("this")
  private long writtenIn;

  /** The reads in progress that began since the bases were last discarded. */
  @GuardedBy("this")
  private final List<PageRead> reads = new ArrayList<>();

  private record Content(long history, int generation, long dataVersion) {}

  /** A read into the page cache. It has no equal. */
  static final class PageRead {
    private final FileSpan span;

    /** Covers the blocks that this mount has changed during the read. */
    private FileSpan spoiled = FileSpans.of(0, 0);

    private PageRead(FileSpan span) {
      this.span = span;
    }
  }

  ServedBytes(
      VolumeMetadataClient meta,
      InodeId inode,
      CopiedRanges ranges,
      ServedCopies.FileCopies copies,
      PageChecksums.FileChecksums checksums) {
    this.meta = meta;
    this.inode = inode;
    this.ranges = ranges;
    this.copies = copies;
    this.checksums = checksums;
  }

  // ---- descriptors ----

  @Override
  public void start(long pagesVersion) {
    Attributes known = meta.lastSeen(inode);
    Content now = known == null ? null : contentOf(known);
    synchronized (this) {
      if (isTracked) {
        return;
      }
      if (now == null || !now.equals(stoppedAt)) {
        discard();
        mustDropPages = pagesVersion != NO_PAGES;
      }
      stoppedAt = null;
      isTracked = true;
      firstVersion = known == null ? -1 : known.dataVersion();
      if (known != null) {
        ranges.onOpenedAt(firstVersion);
        onEndsAt(known.length(), firstVersion);
      }
    }
  }

  @Override
  public void inherit(long pagesVersion) {
    start(pagesVersion);
    synchronized (this) {
      ranges.onInherited(pagesVersion);
    }
  }

  private Content contentOf(Attributes file) {
    return new Content(meta.history(), file.generation(), file.dataVersion());
  }

  @Override
  public synchronized boolean mustDropPages() {
    return mustDropPages;
  }

  @Override
  public synchronized void onUnknownPagesDropped() {
    mustDropPages = false;
  }

  @Override
  public void stop() {
    Attributes known = meta.lastSeen(inode);
    Content now = known == null ? null : contentOf(known);
    synchronized (this) {
      if (now != null
          && isTracked
          && writtenIn <= now.dataVersion
          && ranges.isUnchanged(firstVersion, now.dataVersion)) {
        stoppedAt = now;
      } else {
        discard();
      }
      isTracked = false;
      reads.clear();
    }
  }

  boolean isResumable() {
    return stoppedAt != null;
  }

  /** Forgets all bases. */
  synchronized void discard() {
    stoppedAt = null;
    reads.clear();
    ranges.clear();
    copies.remove(0, Long.MAX_VALUE);
    checksums.remove(0, Long.MAX_VALUE);
  }

  @Override
  public boolean isTracked() {
    return isTracked;
  }

  /** Call it before each event that changes the kernel's pages, and record it only after true. */
  private boolean tracksOrDiscards() {
    if (stoppedAt != null) {
      discard();
    }
    return isTracked;
  }

  // ---- this mount's reads and writes ----

  /** Returns null if the read need not be recorded. Otherwise {@link #endRead} must follow. */
  synchronized @Nullable PageRead beginRead(long offset, int length) {
    if (!tracksOrDiscards()) {
      return null;
    }
    PageRead read = new PageRead(FileSpans.of(offset, offset + length));
    reads.add(read);
    return read;
  }

  /**
   * @param data what the kernel gets; empty after a failure
   * @param version the data includes all changes of other mounts up to this data version
   */
  synchronized void endRead(PageRead read, ByteBuffer data, long version) {
    long begin = read.span.getBegin();
    long end = begin + data.remaining();
    FileSpan spoiled = reads.remove(read) ? read.spoiled : FileSpans.ALL;
    long from = Math.min(Math.max(spoiled.getBegin(), begin), end);
    long to = Math.min(Math.max(spoiled.getEnd(), begin), end);
    if (from < to) {
      ranges.forget(FileSpans.of(from, to));
      checksums.remove(from, to);
    }
    onRead(begin, data.slice(data.position(), (int) (from - begin)), version);
    onRead(to, data.slice(data.position() + (int) (to - begin), (int) (end - to)), version);
  }

  @GuardedBy("this")
  private void onRead(long begin, ByteBuffer data, long version) {
    if (!data.hasRemaining()) {
      return;
    }
    FileSpan span = FileSpans.of(begin, begin + data.remaining());
    checksums.onRead(begin, data);
    if (isAllZeros(data)) {
      copies.remove(begin, span.getEnd());
      ranges.onZeros(span, version);
    } else {
      copies.put(begin, data, true);
      ranges.onCopied(span, version);
    }
  }

  private static boolean isAllZeros(ByteBuffer data) {
    for (int at = data.position(); at < data.limit(); at += BLOCK) {
      int count = Math.min(BLOCK, data.limit() - at);
      if (!data.slice(at, count).equals(ZEROS.slice(0, count))) {
        return false;
      }
    }
    return true;
  }

  @GuardedBy("this")
  private void onDirty(long end) {
    writtenEnd = Math.max(writtenEnd, end);
    writtenIn = Long.MAX_VALUE;
  }

  /** Records a write within one dirty page, and returns the bytes that it repeats, if any. */
  synchronized @Nullable RepeatedBytes onWritten(long offset, ByteBuffer data, WriteKind kind) {
    long end = offset + data.remaining();
    onDirty(end);
    if (!tracksOrDiscards()) {
      return null;
    }
    spoilReads(FileSpans.of(offset, end));
    List<BasedPart> parts = ranges.onWritten(offset, end, kind);
    RepeatedBytes repeated = parts.isEmpty() ? null : compare(offset, data, parts, kind);
    checksums.onWritten(offset, data, kind);
    copies.put(offset, data, kind != WriteKind.PLAIN); // direct writes of whole blocks need no copy
    return repeated;
  }

  @GuardedBy("this")
  private @Nullable RepeatedBytes compare(
      long offset, ByteBuffer data, List<BasedPart> parts, WriteKind kind) {
    long page = offset - offset % DirtyPages.PAGE_BYTES;
    long[] same = new long[(int) (offset - page + data.remaining() + Long.SIZE - 1) / Long.SIZE];
    ByteBuffer written = data.slice().order(ByteOrder.LITTLE_ENDIAN);
    ByteBuffer copy = ByteBuffer.allocate(Math.min(BLOCK, data.remaining()));
    long version = Long.MAX_VALUE;
    Map<Integer, UncopiedBlock> lost = new HashMap<>(0);
    for (BasedPart part : parts) {
      for (long at = part.begin(); at < part.end(); ) {
        int count = (int) Math.min(part.end() - at, BLOCK - at % BLOCK);
        ByteBuffer base =
            switch (part.source()) {
              case ZEROS -> ZEROS.slice(0, count);
              case COPY -> copies.tryGet(at, copy.limit(count)) ? copy : null;
              case UNKNOWN -> null;
            };
        if (base != null) {
          base.order(ByteOrder.LITTLE_ENDIAN);
          markEqual(written, (int) (at - offset), base, same, (int) (at - page));
          version = Math.min(version, part.version());
        } else {
          ranges.onBaseMissing(at, at + count);
          long since = Math.max(part.version(), ranges.pagesVersion());
          if (kind == WriteKind.MAPPED && since > 0) {
            lost.put(
                (int) (at - page) / BLOCK, new UncopiedBlock(checksums.get(at, at + 1)[0], since));
            version = Math.min(version, since);
          }
        }
        at += count;
      }
    }
    BitSet inPage = BitSet.valueOf(same);
    return inPage.isEmpty() && lost.isEmpty() ? null : new RepeatedBytes(inPage, version, lost);
  }

  /** Sets a bit for each byte of the base that the data has too. Both are little-endian. */
  private static void markEqual(
      ByteBuffer data, int from, ByteBuffer base, long[] bits, int firstBit) {
    for (int i = 0; i < base.limit(); ) {
      int bit = firstBit + i;
      if (bit % Long.BYTES == 0 && i + Long.BYTES <= base.limit()) {
        long difference = data.getLong(from + i) ^ base.getLong(i);
        // The top bit of each zero byte is set, and the product gathers them in the top byte.
        long zeros = ~(((difference & LOW_BITS) + LOW_BITS) | difference | LOW_BITS);
        bits[bit / Long.SIZE] |=
            (((zeros >>> 7) * 0x0102040810204080L) >>> 56) << (bit % Long.SIZE);
        i += Long.BYTES;
      } else {
        bits[bit / Long.SIZE] |= (data.get(from + i) == base.get(i) ? 1L : 0L) << (bit % Long.SIZE);
        i++;
      }
    }
  }

  @GuardedBy("this")
  private void spoilReads(FileSpan changed) {
    for (PageRead read : reads) {
      if (FileSpans.overlap(read.span, changed)) {
        long last = Math.min(changed.getEnd(), read.span.getEnd()) - 1;
        FileSpan blocks =
            FileSpans.of(changed.getBegin() / BLOCK * BLOCK, last / BLOCK * BLOCK + BLOCK);
        read.spoiled = FileSpans.around(read.spoiled, blocks);
      }
    }
  }

  /** Records an append at its provisional offset; see {@link AppendPart#shownAt}. */
  synchronized void onAppended(long offset, ByteBuffer data, long shownAt) {
    FileSpan span = FileSpans.of(offset, offset + data.remaining());
    FileSpan shown =
        shownAt < 0 ? FileSpans.of(0, 0) : FileSpans.of(shownAt, shownAt + data.remaining());
    onAppended(span, shown);
    if (isTracked && shownAt >= 0) {
      copies.put(shownAt, data, true);
    }
  }

  /** Records the new provisional offset of the uncommitted appends. */
  synchronized void onAppendsMoved(long begin, long end) {
    onAppended(FileSpans.of(begin, end), FileSpans.of(0, 0));
  }

  @GuardedBy("this")
  private void onAppended(FileSpan span, FileSpan shown) {
    onDirty(Math.max(span.getEnd(), shown.getEnd()));
    if (tracksOrDiscards()) {
      spoilReads(FileSpans.around(span, shown));
      ranges.onAppended(span, shown);
      checksums.remove(FileSpans.around(span, shown).getBegin(), Long.MAX_VALUE);
    }
  }

  /** Records this mount's truncation or hole. */
  synchronized void onZeroed(FileSpan span, Attributes after) {
    onChangedLocally(after);
    if (tracksOrDiscards()) {
      spoilReads(span);
      copies.remove(span.getBegin(), span.getEnd());
      checksums.remove(span.getBegin(), span.getEnd());
      ranges.forget(span); // a read of a later version would otherwise keep its base
      ranges.onZeros(span, after.dataVersion());
    }
  }

  // ---- commits ----

  synchronized void onChangedLocally(Attributes after) {
    ranges.onChangedLocally(after);
  }

  synchronized void onWriteOut() {
    ranges.onWriteOut();
  }

  /** Records the commit of all writes before the last write-out. */
  synchronized void onCommitted(Attributes after, boolean isClean) {
    ranges.onChangedLocally(after);
    ranges.onCommitted();
    writtenIn = isClean ? after.dataVersion() : writtenIn;
  }

  synchronized void onWritesLost() {
    ranges.onWritesLost();
    discard();
    writtenIn = 0;
  }

  /** Whether a version of the file has the bytes that were repeated from an earlier one. */
  synchronized boolean isUnchanged(long repeatedVersion, long version) {
    return ranges.isUnchanged(repeatedVersion, version);
  }

  /** Whether uncommitted writes lack their base, and would replace another mount's bytes. */
  synchronized boolean hasUnknownConflict() {
    return ranges.hasUnknownConflict();
  }

  // ---- other mounts' changes ----

  @Override
  public synchronized void onChangedElsewhere(FileSpan span, long version, boolean isCertain) {
    ranges.onChangedElsewhere(span, version, isCertain);
  }

  @Override
  public synchronized void onOtherWriter() {
    ranges.onOtherWriter();
  }

  synchronized boolean hasOtherWriter() {
    return ranges.hasOtherWriter();
  }

  @Override
  public synchronized boolean hasTooManyBases() {
    return ranges.hasTooManyBases();
  }

  @Override
  public synchronized void onPagesDropped(long version) {
    ranges.onPagesDropped(version);
  }

  @Override
  public synchronized void onSyncedElsewhere() {
    ranges.onSyncedElsewhere();
  }

  @Override
  public synchronized void onEndsAt(long length, long version) {
    if (isTracked) {
      long end = version < writtenIn ? Math.max(length, writtenEnd) : length;
      ranges.onZeros(FileSpans.of(end, Long.MAX_VALUE), version);
    }
  }

  @Override
  public synchronized void onReplaced(FileSpan span, long version) {
    spoilReads(span);
    ranges.forget(span);
    checksums.remove(span.getBegin(), span.getEnd());
  }

  /** Reads leave out repeated bytes, so only the kernel's pages can hide the change. */
  @Override
  public synchronized boolean isOvertaken(long begin, long end) {
    return isTracked && ranges.mayBeChanged(begin, end);
  }
}
