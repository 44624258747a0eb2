package io.curvefs.client.file.volume;

import io.curvefs.cache.readahead.FileRange;
import io.curvefs.client.file.AttributesToCommit;
import io.curvefs.client.file.DirtyRanges;
import io.curvefs.client.file.IoAction;
import io.curvefs.client.file.volume.BlockMapCache.BlockMapping;
import io.curvefs.client.file.volume.OverwrittenBlocks.SuspectBlock;
import io.curvefs.client.file.volume.VolumeDevices.UnflushedVolumes;
import io.curvefs.client.meta.Attributes;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.ChunkBlocks;
import io.curvefs.proto.CommitBlocks;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Timestamp;
import io.curvefs.slice.FileSpans;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeLayout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Tracks the blocks of one file written since its last commit, and commits them: verifies that the
 * blocks still belong to the file, and flushes the devices. Guarded by the file's ordering lock.
 */
final class VolumeBlockCommitter {
  /** Maximum extents in one request, at about 10 bytes each. */
  private static final int EXTENTS_PER_REQUEST = 50_000;

  private static final int BLOCK = VolumeLayout.BLOCK_BYTES;

  private final VolumeIoContext store;
  private final InodeId inode;
  private final BlockMapCache committed;

  /** Written but uncommitted blocks; modified by this object's owner. */
  private final BlockRunMap pending;

  private final OverwrittenBlocks overwritten;
  private final UncommittedTailBlockCopy ends = new UncommittedTailBlockCopy();
  private UnflushedVolumes unflushed = new UnflushedVolumes();
  private final List<ReservedRanges> reserved = new ArrayList<>();
  private final PartlyWrittenBlocks parts = new PartlyWrittenBlocks();
  private volatile boolean cancelled;

  /** The bytes that may have changed on the devices since the last commit that got a response. */
  private FileSpans changed = new FileSpans();

  /** Whether some written data was temporarily missing from the file and had to be rewritten. */
  private boolean restored;

  /** The base version of a commit whose outcome is unknown, or null if there is none. */
  private BlockMapCache.@Nullable FileVersion inDoubtBase;

  /** Whether blocks on a volume that the mount avoids were abandoned. */
  private boolean leftFailedVolume;

  /** The pool that the reserved blocks came from, or null if none were reserved. */
  private @Nullable ReservedBlockPool reservedFrom;

  /**
   * The input of a commit.
   *
   * @param runs blocks that are new to the file
   * @param end the offset after the last written byte
   * @param changed the time of the last write or accompanying attribute change
   * @param attributes attribute changes to commit with the data
   */
  record CommitInput(
      List<BlockRun> runs,
      long end,
      Timestamp mtime,
      Timestamp changed,
      SetAttributes attributes) {}

  /**
   * The result of a commit.
   *
   * @param added blocks that are new to the file
   * @param wasRestored whether other mounts may have seen the file without some of the written data
   */
  record CommitResult(Attributes after, List<BlockRun> added, boolean wasRestored) {}

  VolumeBlockCommitter(
      VolumeIoContext store, InodeId inode, BlockMapCache committed, BlockRunMap pending) {
    this.store = store;
    this.inode = inode;
    this.committed = committed;
    this.pending = pending;
    this.overwritten = new OverwrittenBlocks(inode, committed);
  }

  /**
   * Creates a write-out whose blocks {@link #run} will commit. The caller must call {@link
   * #recordWriteOut} afterwards.
   *
   * @param from the pool that supplies new blocks
   */
  PageFlusher writeOut(
      UncommittedVolumeWrites.WriteOut batch, ReservedBlockPool from, IoAction overwriteCheck) {
    reservedFrom = from;
    for (FileRange range : batch.pages().rangesBefore(Long.MAX_VALUE)) {
      changed.add(FileSpans.of(range.offset(), range.end()));
    }
    return new PageFlusher(
        store, inode, committed, from, pending, parts, session(), batch, unflushed, overwriteCheck);
  }

  /**
   * Records the progress of a write-out, even a partial one.
   *
   * @param in the file's version before the write-out
   */
  void recordWriteOut(PageFlusher out, BlockMapCache.FileVersion in) {
    reserved.addAll(out.taken());
    overwritten.add(out.overwritten(), in);
    out.saveTailWrites(ends);
  }

  private void flushDevices() throws IOException {
    UnflushedVolumes flushing = unflushed;
    unflushed = new UnflushedVolumes();
    store.devices().flush(flushing);
  }

