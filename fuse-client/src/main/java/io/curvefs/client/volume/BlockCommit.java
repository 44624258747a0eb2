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
 * What of one file was written to its blocks since its last commit, and how it is committed: it is
 * made sure that the blocks are still the file's, and the devices are flushed. Guarded by the
 * file's order.
 */
final class BlockCommit {
  /** Of one request: some 10 bytes each. */
  private static final int EXTENTS_PER_REQUEST = 50_000;

  private static final int BLOCK = VolumeLayout.BLOCK_BYTES;

  private final VolumeStore store;
  private final InodeId inode;
  private final KnownBlocks committed;

  /** Blocks that are written and not committed: its owner changes them. */
  private final Runs pending;

  private final Overwritten overwritten;
  private final EndBlocks ends = new EndBlocks();
  private VolumeDevices.Unflushed unflushed = new VolumeDevices.Unflushed();
  private final List<SpacePool.Taken> taken = new ArrayList<>();
  private final PartlyWritten parts = new PartlyWritten();
  private volatile boolean givenUp;

  /** Some of what was written was missing in the file for a while. */
  private boolean restored;

  /** The version that a commit without an answer was based on; null: there is none. */
  private KnownBlocks.@Nullable Version unanswered;

  /** Where these come from; null: there are none. */
  private @Nullable SpacePool takenFrom;

  /**
   * What to commit.
   *
   * @param runs blocks that the file did not have
   * @param end where the last written byte ends
   * @param changed when it was written, or an attribute was set that goes with it
   * @param attributes that go with it
   */
  record Written(
      List<Run> runs, long end, Timestamp mtime, Timestamp changed, SetAttributes attributes) {}

  /**
   * What became of it.
   *
   * @param added blocks that the file did not have before
   * @param wasRestored whether others may have seen the file without some of what was written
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
   * A write-out to be {@link #run} with this; {@link #wrote} follows.
   *
   * @param from where new blocks come from
   */
  WriteOut writeOut(DirtyPages pages, SpacePool from) {
    takenFrom = from;
    return new WriteOut(store, inode, committed, from, pending, parts, session(), pages, unflushed);
  }

  /**
   * Notes what a write-out has done, as far as it came.
   *
   * @param in the version of the file before it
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

  /** The session that has reserved what was taken; null: nothing was. */
  @Nullable SessionId session() {
    return taken.isEmpty() ? null : taken.get(0).session();
  }

  /**
   * Makes it durable and visible to others.
   *
   * @param from where the file's new blocks come from
   * @throws RefusedException EIO when another mount has freed blocks that were written to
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
        unused.add(end.range()); // a copy of an older version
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

  /** After {@link #run} has failed: what its request was based on; null: it was not applied. */
  KnownBlocks.@Nullable Version unanswered() {
    return unanswered;
  }

  /** What was written in place, and may not be in the file as it is now. Any thread. */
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
   * The version of the file that a commit can be made on: the blocks that were overwritten are
   * still the file's, and hold what was written.
   *
   * @param end where the last written byte ends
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
   * Whether the file becomes longer behind a block of which only the beginning is valid.
   *
   * @param end where the last written byte ends
   */
  private boolean growsOverEnd(KnownBlocks.Version now, long end) {
    long block = now.length() / BLOCK;
    boolean written = pending.covers(block) || overwritten.covers(block);
    return end > now.length() && now.length() % BLOCK != 0 && !written;
  }

  /** The committed block that a file of this length ends within; null: there is none. */
  private @Nullable Run lastBlock(long length) throws RefusedException {
    if (length % BLOCK == 0) {
      return null;
    }
    Run last = committed.locateToWrite(length / BLOCK, length / BLOCK + 1).runs().get(0);
    return last.isHole() ? null : last;
  }

  /**
   * For a file that is to become longer: takes a new block for a copy of its last one, with zeros
   * behind the end. The next commit puts it in the place of that. In place nothing is zeroed, for
   * another mount may be appending there.
   *
   * @param length of the file
   * @return the copy; null: there is no block for it, the volume is full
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

  /** Of what was taken; waits while the session's lease is in doubt. */
  private void requireOurs() throws RefusedException {
    SessionId owner = Objects.requireNonNull(session());
    store.meta().awaitVerdictOn(owner);
    store.meta().requireCurrent(owner);
  }

  /**
   * On a full volume the last block gets its zeros where it is.
   *
   * @return whether that is done of this version; else the next is to be looked at
   */
  private boolean zeroInPlace(KnownBlocks.Version base) throws IOException {
    committed.forget(); // behind an end that has moved since, another mount may have written
    KnownBlocks.Version fresh = committed.version();
    zeroTail(fresh);
    return fresh.equals(base) && committed.version().equals(fresh);
  }

  /**
   * Zeros from the file's end to the end of its block, if there is one. Nothing when the file is
   * another version by now.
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
   * Writes to a committed block, of which the rest was read before. When that was long ago the file
   * must still be the same version: else others may have written to the block.
   *
   * @return whether it was written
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
   * Writes again what blocks that the file ended in may lack since another mount has changed it.
   *
   * @param end where the last written byte ends: if the file becomes longer, what is behind its end
   *     now must be zeros; if not, another mount may be appending there
   * @return whether they are the file's in this version; else the next is to be looked at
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
   * Another mount may have committed blocks where new ones are to be of which only a part was
   * written here: that part goes into theirs, which stay the file's.
   *
   * @param yielded gets our blocks that are not needed then
   * @param writtenTo gets theirs
   * @return whether that is so in this version of the file; else the next is to be looked at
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
        requireOurs(); // else they may be another file's by now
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
   * Before a file gets a longer length: what lies behind its end is old, and becomes zeros. Nothing
   * else is uncommitted.
   *
   * @return the data version of which that is done
   * @throws RefusedException CHANGED when another mount was faster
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
   * Commits what was written over one version of the file. Where that takes several requests, the
   * file is always as long as what it has: what lies behind its end would be taken for void.
   *
   * @throws RefusedException CHANGED when the file is another version by now; nothing was committed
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
              .setChanged(written.changed()); // programs have seen it, and must not see it change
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
        unanswered = null; // the first request was refused, so nothing was applied
      }
      throw expired ? VolumeMeta.sessionLost() : e;
    }
  }

  /** Runs that end with their chunk. */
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

  /** Runs that end with their chunk, as a commit names them. */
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
   * The last who had the file open was told that this is lost: it must not overtake what is written
   * from now on. Any thread.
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

  /** After that no write to a block is under way. */
  private Duration transferMax() {
    return store.freshness().transferMax().multipliedBy(2);
  }

  /** What was taken is not going to be committed. */
  void abandon() {
    SpacePool from = takenFrom;
    if (from != null) {
      taken.forEach(blocks -> from.abandon(blocks, transferMax()));
    }
    clear();
    unflushed = new VolumeDevices.Unflushed();
  }
}
