package io.curvefs.client.file.volume;

import io.curvefs.client.file.IoAction;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeLayout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Objects;
import java.util.function.LongFunction;
import java.util.function.LongPredicate;
import java.util.stream.LongStream;
import org.jspecify.annotations.Nullable;

/**
 * Writes dirty pages of one file to their blocks. Existing blocks are overwritten in place; holes
 * get reserved blocks. A block is always written whole: its unwritten part is read first, and bytes
 * past the end of the file are zeroed, so that neither another file's data nor stale data of this
 * file is ever exposed. Ownership is verified before each write: by the session for a reserved
 * block, and by a fresh block mapping for a committed one. Single use. Not thread-safe.
 */
final class PageFlusher {
  private static final int BLOCK = VolumeLayout.BLOCK_BYTES;
  private static final ByteBuffer ZEROS = ByteBuffer.allocate(BLOCK);
  static final int PAGES_PER_WRITE = BounceBuffer.BYTES_MAX / DirtyPages.PAGE_BYTES;

  /**
   * Maximum refreshes of a mapping that expires while the unwritten parts of blocks are being read.
   */
  private static final int RENEWALS_MAX = 3;

  private final VolumeIoContext store;
  private final InodeId inode;
  private final BlockMapCache committed;
  private final ReservedBlockPool pool;

  private final WrittenBlocks written;
  private final ServedBytes served;

  /** The session that reserved the pending blocks, or null if there are none. */
  private final @Nullable SessionId owner;

  private final DirtyPages pages;
  private final long appendsFrom;
  private final IoAction overwriteCheck;
  private final ParallelTransferRunner writes;

  /** Blocks that this write-out added to the file. */
  private final List<BlockRun> added = new ArrayList<>();

  /** Committed blocks that were overwritten. */
  private final List<BlockRun> overwritten = new ArrayList<>();

  /** No other mount may become the sole writer of a block while it is being overwritten. */
  private final List<WriteIntents.Permit> permits = new ArrayList<>();

  /** Blocks taken from the pool, in the order of {@link #added}; some may not be written yet. */
  private final List<ReservedRanges> taken = new ArrayList<>();

  /** The address after which the next block should preferably be placed; 0 if unknown. */
  private long lastAddress;

  /** Number of blocks that are earmarked and not taken yet. */
  private int earmarked;

  /**
   * Blocks that are taken and not used yet. All are taken at once, so that this data is contiguous
   * however many other files are written concurrently.
   */
  private final Deque<BlockRange> ready = new ArrayDeque<>();

  private int readyBlocks;

  /** The most recent take, or null if there was none. All ready blocks belong to its session. */
  private @Nullable ReservedRanges takenLast;

  /**
   * @param pool supplies new blocks
   * @param overwriteCheck see {@link UncommittedVolumeWrites#requireMayOverwrite}
   */
  PageFlusher(
      VolumeIoContext store,
      InodeId inode,
      BlockMapCache committed,
      ReservedBlockPool pool,
      WrittenBlocks written,
      ServedBytes served,
      UncommittedVolumeWrites.WriteOut batch,
      IoAction overwriteCheck) {
    this.overwriteCheck = overwriteCheck;
    this.store = store;
    this.inode = inode;
    this.committed = committed;
    this.pool = pool;
    this.written = written;
    this.served = served;
    this.owner = written.session();
    this.pages = batch.pages();
    this.earmarked = batch.earmarked();
    this.appendsFrom = batch.appendsFrom();
    this.writes = new ParallelTransferRunner(store.transfers(), store.scheduler());
  }

  List<BlockRun> added() {
    return added;
  }

  List<BlockRun> overwritten() {
    return overwritten;
  }

  List<ReservedRanges> taken() {
    return taken;
  }

  /**
   * A run of file blocks with its ownership and mapping state.
   *
   * @param valid the number of valid file bytes in the blocks
   * @param version the file version that the mapping belongs to
   */
  private record MappedRun(
      BlockRun run, BlockOwnership ownership, long valid, BlockMapCache.FileVersion version) {}

  /**
   * The proof that a block may be written.
   *
   * @param session the session that reserved the block, or null if it is committed
   * @param requestedAt for a committed block, the time at which its mapping was requested
   */
  private record BlockOwnership(@Nullable SessionId session, long requestedAt) {
    /** Waits while the session's lease is in doubt. */
    void await(VolumeIoContext store) throws ErrorCodeException {
      if (session != null) {
        store.meta().awaitSessionResolved(session);
      }
    }

