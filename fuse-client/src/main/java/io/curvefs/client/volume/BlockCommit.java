package io.curvefs.client.volume;

import io.curvefs.client.content.AttributesToCommit;
import io.curvefs.client.content.DirtyRanges;
import io.curvefs.client.meta.Attributes;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.BlockExtent;
import io.curvefs.proto.ChunkBlocks;
import io.curvefs.proto.CommitBlocks;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Timestamp;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeLayout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Tracks the blocks of one file written since its last commit, and commits them: verifies that the
 * blocks still belong to the file, and flushes the devices. Guarded by the file's ordering lock.
 */
final class BlockCommit {
  /** Maximum extents in one request, at about 10 bytes each. */
  private static final int EXTENTS_PER_REQUEST = 50_000;

  private static final int BLOCK = VolumeLayout.BLOCK_BYTES;

  private final VolumeStore store;
  private final InodeId inode;
  private final KnownBlocks committed;

  /** Written but uncommitted blocks; modified by this object's owner. */
  private final Runs pending;

  private final Overwritten overwritten;
  private final EndBlocks ends = new EndBlocks();
  private VolumeDevices.Unflushed unflushed = new VolumeDevices.Unflushed();
  private final List<SpacePool.Taken> taken = new ArrayList<>();
  private final PartlyWritten parts = new PartlyWritten();
  private volatile boolean givenUp;

  /** Whether some written data was temporarily missing from the file and had to be rewritten. */
  private boolean restored;

  /** The base version of a commit whose outcome is unknown, or null if there is none. */
  private KnownBlocks.@Nullable Version unanswered;

  /** The pool that the reserved blocks came from, or null if none were reserved. */
  private @Nullable SpacePool takenFrom;

  /**
   * The input of a commit.
   *
   * @param runs blocks that are new to the file
   * @param end the offset after the last written byte
   * @param changed the time of the last write or accompanying attribute change
   * @param attributes attribute changes to commit with the data
   */
  record Written(
      List<Run> runs, long end, Timestamp mtime, Timestamp changed, SetAttributes attributes) {}

  /**
   * The result of a commit.
   *
   * @param added blocks that are new to the file
   * @param wasRestored whether other mounts may have seen the file without some of the written data
   */
  record Committed(Attributes after, List<Run> added, boolean wasRestored) {}

  BlockCommit(VolumeStore store, InodeId inode, KnownBlocks committed, Runs pending) {
    this.store = store;
    this.inode = inode;
    this.committed = committed;
    this.pending = pending;
    this.overwritten = new Overwritten(inode, committed);
  }

  /**
   * Creates a write-out whose blocks {@link #run} will commit. The caller must call {@link #wrote}
   * afterwards.
   *
   * @param from the pool that supplies new blocks
   */
  WriteOut writeOut(DirtyPages pages, SpacePool from) {
    takenFrom = from;
    return new WriteOut(store, inode, committed, from, pending, parts, session(), pages, unflushed);
  }

  /**
   * Records the progress of a write-out, even a partial one.
   *
   * @param in the file's version before the write-out
   */
  void wrote(WriteOut out, KnownBlocks.Version in) {
    taken.addAll(out.taken());
    overwritten.add(out.overwritten(), in);
    out.keepEnds(ends);
  }

  private void flushDevices() throws IOException {
    VolumeDevices.Unflushed flushing = unflushed;
    unflushed = new VolumeDevices.Unflushed();
    store.devices().flush(flushing);
  }

  /** Returns the session that reserved the new blocks, or null if none were reserved. */
  @Nullable SessionId session() {
    return taken.isEmpty() ? null : taken.get(0).session();
  }

