package io.curvefs.client.file.volume;

import io.curvefs.cache.readahead.FileRange;
import io.curvefs.client.file.AttributesToCommit;
import io.curvefs.client.file.IoAction;
import io.curvefs.client.meta.Attributes;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.ChunkBlocks;
import io.curvefs.proto.CommitBlocks;
import io.curvefs.proto.FileSpan;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Timestamp;
import io.curvefs.slice.FileSpans;
import io.curvefs.space.VolumeLayout;
import java.io.IOException;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Commits the written blocks of one file on its current version. After a conflict it does that
 * again on the next one. Guarded by the file's ordering lock.
 */
final class VolumeBlockCommitter {
  /** Maximum extents in one request, at about 10 bytes each. */
  private static final int EXTENTS_PER_REQUEST = 50_000;

  private static final int BLOCK = VolumeLayout.BLOCK_BYTES;

  private final VolumeIoContext store;
  private final InodeId inode;
  private final BlockMapCache committed;

  private final WrittenBlocks blocks;
  private final ServedBytes served;
  private volatile boolean cancelled;

  /** The bytes that may have changed on the devices since the last commit that got a response. */
  private FileSpans changed = new FileSpans();

  /** The base version of a commit whose outcome is unknown, or null if there is none. */
  private BlockMapCache.@Nullable FileVersion inDoubtBase;

  /**
   * The input of a commit.
   *
   * @param runs blocks that are new to the file
   * @param pages the written data
   * @param appendsFrom the provisional offset of the appends; not below the end if there are none
   * @param end the offset after the last written byte
   * @param changed the time of the last write or accompanying attribute change
   * @param attributes attribute changes to commit with the data
   */
  record CommitInput(
      List<BlockRun> runs,
      DirtyPages pages,
      long appendsFrom,
      long end,
      Timestamp mtime,
      Timestamp changed,
      SetAttributes attributes) {

    /** Whether the appends, if there are any, are at the end of a file of this length. */
    boolean fits(long length) {
      return appendsFrom >= end || appendsFrom == Math.max(length, pages.endBefore(appendsFrom));
    }
  }

  /**
   * The result of a commit.
   *
   * @param added blocks that are new to the file
   */
  record CommitResult(Attributes after, List<BlockRun> added) {}

  VolumeBlockCommitter(
      VolumeIoContext store,
      InodeId inode,
      BlockMapCache committed,
      BlockRunMap pending,
      ServedBytes served) {
    this.store = store;
    this.inode = inode;
    this.committed = committed;
    this.served = served;
    this.blocks =
        new WrittenBlocks(
            store,
            committed,
            pending,
            new OverwrittenBlocks(inode, committed),
            new LostBaseCheck(store.meta(), inode, served));
  }

  WrittenBlocks blocks() {
    return blocks;
  }

  /**
   * Creates a write-out whose blocks {@link #run} will commit. The caller must call {@link
   * #recordWriteOut} afterwards.
   *
   * @param from the pool that supplies new blocks
   */
  PageFlusher writeOut(
      UncommittedVolumeWrites.WriteOut batch, ReservedBlockPool from, IoAction overwriteCheck) {
    for (FileRange range : batch.pages().rangesBefore(Long.MAX_VALUE)) {
      changed.add(FileSpans.of(range.offset(), range.end()));
    }
    return new PageFlusher(store, inode, committed, from, blocks, served, batch, overwriteCheck);
  }

  /**
   * Records the progress of a write-out, even a partial one.
   *
   * @param in the file's version before the write-out
   */
  void recordWriteOut(PageFlusher out, ReservedBlockPool from, BlockMapCache.FileVersion in) {
    blocks.addReserved(from, out.taken());
    blocks.overwritten.add(out.overwritten(), in);
  }

  /**
   * Makes the written data durable and visible to other mounts.
   *
   * @param from the pool that supplies the file's new blocks
   * @param onConflict runs before each further attempt
   * @return null if the appends are no longer at the end of the file; nothing was committed
   * @throws ErrorCodeException EIO if another mount has freed blocks that were written to
   */
  @Nullable CommitResult run(CommitInput written, ReservedBlockPool from, IoAction onConflict)
      throws IOException {
    BlockMerger merger = new BlockMerger(store, inode, committed, blocks, written.pages(), from);
    while (true) {
      BlockMapCache.FileVersion base = committed.version();
      if (!written.fits(base.length())) {
        return null;
      }
      Set<Long> toMerge = blocks.toMerge(base, written.pages(), written.end());
      List<BlockRun> copies = toMerge == null ? null : merger.merge(toMerge, base);
      if (copies != null) {
        try {
          List<BlockRun> added = toCommit(written.runs(), copies);
          Attributes after = commitOnVersion(base, written, added, changed);
          changed = new FileSpans();
          inDoubtBase = null;
          blocks.onCommitted(merger.unused(copies));
          return new CommitResult(after, added);
        } catch (ErrorCodeException e) {
          if (cancelled || e.errorCode() != ErrorCode.CHANGED) {
            throw e;
          }
          committed.invalidate();
        }
      }
      onConflict.run();
    }
  }

  /**
   * After {@link #run} has failed, returns the base version of its in-doubt request, or null if the
   * request was not applied.
   */
  BlockMapCache.@Nullable FileVersion inDoubtBase() {
    return inDoubtBase;
  }

