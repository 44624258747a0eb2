package io.curvefs.client.volume;

import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeLayout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Brings written pages of one file to their blocks. Blocks that the file has are overwritten where
 * they are; for the others reserved ones are taken. A block is always written whole: what of it was
 * not written is read first, and what lies behind the end of the file becomes zeros, so that
 * neither another file's bytes nor older ones of this file can ever be seen. Before each write it
 * is made sure that the block is still ours: of a reserved one by the session, of a committed one
 * by an answer that says so and is not old. One thread, for one use.
 */
final class WriteOut {
  private static final int BLOCK = VolumeLayout.BLOCK_BYTES;
  static final int PAGES_PER_WRITE = Staging.BYTES_MAX / DirtyPages.PAGE_BYTES;

  /** Reads of what was not written that take so long that the answer is old after them. */
  private static final int RENEWALS_MAX = 3;

  private final VolumeStore store;
  private final InodeId inode;
  private final KnownBlocks committed;
  private final SpacePool pool;

  /** Blocks of earlier write-outs that are not committed. Guarded by its owner's order. */
  private final Runs pending;

  private final PartlyWritten parts;

  /** Whose these are; null: there are none. */
  private final @Nullable SessionId owner;

  private final DirtyPages pages;
  private final VolumeDevices.Unflushed unflushed;
  private final TransferWindow writes;

  /** Blocks that the file did not have, and has now. */
  private final List<Run> added = new ArrayList<>();

  /** Committed blocks that were written to. */
  private final List<Run> overwritten = new ArrayList<>();

  /** Of these, the ones that the file ended in. */
  private final Set<Long> endBlocks = new HashSet<>();

  /** Blocks that were taken, in the order of {@link #added}; some may not be written yet. */
  private final List<SpacePool.Taken> taken = new ArrayList<>();

  /** Address of the block behind which the next one is best; 0: not known. */
  private long lastAddress;

  /** Blocks that are promised and not taken yet. */
  private int promised;

  /**
   * Blocks that are taken and not used yet: all at once, so that what is written here lies together
   * however many other files are written at the same time.
   */
  private final Deque<BlockRange> ready = new ArrayDeque<>();

  private int readyBlocks;

  /** What was taken last; null: nothing. All that is ready is of its session. */
  private SpacePool.@Nullable Taken takenLast;

  /**
   * @param pool where new blocks come from
   * @param parts of which of these only a part was written
   * @param owner session that has reserved what is pending; null: nothing is
   * @param unflushed notes what is written
   */
  WriteOut(
      VolumeStore store,
      InodeId inode,
      KnownBlocks committed,
      SpacePool pool,
      Runs pending,
      PartlyWritten parts,
      @Nullable SessionId owner,
      DirtyPages pages,
      VolumeDevices.Unflushed unflushed) {
    this.store = store;
    this.inode = inode;
    this.committed = committed;
    this.pool = pool;
    this.pending = pending;
    this.parts = parts;
    this.owner = owner;
    this.pages = pages;
    this.unflushed = unflushed;
    this.writes = new TransferWindow(store.transfers());
  }

  List<Run> added() {
    return added;
  }

  List<Run> overwritten() {
    return overwritten;
  }

  List<SpacePool.Taken> taken() {
    return taken;
  }

  /**
   * A run of the file and what is known of it.
   *
   * @param valid bytes of the file that its blocks hold
   * @param of the version of the file that was asked for them
   */
  private record Place(Run run, Ownership ownership, long valid, KnownBlocks.Version of) {}

  /**
   * Whose a block is.
   *
   * @param session that has reserved it; null: it is committed
   * @param asked of a committed block, when it was asked whose it is
   */
  private record Ownership(@Nullable SessionId session, long asked) {
    /** Waits while the session's lease is in doubt. */
    void await(VolumeStore store) throws RefusedException {
      if (session != null) {
        store.meta().awaitVerdictOn(session);
      }
    }

    void check(VolumeStore store) throws RefusedException {
      if (session != null) {
        store.meta().requireCurrent(session);
      }
    }

    /** Whether it was not asked so long ago that a write may not begin. */
    boolean isFresh(VolumeStore store) {
      return session != null || store.freshness().mayChange(asked);
    }
  }

  /**
   * What of a run is to be written.
   *
   * @param of the version of the file as of which its bytes are in their pages; null: they do not
   *     depend on it
   */
  private record Writable(List<Run> parts, Ownership ownership, KnownBlocks.@Nullable Version of) {}