    void check(VolumeIoContext store) throws ErrorCodeException {
      if (session != null) {
        store.meta().requireCurrent(session);
      }
    }

    /** Whether the mapping is recent enough to start a write. */
    boolean isFresh(VolumeIoContext store) {
      return session != null || store.freshness().mayChange(requestedAt);
    }
  }

  /**
   * The parts of a run that remain to be written.
   *
   * @param version the file version from which the unwritten bytes were read into the pages, or
   *     null if they do not depend on a version
   */
  private record WritableParts(
      List<BlockRun> parts,
      BlockOwnership ownership,
      BlockMapCache.@Nullable FileVersion version) {}

  /**
   * Refreshes the mapping of committed blocks if it has expired, for example because the device
   * delayed the write. Other mounts may have written to the blocks since, so their unwritten parts
   * are read again. Blocks that no longer belong to the file are skipped; the commit detects that
   * they were to be overwritten. May run on any thread.
   */
  private WritableParts refreshed(BlockRun run, WritableParts known) throws IOException {
    WritableParts now = known;
    for (int tries = 0; !now.ownership.isFresh(store); tries++) {
      if (tries == RENEWALS_MAX) {
        throw new ErrorCodeException(ErrorCode.BUSY, "the volume is too slow to be written to");
      }
      BlockMapCache.BlockMapping located = committed.locateToWrite(run.fileBlock(), run.end());
      List<BlockRun> same =
          located.runs().stream()
              .filter(part -> part.equals(run.part(part.fileBlock(), part.end())))
              .toList();
      if (!located.version().equals(now.version)) {
        for (BlockRun part : same) {
          fillUnwritten(part, located.validBytes(), located.version());
        }
      }
      overwriteCheck.run();
      now =
          new WritableParts(
              same, new BlockOwnership(null, located.requestedAt()), located.version());
    }
    return now;
  }

  private void fillUnwritten(BlockRun run, long fileValid, BlockMapCache.FileVersion version)
      throws IOException {
    long begin = run.fileBlock();
    for (long block = begin; block <= run.end(); block++) {
      if (block == run.end() || !needsFill(block, version)) {
        if (begin < block) {
          fill(run.part(begin, block), fileValid, version);
        }
        begin = block + 1;
      }
    }
  }

  private boolean needsFill(long block, BlockMapCache.FileVersion version) {
    return !pages.isWhole(block)
        && !(pages.isAllWritten(block)
            && served.isUnchanged(pages.repeatedVersion(block), version.dataVersion()));
  }