  /** Returns the session that reserved the new blocks, or null if none were reserved. */
  @Nullable SessionId session() {
    return reserved.isEmpty() ? null : reserved.get(0).session();
  }

  /**
   * Makes the written data durable and visible to other mounts.
   *
   * @param from the pool that supplies the file's new blocks
   * @throws ErrorCodeException EIO if another mount has freed blocks that were written to
   */
  CommitResult run(CommitInput written, ReservedBlockPool from) throws IOException {
    ConflictBackoff backoff = new ConflictBackoff(inode, store.scheduler());
    BlockRunMap yielded = new BlockRunMap();
    List<BlockRange> unused = new ArrayList<>();
    while (true) {
      BlockMapCache.FileVersion base = verifiedBaseVersion(written.end(), backoff);
      BlockRun end = null;
      BlockRun last = growsOverEnd(base, written.end()) ? lastBlock(base.length()) : null;
      if (last != null) {
        end = copyLastBlock(last, base.length(), from);
        if (end == null && !zeroInPlace(base)) {
          backoff.onConflict();
          continue;
        }
      }
      List<BlockRun> theirs = new ArrayList<>();
      boolean isNow = mergeIntoConcurrentBlocks(base, yielded, theirs);
      overwritten.add(theirs, base);
      if (isNow) {
        try {
          List<BlockRun> added = toCommit(written.runs(), yielded, end);
          Attributes after = commitOnVersion(base, written, added);
          yielded.all().forEach(run -> unused.add(run.range()));
          if (!unused.isEmpty()) {
            from.abandon(
                reserved.get(reserved.size() - 1).part(unused),
                store.freshness().writeInFlightMax());
          }
          boolean wasRestored = restored;
          changed = new FileSpans();
          clear();
          return new CommitResult(after, added, wasRestored);
        } catch (ErrorCodeException e) {
          if (cancelled) {
            throw e;
          }
          backoff.onConflict(e);
          committed.invalidate();
        }
      } else {
        backoff.onConflict();
      }
      if (end != null) {
        unused.add(end.range()); // copied from an outdated version
      }
    }
  }

  private void clear() {
    reserved.clear();
    parts.clear();
    overwritten.clear();
    ends.clear();
    restored = false;
    inDoubtBase = null;
  }

  /**
   * After {@link #run} has failed, returns the base version of its in-doubt request, or null if the
   * request was not applied.
   */
  BlockMapCache.@Nullable FileVersion inDoubtBase() {
    return inDoubtBase;
  }

  /**
   * Copies data that was written in place and may be missing from the file's current version.
   * Thread-safe.
   */
  void copyTailWrites(long offset, int length, List<DirtyPages.CopiedRange> into) {
    ends.copy(offset, length, into);
  }

  private static List<BlockRun> toCommit(
      List<BlockRun> written, BlockRunMap yielded, @Nullable BlockRun end) {
    if (yielded.isEmpty() && end == null) {
      return written;
    }
    BlockRunMap runs = BlockRunMap.of(written);
    yielded.all().forEach(run -> runs.remove(run.fileBlock(), run.end()));
    if (end != null) {
      runs.put(end);
    }
    return runs.all();
  }

  /**
   * Returns a file version to base a commit on: one in which the overwritten blocks still belong to
   * the file and contain the written data.
   *
   * @param end the offset after the last written byte
   */
  private BlockMapCache.FileVersion verifiedBaseVersion(long end, ConflictBackoff backoff)
      throws IOException {
    while (true) {
      BlockMapCache.FileVersion now = committed.version();
      List<SuspectBlock> doubtful = overwritten.findSuspectBlocks(now, ends);
      if (doubtful != null && doubtful.isEmpty()) {
        return now;
      }
      if (doubtful != null && rewrite(now, end, doubtful)) {
        overwritten.markRewritten(doubtful);
        restored = true;
        return now;
      }
      backoff.onConflict();
    }
  }

  /**
   * Whether the file grows past a partly valid last block that this mount has not written.
   *
   * @param end the offset after the last written byte
   */
  private boolean growsOverEnd(BlockMapCache.FileVersion now, long end) {
    long block = now.length() / BLOCK;
    boolean written = pending.covers(block) || overwritten.covers(block);
    return end > now.length() && now.length() % BLOCK != 0 && !written;
  }