  /**
   * Asks again whose committed blocks are, when that was long ago: the device may have kept the
   * write waiting. Others may have written to them since, so what was not written here is read
   * again. Those that are not the file's any more are left out; the commit finds that they were to
   * be overwritten. Any thread.
   */
  private Writable renewed(Run run, Writable known) throws IOException {
    Writable now = known;
    for (int tries = 0; !now.ownership.isFresh(store); tries++) {
      if (tries == RENEWALS_MAX) {
        throw new RefusedException(Refusal.BUSY, "the volume is too slow to be written to");
      }
      KnownBlocks.Located located = committed.locateToWrite(run.fileBlock(), run.end());
      List<Run> same =
          located.runs().stream()
              .filter(part -> part.equals(run.part(part.fileBlock(), part.end())))
              .toList();
      if (!located.of().equals(now.of)) {
        for (Run part : same) {
          fillAgain(part, located.valid());
        }
      }
      now = new Writable(same, new Ownership(null, located.asked()), located.of());
    }
    return now;
  }

  private void fillAgain(Run run, long fileValid) throws IOException {
    for (long block = run.fileBlock(); block < run.end(); block++) {
      if (!pages.isWhole(block)) {
        fill(block, run, fileValid);
      }
    }
  }

  /**
   * Writes everything. No write is under way any more when this ends, however it does.
   *
   * @param blocksPromised for these pages and others
   */
  void run(int blocksPromised) throws IOException {
    promised = blocksPromised;
    boolean begun = false;
    try {
      for (List<Long> neighbours : pages.neighbours(PAGES_PER_WRITE)) {
        writePages(neighbours.get(0), neighbours.size());
      }
      begun = true;
    } finally {
      putBackReady();
      awaitWrites(begun);
    }
  }

  private void putBackReady() {
    if (takenLast != null && readyBlocks > 0) {
      pool.putBack(takenLast.part(List.copyOf(ready)));
      promised += readyBlocks;
      readyBlocks = 0;
    }
  }

  /** Promised blocks that were not taken. */
  int promised() {
    return promised;
  }

  /** A failure to begin, which is on its way, is the one that counts. */
  private void awaitWrites(boolean allBegun) throws IOException {
    try {
      writes.await();
    } catch (IOException e) {
      if (allBegun) {
        throw e;
      }
    }
  }

  /** Keeps what was written in place to blocks that the file ended in, or did before. */
  void keepEnds(EndBlocks ends) {
    Set<Long> blocks = new HashSet<>(endBlocks);
    blocks.addAll(ends.blocks());
    for (long block : blocks) {
      if (overwritten.stream().anyMatch(run -> run.fileBlock() <= block && block < run.end())) {
        pages.keepIn(ends, block);
      }
    }
  }

  private void writePages(long firstPage, int count) throws IOException {
    long from = firstPage * DirtyPages.PAGE_BLOCKS;
    long to = from + (long) count * DirtyPages.PAGE_BLOCKS;
    long begin = -1;
    for (long block = from; block <= to; block++) {
      boolean dirty = block < to && pages.touches(block);
      if (dirty && begin < 0) {
        begin = block;
      } else if (!dirty && begin >= 0) {
        writeBlocks(begin, block);
        begin = -1;
      }
    }
  }

  /** Neighbouring blocks of which each has something written. */
  private void writeBlocks(long from, long to) throws IOException {
    for (Place place : locate(from, to)) {
      Run run = place.run;
      if (run.isHole()) {
        writeNew(run);
      } else {
        if (place.ownership.session == null) {
          overwritten.add(run);
          long length = place.of.length();
          long end = length / BLOCK;
          if (length % BLOCK != 0 && run.fileBlock() <= end && end < run.end()) {
            endBlocks.add(end);
          }
        }
        for (long block = run.fileBlock(); block < run.end(); block++) {
          complete(block, run, place.valid, place.ownership.session == null);
        }
        begin(run, place.ownership, place.of);
        lastAddress = run.address() + run.count() - 1;
      }
    }
  }

  /** Where blocks are, those that are written and not committed included. */
  private List<Place> locate(long from, long to) throws IOException {
    KnownBlocks.Located below = committed.locateToWrite(from, to);
    Ownership committedOnes = new Ownership(null, below.asked());
    List<Place> places = new ArrayList<>();
    for (Run over : pending.within(from, to)) {
      if (!over.isHole()) {
        if (owner == null) {
          throw new IllegalStateException("pending blocks have no owner");
        }
        places.add(new Place(over, new Ownership(owner, 0), Long.MAX_VALUE, below.of()));
        continue;
      }
      for (Run run : below.runs()) {
        long begin = Math.max(run.fileBlock(), over.fileBlock());
        long end = Math.min(run.end(), over.end());
        if (begin < end) {
          places.add(new Place(run.part(begin, end), committedOnes, below.valid(), below.of()));
        }
      }
    }
    return places;
  }