  /** Writes all pages. No write is in flight when this returns or throws. */
  void run() throws IOException {
    pool.keepWindow(inode);
    boolean begun = false;
    try {
      for (List<Long> neighbours : pages.contiguousBatches(PAGES_PER_WRITE)) {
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
      earmarked += readyBlocks;
      readyBlocks = 0;
    }
  }

  /** Returns the number of earmarked blocks that were not taken. */
  int earmarked() {
    return earmarked;
  }

  /** Waits for all writes. If submitting them failed, that pending exception takes precedence. */
  private void awaitWrites(boolean allBegun) throws IOException {
    try {
      writes.await();
    } catch (IOException e) {
      if (allBegun) {
        throw e;
      }
    } finally {
      permits.forEach(WriteIntents.Permit::close);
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
    for (MappedRun place : locate(from, to)) {
      BlockRun run = place.run;
      if (run.isHole()) {
        writeNew(run, place.version);
      } else if (place.ownership.session == null) {
        overwrite(place);
      } else {
        write(run, place);
      }
    }
  }

  /** Writes those committed blocks that may change in place, and leaves the rest to the commit. */
  private void overwrite(MappedRun place) throws IOException {
    BlockRun run = place.run;
    long length = place.version.length();
    LongPredicate isLast = block -> length % BLOCK != 0 && block == length / BLOCK;
    // Appends that the commit is going to move must not replace the data at their old offset.
    long endBlock =
        Math.min(run.end(), length > appendsFrom ? appendsFrom / BLOCK : Long.MAX_VALUE);
    LongPredicate mayOverwrite = claim(place, endBlock, isLast);
    long begin = run.fileBlock();
    for (long block = begin; block <= run.end(); block++) {
      if (block < endBlock && mayOverwrite.test(block)) {
        if (isLast.test(block)) {
          written.overwritten.markLastBlock(block);
        }
        continue;
      }
      if (begin < block) {
        overwritten.add(run.part(begin, block));
        write(run.part(begin, block), place);
      }
      if (block < run.end()) {
        written.mergeAtCommit(block);
      }
      begin = block + 1;
    }
  }

  /** Gets an intent for committed blocks, and returns a test of those that may change in place. */
  private LongPredicate claim(MappedRun place, long endBlock, LongPredicate isLast)
      throws ErrorCodeException {
    BlockRun run = place.run;
    LongFunction<Overwrite> kind =
        block -> isLast.test(block) ? Overwrite.PART : pages.overwriteOf(block);
    LongPredicate isWhole = block -> kind.apply(block) == Overwrite.WHOLE;
    boolean changesParts =
        !store.sharedFiles().contains(inode)
            && !LongStream.range(run.fileBlock(), run.end()).allMatch(isWhole);
    if (!changesParts && LongStream.range(run.fileBlock(), endBlock).noneMatch(isWhole)) {
      return block -> false;
    }
    boolean changesData = run.fileBlock() < endBlock && changesData(run, place.version);
    WriteIntents.Permit permit =
        permit(run, place.ownership, place.version, changesParts, changesData);
    LongPredicate isAllowed =
        block -> permit.allows(kind.apply(block), run.part(block, block + 1).range());
    if (!changesParts) {
      permits.add(permit);
      return isWhole.and(isAllowed);
    }
    written.holdUntilCommit(permit);
    if (!LongStream.range(run.fileBlock(), run.end()).allMatch(isAllowed)) {
      store.sharedFiles().add(inode);
    }
    return isAllowed;
  }

  /** Writes a part of a run that already has blocks. */
  private void write(BlockRun part, MappedRun place) throws IOException {
    fillUnwritten(part, place.valid, place.version);
    submitWrite(part, place.ownership, place.version);
    lastAddress = part.address() + part.count() - 1;
  }

  /** Maps a range of blocks, including written but uncommitted ones. */
  private List<MappedRun> locate(long from, long to) throws IOException {
    BlockMapCache.BlockMapping below = committed.locateToWrite(from, to);
    BlockOwnership committedOnes = new BlockOwnership(null, below.requestedAt());
    List<MappedRun> places = new ArrayList<>();
    for (BlockRun over : written.pending.within(from, to)) {
      if (!over.isHole()) {
        if (owner == null) {
          throw new IllegalStateException("pending blocks have no owner");
        }
        places.add(
            new MappedRun(over, new BlockOwnership(owner, 0), Long.MAX_VALUE, below.version()));
        continue;
      }
      for (BlockRun run : below.runs()) {
        long begin = Math.max(run.fileBlock(), over.fileBlock());
        long end = Math.min(run.end(), over.end());
        if (begin < end) {
          places.add(
              new MappedRun(
                  run.part(begin, end), committedOnes, below.validBytes(), below.version()));
        }
      }
    }
    return places;
  }

  /**
   * Reads the unwritten parts of adjacent blocks into their pages, with one transfer. May run on
   * any thread, but only on one at a time per block.
   */
  private void fill(BlockRun run, long fileValid, BlockMapCache.FileVersion version)
      throws IOException {
    long valid = run.isHole() ? 0 : fileValid - run.fileBlock() * BLOCK;
    long stored = valid <= 0 ? 0 : Math.min(run.count(), (valid - 1) / BLOCK + 1);
    ByteBuffer read =
        stored == 0
            ? ZEROS
            : store.devices().read(run.part(run.fileBlock(), run.fileBlock() + stored).range());
    for (int i = 0; i < run.count(); i++) {
      ByteBuffer before = ZEROS;
      if (i < stored) {
        before = read.slice(i * BLOCK, BLOCK);
        BounceBuffer.zeroFrom(before, valid - (long) i * BLOCK);
      }
      long block = run.fileBlock() + i;
      written.lostBases.require(pages, block, before.slice(0, BLOCK), version.dataVersion());
      pages.fill(block, before);
    }
  }

  private void takeEarmarked(BlockRun hole, long committedLength) throws IOException {
    if (lastAddress == 0 && hole.fileBlock() > 0) {
      BlockRun before = locate(hole.fileBlock() - 1, hole.fileBlock()).get(0).run;
      lastAddress = before.isHole() ? 0 : before.address();
    }
    while (readyBlocks + earmarked < hole.count()) {
      // Another mount has freed blocks of this file that were going to be overwritten in place.
      int missing = hole.count() - readyBlocks - earmarked;
      earmarked += pool.earmark(inode, missing, missing, lastAddress, hole.fileBlock());
    }
    long committedBlocks = (committedLength + BLOCK - 1) / BLOCK;
    BlockPlacement placement =
        new BlockPlacement(
            inode, hole.fileBlock(), earmarked, lastAddress, hole.fileBlock() == committedBlocks);
    pool.reserveRun(placement);
    pool.renewEarmarked(inode, lastAddress);
    int count = earmarked;
    earmarked = 0;
    ReservedRanges more = pool.take(placement);
    if (takenLast != null && readyBlocks > 0 && !more.session().equals(takenLast.session())) {
      taken.add(more); // so that they are returned with the others
      throw VolumeMetadataClient.sessionLost();
    }
    takenLast = more;
    ready.addAll(more.ranges());
    readyBlocks += count;
  }

  /** Removes the given number of blocks from the ready queue. */
  private ReservedRanges use(int count) {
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

  private void writeNew(BlockRun hole, BlockMapCache.FileVersion version) throws IOException {
    if (readyBlocks < hole.count()) {
      takeEarmarked(hole, version.length());
    }
    ReservedRanges blocks = use(hole.count());
    taken.add(blocks);
    SessionId first = owner != null ? owner : taken.get(0).session();
    if (!first.equals(blocks.session())) {
      throw VolumeMetadataClient.sessionLost();
    }
    for (long block = hole.fileBlock(); block < hole.end(); block++) {
      if (!pages.isWhole(block)) {
        written.markPadded(block);
        fill(hole.part(block, block + 1), 0, version);
      }
    }
    BlockOwnership reserved = new BlockOwnership(blocks.session(), 0);
    long fileBlock = hole.fileBlock();
    for (BlockRange range : blocks.ranges()) {
      BlockRun run = new BlockRun(fileBlock, range.count(), range.address());
      submitWrite(run, reserved, null);
      added.add(run);
      fileBlock = run.end();
      lastAddress = range.address() + range.count() - 1;
    }
  }

  /** Submits an asynchronous write of blocks whose pages are now complete. */
  private void submitWrite(
      BlockRun run, BlockOwnership ownership, BlockMapCache.@Nullable FileVersion of)
      throws IOException {
    writes.awaitSlot(); // this wait may leave the lease in doubt or the mapping expired
    ownership.await(store); // wait here rather than on a shared transfer thread
    boolean changesData = ownership.session == null && of != null && changesData(run, of);
    permit(run, ownership, of, false, changesData)
        .close(); // likewise, and parallel transfers then share one intent
    WritableParts known = refreshed(run, new WritableParts(List.of(run), ownership, of));
    written.unflushed().add(store.devices(), run.range());
    writes.submit(
        () -> {
          try (WriteIntents.Permit permit = permit(run, ownership, of, false, changesData)) {
            ownership.await(store); // the lease may have come into doubt while queued
            ownership.check(store);
            if (ownership.session == null) {
              overwriteCheck.run();
            }
            WritableParts now = refreshed(run, known);
            while (!now.parts.isEmpty()) {
              BlockRun part = now.parts.get(0);
              permit.write(part.range(), pages.content(part));
              List<BlockRun> rest = now.parts.subList(1, now.parts.size());
              now = new WritableParts(rest, now.ownership, now.version);
              if (!rest.isEmpty()) { // the mapping may have expired during a slow write
                now = refreshed(run.part(part.end(), run.end()), now);
              }
            }
          }
        });
  }

  private boolean changesData(BlockRun run, BlockMapCache.FileVersion version) {
    return pages.touchesBefore(run.fileBlock(), version.length());
  }

  private WriteIntents.Permit permit(
      BlockRun run,
      BlockOwnership ownership,
      BlockMapCache.@Nullable FileVersion of,
      boolean changesParts,
      boolean changesData)
      throws ErrorCodeException {
    int group = store.meta().groupOf(inode);
    return ownership.session != null
        ? store.intents().permit(group, run.range(), () -> pool.unusedAfter(run.range()))
        : store
            .intents()
            .permitOverwrite(
                group,
                run.range(),
                () -> committed.blocksNear(run.fileBlock()),
                inode,
                Objects.requireNonNull(of),
                changesParts,
                changesData);
  }
}