  /**
   * Returns the committed, partly filled last block of a file of this length, or null if there is
   * none.
   */
  private @Nullable BlockRun lastBlock(long length) throws ErrorCodeException {
    if (length % BLOCK == 0) {
      return null;
    }
    BlockRun last = committed.locateToWrite(length / BLOCK, length / BLOCK + 1).runs().get(0);
    return last.isHole() ? null : last;
  }

  /**
   * Copies the last block of a growing file to a new block, zeroed past the end of the file. The
   * next commit replaces the old block with the copy. The block is not zeroed in place because
   * another mount may be appending to it.
   *
   * @param length the file's length
   * @return the copy, or null if the volume is full
   */
  private @Nullable BlockRun copyLastBlock(BlockRun last, long length, ReservedBlockPool from)
      throws IOException {
    ByteBuffer content = store.devices().read(last.range());
    BounceBuffer.zeroFrom(content, length % BLOCK);
    ReservedRanges one = from.tryTakeOne(inode, last.address());
    if (one == null) {
      return null;
    }
    reservedFrom = from;
    reserved.add(one);
    if (!one.session().equals(session())) {
      throw VolumeMetadataClient.sessionLost();
    }
    BlockRun copy = new BlockRun(last.fileBlock(), 1, one.ranges().get(0).address());
    unflushed.add(store.devices(), copy.range());
    try (WriteIntents.Permit permit = permit(copy)) {
      requireReservationValid();
      permit.write(copy.range(), content);
    }
    return copy;
  }

  private WriteIntents.Permit permit(BlockRun block) throws ErrorCodeException {
    return store.intents().permit(store.meta().groupOf(inode), block.range(), List::of);
  }

  /**
   * Checks that the session that reserved the blocks is still current; waits while its lease is in
   * doubt.
   */
  private void requireReservationValid() throws ErrorCodeException {
    SessionId owner = Objects.requireNonNull(session());
    store.meta().awaitSessionResolved(owner);
    store.meta().requireCurrent(owner);
  }

  /**
   * Zeroes the tail of the last block in place; the fallback for a full volume.
   *
   * @return whether the file stayed at this version; if not, the caller retries with the newer one
   */
  private boolean zeroInPlace(BlockMapCache.FileVersion base) throws IOException {
    committed.invalidate(); // if the end has moved, another mount may have written past the old end
    BlockMapCache.FileVersion fresh = committed.version();
    zeroTail(fresh);
    return fresh.equals(base) && committed.version().equals(fresh);
  }

  /**
   * Zeroes the file's last block, if any, past the end of the file. Does nothing if the file's
   * version has changed.
   */
  private void zeroTail(BlockMapCache.FileVersion now) throws IOException {
    if (now.length() % BLOCK == 0) {
      return;
    }
    long block = now.length() / BLOCK;
    BlockMapping located = committed.locateToWrite(block, block + 1);
    BlockRun last = located.runs().get(0);
    if (located.version().equals(now) && !last.isHole() && !pending.covers(block)) {
      ByteBuffer content = store.devices().read(last.range());
      BounceBuffer.zeroFrom(content, now.length() % BLOCK);
      writeInPlace(last, content, located);
    }
  }

  /**
   * Writes a committed block in place as part of a read-modify-write. If the block mapping is too
   * old, first verifies that the file's version is unchanged, because other mounts may have written
   * to the block.
   *
   * @return whether the block was written
   */
  private boolean writeInPlace(BlockRun block, ByteBuffer bytes, BlockMapping known)
      throws IOException {
    unflushed.add(store.devices(), block.range());
    try (WriteIntents.Permit permit = permit(block)) {
      boolean writable =
          store.freshness().mayChange(known.requestedAt())
              || committed
                  .locateToWrite(block.fileBlock(), block.end())
                  .version()
                  .equals(known.version());
      if (writable) {
        permit.write(block.range(), bytes);
      }
      return writable;
    }
  }