  /**
   * Puts into the page what of a block was not written.
   *
   * @param isCommitted whether others see what is written to it
   */
  private void complete(long block, Run where, long fileValid, boolean isCommitted)
      throws IOException {
    if (pages.isWhole(block)) {
      parts.whole(block);
      return;
    }
    if (!isCommitted) {
      parts.add(block, where.isHole(), pages.writtenOf(block), DirtyPages.withinPage(block));
    }
    fill(block, where, fileValid);
  }

  /** Reads what of a block was not written into the page. Any thread, one at a time for a block. */
  private void fill(long block, Run where, long fileValid) throws IOException {
    long valid = where.isHole() ? 0 : fileValid - block * BLOCK;
    ByteBuffer before =
        valid > 0 ? store.devices().read(where.part(block, block + 1).range()) : Staging.of(BLOCK);
    Staging.zeroFrom(before, valid);
    pages.fill(block, before);
  }

  private void takePromised(Run hole) throws IOException {
    if (lastAddress == 0 && hole.fileBlock() > 0) {
      Run before = locate(hole.fileBlock() - 1, hole.fileBlock()).get(0).run;
      lastAddress = before.isHole() ? 0 : before.address();
    }
    while (readyBlocks + promised < hole.count()) {
      // Somebody has freed blocks of this file that were there when they were to be overwritten.
      int missing = hole.count() - readyBlocks - promised;
      promised += pool.promise(inode, missing, missing, lastAddress);
    }
    pool.renewPromised(inode, lastAddress);
    int count = promised;
    promised = 0;
    SpacePool.Taken more = pool.take(count, lastAddress);
    if (takenLast != null && readyBlocks > 0 && !more.session().equals(takenLast.session())) {
      taken.add(more); // to be given back with the others
      throw VolumeMeta.sessionLost();
    }
    takenLast = more;
    ready.addAll(more.ranges());
    readyBlocks += count;
  }

  /** So many of the blocks that are ready. */
  private SpacePool.Taken use(int count) {
    List<BlockRange> used = new ArrayList<>();
    for (int left = count; left > 0; ) {
      BlockRange next = ready.remove();
      int some = Math.min(left, next.count());
      used.add(next.part(0, some));
      if (some < next.count()) {
        ready.addFirst(next.part(some, next.count() - some));
      }
      left -= some;
    }
    readyBlocks -= count;
    return Objects.requireNonNull(takenLast).part(used);
  }

  private void writeNew(Run hole) throws IOException {
    if (readyBlocks < hole.count()) {
      takePromised(hole);
    }
    SpacePool.Taken blocks = use(hole.count());
    taken.add(blocks);
    SessionId first = owner != null ? owner : taken.get(0).session();
    if (!first.equals(blocks.session())) {
      throw VolumeMeta.sessionLost();
    }
    for (long block = hole.fileBlock(); block < hole.end(); block++) {
      complete(block, hole, 0, false);
    }
    Ownership reserved = new Ownership(blocks.session(), 0);
    long fileBlock = hole.fileBlock();
    for (BlockRange range : blocks.ranges()) {
      Run run = new Run(fileBlock, range.count(), range.address());
      begin(run, reserved, null);
      added.add(run);
      fileBlock = run.end();
      lastAddress = range.address() + range.count() - 1;
    }
  }

  /** Writes the bytes of blocks, which are whole in their pages by now, on another thread. */
  private void begin(Run run, Ownership ownership, KnownBlocks.@Nullable Version of)
      throws IOException {
    writes.awaitPlace(); // the lease may be in doubt after that, or the answer old
    ownership.await(store); // here rather than on a thread that others need
    Writable known = renewed(run, new Writable(List.of(run), ownership, of));
    unflushed.add(store.devices(), run.range());
    writes.begin(
        () -> {
          ownership.await(store); // it may have come to that in the queue
          ownership.check(store);
          Writable now = renewed(run, known);
          while (!now.parts.isEmpty()) {
            Run part = now.parts.get(0);
            store.devices().write(part.range(), pages.content(part));
            List<Run> rest = now.parts.subList(1, now.parts.size());
            now = new Writable(rest, now.ownership, now.of);
            if (!rest.isEmpty()) { // the device may have taken long
              now = renewed(run.part(part.end(), run.end()), now);
            }
          }
        });
  }
}