  private static List<BlockRun> toCommit(List<BlockRun> written, List<BlockRun> copies) {
    if (copies.isEmpty()) {
      return written;
    }
    BlockRunMap runs = new BlockRunMap();
    Stream.concat(written.stream(), copies.stream())
        .sorted(Comparator.comparingLong(BlockRun::fileBlock))
        .forEach(runs::put);
    return runs.all();
  }

  /**
   * Zeroes the stale bytes past the end of the file before its length is increased. Requires that
   * nothing else is uncommitted.
   *
   * @return the data version in which the tail is zeroed
   * @throws ErrorCodeException CHANGED if another mount changed the file first
   */
  long zeroPastEof(BlockMapCache.FileVersion now, ReservedBlockPool from) throws IOException {
    boolean done = false;
    try {
      DirtyPages none = new DirtyPages();
      Set<Long> last = blocks.toMerge(now, none, Long.MAX_VALUE);
      List<BlockRun> added =
          last == null
              ? null
              : new BlockMerger(store, inode, committed, blocks, none, from).merge(last, now);
      if (added == null) {
        throw new ErrorCodeException(ErrorCode.CHANGED);
      }
      long version = now.dataVersion();
      if (added.isEmpty()) {
        blocks.flushDevices();
      } else {
        Timestamp time = store.clock().now();
        CommitInput zeros =
            new CommitInput(
                added,
                none,
                UncommittedVolumeWrites.NO_APPENDS,
                now.length(),
                time,
                time,
                AttributesToCommit.NONE);
        Attributes after = commitOnVersion(now, zeros, added, new FileSpans());
        committed.committed(after, added);
        served.onChangedLocally(after);
        store.listener().changedLocally(inode, after.previousDataVersion(), after.dataVersion());
        version = after.dataVersion();
      }
      inDoubtBase = null;
      blocks.onCommitted(List.of());
      done = true;
      return version;
    } finally {
      if (!done) {
        abandon();
        committed.invalidate();
      }
    }
  }

  /**
   * Commits the written blocks on top of one file version. If this takes several requests, each
   * extends the length to cover its blocks, because blocks past the end of the file are treated as
   * invalid.
   *
   * @throws ErrorCodeException CHANGED if the file's version has changed; nothing was committed
   */
  private Attributes commitOnVersion(
      BlockMapCache.FileVersion base, CommitInput written, List<BlockRun> added, FileSpans spans)
      throws IOException {
    blocks.flushDevices();
    if (blocks.session() != null) {
      blocks.requireReservationValid();
    }
    // A commit without any range would count as a change of the whole file.
    List<FileSpan> ranges = spans.toList().isEmpty() ? List.of(FileSpans.of(0, 0)) : spans.toList();
    Attributes after = null;
    List<BlockRun> runs = BlockMapCache.splitAtChunks(added);
    int from = 0;
    do {
      int to = Math.min(runs.size(), from + EXTENTS_PER_REQUEST);
      CommitBlocks.Builder commit =
          CommitBlocks.newBuilder()
              .setInode(inode.value())
              .setLength(to == runs.size() ? written.end() : runs.get(to - 1).end() * (long) BLOCK)
              .setMtime(written.mtime())
              // applications have seen this ctime, so it must not change
              .setChanged(written.changed());
      if (from == 0) {
        commit.setBasedOn(base.dataVersion());
      }
      byChunk(runs.subList(from, to)).forEach(commit::addChunks);
      boolean isLast = to == runs.size();
      commit.addAllWritten(isLast ? ranges : List.of()).setWidened(spans.isWidened());
      after = send(base, commit, isLast ? written.attributes() : AttributesToCommit.NONE);
      from = to;
    } while (from < runs.size());
    return after;
  }

  private Attributes send(
      BlockMapCache.FileVersion base, CommitBlocks.Builder commit, SetAttributes attributes)
      throws ErrorCodeException {
    SessionId session = blocks.session();
    inDoubtBase = base;
    try {
      return store.meta().commit(commit, attributes, session);
    } catch (ErrorCodeException e) {
      boolean expired =
          (e.errorCode() == ErrorCode.EIO || e.errorCode() == ErrorCode.NOT_RESERVED)
              && session != null
              && store.meta().hasEnded(session);
      if (commit.hasBasedOn() && (expired || e.errorCode() == ErrorCode.CHANGED)) {
        inDoubtBase = null; // the first request was rejected, so nothing was applied
      }
      throw expired ? VolumeMetadataClient.sessionLost() : e;
    }
  }

  /** Groups runs by chunk for a commit request. No run may cross a chunk boundary. */
  static Collection<ChunkBlocks.Builder> byChunk(List<BlockRun> runs) {
    Map<Integer, ChunkBlocks.Builder> chunks = new TreeMap<>();
    for (BlockRun run : runs) {
      int index = (int) (run.fileBlock() / BlockMapCache.CHUNK_BLOCKS);
      chunks
          .computeIfAbsent(index, i -> ChunkBlocks.newBuilder().setIndex(i))
          .addBlocks(run.toExtent());
    }
    return chunks.values();
  }

  /**
   * Cancels the commit. The last close has reported the data as lost, so it must not overwrite
   * later writes. Thread-safe.
   */
  void cancel() {
    cancelled = true;
  }

  void requireNotCancelled() throws ErrorCodeException {
    if (cancelled) {
      throw new ErrorCodeException(
          ErrorCode.EIO, "the written data was discarded when the file was closed");
    }
  }

  /** Abandons the reserved blocks without committing them. */
  void abandon() {
    blocks.abandon();
    inDoubtBase = null;
  }
}
