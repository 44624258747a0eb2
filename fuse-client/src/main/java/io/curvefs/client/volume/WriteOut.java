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
 * Writes dirty pages of one file to their blocks. Existing blocks are overwritten in place; holes
 * get reserved blocks. A block is always written whole: its unwritten part is read first, and bytes
 * past the end of the file are zeroed, so that neither another file's data nor stale data of this
 * file is ever exposed. Ownership is verified before each write: by the session for a reserved
 * block, and by a fresh block mapping for a committed one. Single use. Not thread-safe.
 */
final class WriteOut {
  private static final int BLOCK = VolumeLayout.BLOCK_BYTES;
  static final int PAGES_PER_WRITE = Staging.BYTES_MAX / DirtyPages.PAGE_BYTES;

  /**
   * Maximum refreshes of a mapping that expires while the unwritten parts of blocks are being read.
   */
  private static final int RENEWALS_MAX = 3;

  private final VolumeStore store;
  private final InodeId inode;
  private final KnownBlocks committed;
  private final SpacePool pool;

  /** Uncommitted blocks of earlier write-outs. Guarded by the owning writer's ordering lock. */
  private final Runs pending;

  private final PartlyWritten parts;

  /** The session that reserved the pending blocks, or null if there are none. */
  private final @Nullable SessionId owner;

  private final DirtyPages pages;
  private final VolumeDevices.Unflushed unflushed;
  private final TransferWindow writes;

  /** Blocks that this write-out added to the file. */
  private final List<Run> added = new ArrayList<>();

  /** Committed blocks that were overwritten. */
  private final List<Run> overwritten = new ArrayList<>();

  /** The overwritten blocks that were the file's partly filled last block. */
  private final Set<Long> endBlocks = new HashSet<>();

  /** Blocks taken from the pool, in the order of {@link #added}; some may not be written yet. */
  private final List<SpacePool.Taken> taken = new ArrayList<>();

  /** The address after which the next block should preferably be placed; 0 if unknown. */
  private long lastAddress;

  /** Number of blocks that are earmarked and not taken yet. */
  private int promised;

  /**
   * Blocks that are taken and not used yet. All are taken at once, so that this data is contiguous
   * however many other files are written concurrently.
   */
  private final Deque<BlockRange> ready = new ArrayDeque<>();

  private int readyBlocks;

  /** The most recent take, or null if there was none. All ready blocks belong to its session. */
  private SpacePool.@Nullable Taken takenLast;

  /**
   * Creates a write-out.
   *
   * @param pool supplies new blocks
   * @param parts tracks which new blocks are only partly written
   * @param owner the session that reserved the pending blocks, or null if there are none
   * @param unflushed records the volumes written to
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
   * A run of file blocks with its ownership and mapping state.
   *
   * @param valid the number of valid file bytes in the blocks
   * @param of the file version that the mapping belongs to
   */
  private record Place(Run run, Ownership ownership, long valid, KnownBlocks.Version of) {}

  /**
   * The proof that a block may be written.
   *
   * @param session the session that reserved the block, or null if it is committed
   * @param asked for a committed block, the time at which its mapping was requested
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

    /** Whether the mapping is recent enough to start a write. */
    boolean isFresh(VolumeStore store) {
      return session != null || store.freshness().mayChange(asked);
    }
  }

  /**
   * The parts of a run that remain to be written.
   *
   * @param of the file version from which the unwritten bytes were read into the pages, or null if
   *     they do not depend on a version
   */
  private record Writable(List<Run> parts, Ownership ownership, KnownBlocks.@Nullable Version of) {}

  /**
   * Refreshes the mapping of committed blocks if it has expired, for example because the device
   * delayed the write. Other mounts may have written to the blocks since, so their unwritten parts
   * are read again. Blocks that no longer belong to the file are skipped; the commit detects that
   * they were to be overwritten. May run on any thread.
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
   * Writes all pages. No write is in flight when this returns or throws.
   *
   * @param blocksPromised the number of blocks earmarked for these and other pages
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

  /** Returns the number of earmarked blocks that were not taken. */
  int promised() {
    return promised;
  }

  /** Waits for all writes. If submitting them failed, that pending exception takes precedence. */
  private void awaitWrites(boolean allBegun) throws IOException {
    try {
      writes.await();
    } catch (IOException e) {
      if (allBegun) {
        throw e;
      }
    }
  }

  /** Saves the data written in place to the file's current or former last blocks. */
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

  /** Writes consecutive blocks that each contain dirty data. */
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

  /** Maps a range of blocks, including written but uncommitted ones. */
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
   * Fills in the unwritten part of a block in its page.
   *
   * @param isCommitted whether writes to the block are visible to other mounts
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

  /**
   * Reads the unwritten part of a block into its page. May run on any thread, but only on one at a
   * time per block.
   */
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
      // Another mount has freed blocks of this file that were going to be overwritten in place.
      int missing = hole.count() - readyBlocks - promised;
      promised += pool.promise(inode, missing, missing, lastAddress);
    }
    pool.renewPromised(inode, lastAddress);
    int count = promised;
    promised = 0;
    SpacePool.Taken more = pool.take(count, lastAddress);
    if (takenLast != null && readyBlocks > 0 && !more.session().equals(takenLast.session())) {
      taken.add(more); // so that they are returned with the others
      throw VolumeMeta.sessionLost();
    }
    takenLast = more;
    ready.addAll(more.ranges());
    readyBlocks += count;
  }

  /** Removes the given number of blocks from the ready queue. */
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

  /** Submits an asynchronous write of blocks whose pages are now complete. */
  private void begin(Run run, Ownership ownership, KnownBlocks.@Nullable Version of)
      throws IOException {
    writes.awaitPlace(); // this wait may leave the lease in doubt or the mapping expired
    ownership.await(store); // wait here rather than on a shared transfer thread
    Writable known = renewed(run, new Writable(List.of(run), ownership, of));
    unflushed.add(store.devices(), run.range());
    writes.begin(
        () -> {
          ownership.await(store); // the lease may have come into doubt while queued
          ownership.check(store);
          Writable now = renewed(run, known);
          while (!now.parts.isEmpty()) {
            Run part = now.parts.get(0);
            store.devices().write(part.range(), pages.content(part));
            List<Run> rest = now.parts.subList(1, now.parts.size());
            now = new Writable(rest, now.ownership, now.of);
            if (!rest.isEmpty()) { // the mapping may have expired during a slow write
              now = renewed(run.part(part.end(), run.end()), now);
            }
          }
        });
  }
}