  /**
   * Rewrites data that former last blocks may have lost because another mount changed the file.
   *
   * @param end the offset after the last written byte. If the file grows, the bytes past its
   *     current end must be zeroed; otherwise they are preserved, because another mount may be
   *     appending
   * @return whether the blocks belong to the file in this version; if not, the caller retries with
   *     the newer one
   */
  private boolean rewrite(BlockMapCache.FileVersion now, long end, List<SuspectBlock> blocks)
      throws IOException {
    for (SuspectBlock doubtful : blocks) {
      BlockRun place = doubtful.location();
      BlockMapping located = committed.locateToWrite(place.fileBlock(), place.end());
      if (!located.version().equals(now)) {
        return false;
      }
      ByteBuffer bytes = store.devices().read(place.range());
      ByteBuffer before = ByteBuffer.allocate(BLOCK).put(0, bytes, 0, BLOCK);
      if (end > now.length()) {
        BounceBuffer.zeroFrom(bytes, now.length() - place.fileBlock() * BLOCK);
      }
      ends.copy(place.fileBlock(), doubtful.skipBytes(), bytes);
      if (!bytes.equals(before) && !writeInPlace(place, bytes, located)) {
        return false;
      }
    }
    return true;
  }

  /**
   * Merges partly written new blocks into blocks that another mount has committed at the same file
   * offsets. The other mount's blocks remain in the file.
   *
   * @param yielded receives this mount's blocks that are no longer needed
   * @param writtenTo receives the other mount's blocks
   * @return whether the merge applies to this file version; if not, the caller retries with the
   *     newer one
   */
  private boolean mergeIntoConcurrentBlocks(
      BlockMapCache.FileVersion now, BlockRunMap yielded, List<BlockRun> writtenTo)
      throws IOException {
    for (long block : parts.blocks()) {
      BlockMapping located = committed.locateToWrite(block, block + 1);
      if (!located.version().equals(now)) {
        return false;
      }
      BlockRun theirs = located.runs().get(0);
      BlockRun ours = pending.at(block);
      if (!theirs.isHole() && !ours.isHole() && theirs.address() != ours.address()) {
        ByteBuffer written = ByteBuffer.allocate(BLOCK).put(store.devices().read(ours.range()));
        requireReservationValid(); // otherwise the block may belong to another file by now
        ByteBuffer bytes = store.devices().read(theirs.range());
        BounceBuffer.zeroFrom(bytes, located.validBytes() - block * BLOCK);
        for (DirtyRanges.DirtyRange range : parts.rangesOf(block)) {
          bytes.put(range.from(), written, range.from(), range.length());
        }
        if (!writeInPlace(theirs, bytes, located)) {
          return false;
        }
        writtenTo.add(theirs);
        ends.save(block, written, parts.rangesOf(block), 0);
        yielded.put(ours);
      }
    }
    return true;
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
      BlockRun last = lastBlock(now.length());
      BlockRun end = last == null ? null : copyLastBlock(last, now.length(), from);
      long version = now.dataVersion();
      if (end != null) {
        Timestamp time = store.clock().now();
        List<BlockRun> added = List.of(end);
        CommitInput zeros =
            new CommitInput(added, now.length(), time, time, AttributesToCommit.NONE);
        Attributes after = commitOnVersion(now, zeros, added);
        committed.committed(after, added);
        store.listener().changedLocally(inode, after.previousDataVersion(), after.dataVersion());
        version = after.dataVersion();
      } else if (last != null) {
        zeroTail(now);
        flushDevices();
      }
      clear();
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
      BlockMapCache.FileVersion base, CommitInput written, List<BlockRun> added)
      throws IOException {
    flushDevices();
    if (session() != null) {
      requireReservationValid();
    }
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
      commit.addAllWritten(isLast ? changed.toList() : List.of());
      after = send(base, commit, isLast ? written.attributes() : AttributesToCommit.NONE);
      from = to;
    } while (from < runs.size());
    return after;
  }

  private Attributes send(
      BlockMapCache.FileVersion base, CommitBlocks.Builder commit, SetAttributes attributes)
      throws ErrorCodeException {
    SessionId session = session();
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

  /**
   * Returns whether new blocks on a failed volume were abandoned since the last call. Their data
   * goes to another volume when it is written again.
   */
  boolean takeLeftFailedVolume() {
    boolean left = leftFailedVolume;
    leftFailedVolume = false;
    return left;
  }

  /** Abandons the reserved blocks without committing them. */
  void abandon() {
    Set<Integer> avoided = store.meta().avoidedVolumes();
    leftFailedVolume |=
        reserved.stream()
            .flatMap(blocks -> blocks.ranges().stream())
            .anyMatch(range -> avoided.contains(range.volume().value()));
    ReservedBlockPool from = reservedFrom;
    if (from != null) {
      reserved.forEach(blocks -> from.abandon(blocks, store.freshness().writeInFlightMax()));
    }
    clear();
    unflushed = new UnflushedVolumes();
  }
}