  /**
   * Makes the written data durable and visible to other mounts.
   *
   * @param from the pool that supplies the file's new blocks
   * @throws RefusedException EIO if another mount has freed blocks that were written to
   */
  Committed run(Written written, SpacePool from) throws IOException {
    Contention others = new Contention(inode);
    Runs yielded = new Runs();
    List<BlockRange> unused = new ArrayList<>();
    while (true) {
      KnownBlocks.Version base = versionOfOurs(written.end(), others);
      Run end = null;
      Run last = growsOverEnd(base, written.end()) ? lastBlock(base.length()) : null;
      if (last != null) {
        end = copyEnd(last, base.length(), from);
        if (end == null && !zeroInPlace(base)) {
          others.lost();
          continue;
        }
      }
      List<Run> theirs = new ArrayList<>();
      boolean isNow = yieldToOthers(base, yielded, theirs);
      overwritten.add(theirs, base);
      if (isNow) {
        try {
          List<Run> added = toCommit(written.runs(), yielded, end);
          Attributes after = runOn(base, written, added);
          yielded.all().forEach(run -> unused.add(run.range()));
          if (!unused.isEmpty()) {
            from.abandon(taken.get(taken.size() - 1).part(unused), transferMax());
          }
          boolean wasRestored = restored;
          clear();
          return new Committed(after, added, wasRestored);
        } catch (RefusedException e) {
          if (givenUp) {
            throw e;
          }
          others.lost(e);
          committed.forget();
        }
      } else {
        others.lost();
      }
      if (end != null) {
        unused.add(end.range()); // copied from an outdated version
      }
    }
  }

  private void clear() {
    taken.clear();
    parts.clear();
    overwritten.clear();
    ends.clear();
    restored = false;
    unanswered = null;
  }

  /**
   * After {@link #run} has failed, returns the base version of its in-doubt request, or null if the
   * request was not applied.
   */
  KnownBlocks.@Nullable Version unanswered() {
    return unanswered;
  }

  /**
   * Copies data that was written in place and may be missing from the file's current version.
   * Thread-safe.
   */
  void copyEnds(long offset, int length, List<DirtyPages.Copied> into) {
    ends.copy(offset, length, into);
  }

  private static List<Run> toCommit(List<Run> written, Runs yielded, @Nullable Run end) {
    if (yielded.isEmpty() && end == null) {
      return written;
    }
    Runs runs = Runs.of(written);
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
  private KnownBlocks.Version versionOfOurs(long end, Contention others) throws IOException {
    while (true) {
      KnownBlocks.Version now = committed.version();
      List<Overwritten.Doubtful> doubtful = overwritten.doubtful(now, ends);
      if (doubtful != null && doubtful.isEmpty()) {
        return now;
      }
      if (doubtful != null && writeAgain(now, end, doubtful)) {
        overwritten.writtenAgain(doubtful);
        restored = true;
        return now;
      }
      others.lost();
    }
  }

  /**
   * Whether the file grows past a partly valid last block that this mount has not written.
   *
   * @param end the offset after the last written byte
   */
  private boolean growsOverEnd(KnownBlocks.Version now, long end) {
    long block = now.length() / BLOCK;
    boolean written = pending.covers(block) || overwritten.covers(block);
    return end > now.length() && now.length() % BLOCK != 0 && !written;
  }

  /**
   * Returns the committed, partly filled last block of a file of this length, or null if there is
   * none.
   */
  private @Nullable Run lastBlock(long length) throws RefusedException {
    if (length % BLOCK == 0) {
      return null;
    }
    Run last = committed.locateToWrite(length / BLOCK, length / BLOCK + 1).runs().get(0);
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
  private @Nullable Run copyEnd(Run last, long length, SpacePool from) throws IOException {
    ByteBuffer content = store.devices().read(last.range());
    Staging.zeroFrom(content, length % BLOCK);
    SpacePool.Taken one = from.spare(inode, last.address());
    if (one == null) {
      return null;
    }
    takenFrom = from;
    taken.add(one);
    if (!one.session().equals(session())) {
      throw VolumeMeta.sessionLost();
    }
    Run copy = new Run(last.fileBlock(), 1, one.ranges().get(0).address());
    unflushed.add(store.devices(), copy.range());
    requireOurs();
    store.devices().write(copy.range(), content);
    return copy;
  }

  /**
   * Checks that the session that reserved the blocks is still current; waits while its lease is in
   * doubt.
   */
  private void requireOurs() throws RefusedException {
    SessionId owner = Objects.requireNonNull(session());
    store.meta().awaitVerdictOn(owner);
    store.meta().requireCurrent(owner);
  }

  /**
   * Zeroes the tail of the last block in place; the fallback for a full volume.
   *
   * @return whether the file stayed at this version; if not, the caller retries with the newer one
   */
  private boolean zeroInPlace(KnownBlocks.Version base) throws IOException {
    committed.forget(); // if the end has moved, another mount may have written past the old end
    KnownBlocks.Version fresh = committed.version();
    zeroTail(fresh);
    return fresh.equals(base) && committed.version().equals(fresh);
  }

  /**
   * Zeroes the file's last block, if any, past the end of the file. Does nothing if the file's
   * version has changed.
   */
  private void zeroTail(KnownBlocks.Version now) throws IOException {
    if (now.length() % BLOCK == 0) {
      return;
    }
    long block = now.length() / BLOCK;
    KnownBlocks.Located located = committed.locateToWrite(block, block + 1);
    Run last = located.runs().get(0);
    if (located.of().equals(now) && !last.isHole() && !pending.covers(block)) {
      ByteBuffer content = store.devices().read(last.range());
      Staging.zeroFrom(content, now.length() % BLOCK);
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
  private boolean writeInPlace(Run block, ByteBuffer bytes, KnownBlocks.Located known)
      throws IOException {
    unflushed.add(store.devices(), block.range());
    boolean writable =
        store.freshness().mayChange(known.asked())
            || committed.locateToWrite(block.fileBlock(), block.end()).of().equals(known.of());
    if (writable) {
      store.devices().write(block.range(), bytes);
    }
    return writable;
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
  private boolean writeAgain(KnownBlocks.Version now, long end, List<Overwritten.Doubtful> blocks)
      throws IOException {
    for (Overwritten.Doubtful doubtful : blocks) {
      Run place = doubtful.place();
      KnownBlocks.Located located = committed.locateToWrite(place.fileBlock(), place.end());
      if (!located.of().equals(now)) {
        return false;
      }
      ByteBuffer bytes = store.devices().read(place.range());
      ByteBuffer before = ByteBuffer.allocate(BLOCK).put(0, bytes, 0, BLOCK);
      if (end > now.length()) {
        Staging.zeroFrom(bytes, now.length() - place.fileBlock() * BLOCK);
      }
      ends.copy(place.fileBlock(), doubtful.behind(), bytes);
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
  private boolean yieldToOthers(KnownBlocks.Version now, Runs yielded, List<Run> writtenTo)
      throws IOException {
    for (long block : parts.blocks()) {
      KnownBlocks.Located located = committed.locateToWrite(block, block + 1);
      if (!located.of().equals(now)) {
        return false;
      }
      Run theirs = located.runs().get(0);
      Run ours = pending.at(block);
      if (!theirs.isHole() && !ours.isHole() && theirs.address() != ours.address()) {
        ByteBuffer written = ByteBuffer.allocate(BLOCK).put(store.devices().read(ours.range()));
        requireOurs(); // otherwise the block may belong to another file by now
        ByteBuffer bytes = store.devices().read(theirs.range());
        Staging.zeroFrom(bytes, located.valid() - block * BLOCK);
        for (DirtyRanges.Range range : parts.of(block)) {
          bytes.put(range.from(), written, range.from(), range.length());
        }
        if (!writeInPlace(theirs, bytes, located)) {
          return false;
        }
        writtenTo.add(theirs);
        ends.keep(block, written, parts.of(block), 0);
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
   * @throws RefusedException CHANGED if another mount changed the file first
   */
  long zeroBehindEnd(KnownBlocks.Version now, SpacePool from) throws IOException {
    boolean done = false;
    try {
      Run last = lastBlock(now.length());
      Run end = last == null ? null : copyEnd(last, now.length(), from);
      long version = now.dataVersion();
      if (end != null) {
        Timestamp time = store.clock().now();
        List<Run> added = List.of(end);
        Written zeros = new Written(added, now.length(), time, time, AttributesToCommit.NONE);
        Attributes after = runOn(now, zeros, added);
        committed.committed(after, added);
        store.listener().changedHere(inode, after.dataVersion());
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
        committed.forget();
      }
    }
  }

  /**
   * Commits the written blocks on top of one file version. If this takes several requests, each
   * extends the length to cover its blocks, because blocks past the end of the file are treated as
   * invalid.
   *
   * @throws RefusedException CHANGED if the file's version has changed; nothing was committed
   */
  private Attributes runOn(KnownBlocks.Version base, Written written, List<Run> added)
      throws IOException {
    flushDevices();
    if (session() != null) {
      requireOurs();
    }
    Attributes after = null;
    List<Run> runs = inChunks(added);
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
      after = send(base, commit, isLast ? written.attributes() : AttributesToCommit.NONE);
      from = to;
    } while (from < runs.size());
    return after;
  }

  private Attributes send(
      KnownBlocks.Version base, CommitBlocks.Builder commit, SetAttributes attributes)
      throws RefusedException {
    SessionId session = session();
    unanswered = base;
    try {
      return store.meta().commit(commit, attributes, session);
    } catch (RefusedException e) {
      boolean expired =
          (e.refusal() == Refusal.EIO || e.refusal() == Refusal.NOT_RESERVED)
              && session != null
              && store.meta().isOver(session);
      if (commit.hasBasedOn() && (expired || e.refusal() == Refusal.CHANGED)) {
        unanswered = null; // the first request was rejected, so nothing was applied
      }
      throw expired ? VolumeMeta.sessionLost() : e;
    }
  }

  /** Splits runs at chunk boundaries. */
  private static List<Run> inChunks(List<Run> runs) {
    List<Run> cut = new ArrayList<>();
    for (Run run : runs) {
      for (long at = run.fileBlock(); at < run.end(); ) {
        long end =
            Math.min(run.end(), (at / KnownBlocks.CHUNK_BLOCKS + 1) * KnownBlocks.CHUNK_BLOCKS);
        cut.add(run.part(at, end));
        at = end;
      }
    }
    return cut;
  }

  /** Groups runs by chunk for a commit request. No run may cross a chunk boundary. */
  static Collection<ChunkBlocks.Builder> byChunk(List<Run> runs) {
    Map<Integer, ChunkBlocks.Builder> chunks = new TreeMap<>();
    for (Run run : runs) {
      int index = (int) (run.fileBlock() / KnownBlocks.CHUNK_BLOCKS);
      chunks
          .computeIfAbsent(index, i -> ChunkBlocks.newBuilder().setIndex(i))
          .addBlocks(
              BlockExtent.newBuilder()
                  .setChunkBlock((int) (run.fileBlock() % KnownBlocks.CHUNK_BLOCKS))
                  .setCount(run.count())
                  .setAddress(run.address()));
    }
    return chunks.values();
  }

  /**
   * Cancels the commit. The last close has reported the data as lost, so it must not overwrite
   * later writes. Thread-safe.
   */
  void giveUp() {
    givenUp = true;
  }

  void requireWanted() throws RefusedException {
    if (givenUp) {
      throw new RefusedException(
          Refusal.EIO, "the written data was discarded when the file was closed");
    }
  }

  /** Returns the time after which no block write can still be in flight. */
  private Duration transferMax() {
    return store.freshness().transferMax().multipliedBy(2);
  }

  /** Abandons the reserved blocks without committing them. */
  void abandon() {
    SpacePool from = takenFrom;
    if (from != null) {
      taken.forEach(blocks -> from.abandon(blocks, transferMax()));
    }
    clear();
    unflushed = new VolumeDevices.Unflushed();
  }
}
