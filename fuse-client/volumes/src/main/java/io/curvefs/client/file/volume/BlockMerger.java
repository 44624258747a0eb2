package io.curvefs.client.file.volume;

import io.curvefs.client.file.StrandedWrites;
import io.curvefs.client.file.volume.BlockMapCache.BlockMapping;
import io.curvefs.client.file.volume.BlockMapCache.FileVersion;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.slice.FileSpans;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeLayout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.NavigableSet;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.LongStream;
import org.jspecify.annotations.Nullable;

/**
 * Merges written bytes with the other bytes that their blocks have in one version of the file. The
 * result goes to reserved blocks, so no other mount is affected unless a commit on that version
 * succeeds. One instance serves all attempts of one commit. Guarded by the file's ordering lock.
 */
final class BlockMerger {
  private static final int BLOCK = VolumeLayout.BLOCK_BYTES;

  /** Up to this many blocks are read again after a conflict, which is cheaper than a request. */
  private static final int REREAD_BLOCKS_MAX = 8;

  private static final int TRANSFER_BLOCKS_MAX = BounceBuffer.BYTES_MAX / BLOCK;

  private final VolumeIoContext store;
  private final InodeId inode;
  private final BlockMapCache committed;
  private final WrittenBlocks written;
  private final DirtyPages pages;
  private final ReservedBlockPool pool;

  /** The blocks that were taken for merges. */
  private final BlockRunMap copies = new BlockRunMap();

  /** The file blocks that an earlier attempt has merged. */
  private final Set<Long> merged = new HashSet<>();

  /** The file blocks whose reserved block has the result for {@link #mergedOn}. */
  private final Set<Long> upToDate = new HashSet<>();

  private long mergedOn;
  private boolean isVolumeFull;

  /** The number of blocks that the current attempt has yet to merge. */
  private int remaining;

  /**
   * @param pages all data that the commit covers
   */
  BlockMerger(
      VolumeIoContext store,
      InodeId inode,
      BlockMapCache committed,
      WrittenBlocks written,
      DirtyPages pages,
      ReservedBlockPool pool) {
    this.store = store;
    this.inode = inode;
    this.committed = committed;
    this.written = written;
    this.pages = pages;
    this.pool = pool;
  }

  /**
   * Merges file blocks, and zeroes them past the end of the file.
   *
   * @return the blocks to commit besides the pending ones, or null if the version has changed
   */
  @Nullable List<BlockRun> merge(Collection<Long> blocks, FileVersion base) throws IOException {
    if (upToDate.size() <= REREAD_BLOCKS_MAX || !areMergedBlocksUntouched()) {
      upToDate.clear();
    }
    mergedOn = base.dataVersion();
    List<BlockRun> added = new ArrayList<>();
    NavigableSet<Long> left = new TreeSet<>();
    for (long block : blocks) {
      if (!upToDate.contains(block)) {
        left.add(block);
      } else if (copies.covers(block)) {
        added.add(copies.at(block));
      }
    }
    boolean areFew = left.size() <= REREAD_BLOCKS_MAX;
    while (!left.isEmpty()) {
      remaining = left.size();
      long from = left.first();
      long to = from;
      while (to - from < TRANSFER_BLOCKS_MAX && left.remove(to)) {
        to++;
      }
      BlockMapping located = committed.locateToWrite(from, to);
      if (!located.version().equals(base)) {
        return null;
      }
      for (BlockRun current : located.runs()) {
        if (!merge(current, base, areFew, added)) {
          return null;
        }
      }
    }
    return added;
  }

  /** A retry that read many blocks again would always lose against a mount that commits often. */
  private boolean areMergedBlocksUntouched() throws ErrorCodeException {
    FileSpans spans = new FileSpans();
    upToDate.stream()
        .sorted()
        .forEach(block -> spans.add(FileSpans.of(block * BLOCK, (block + 1) * BLOCK)));
    StrandedWrites merges =
        new StrandedWrites(store.meta().latestSession(), mergedOn, spans.toList());
    return store.meta().versionIfUntouched(inode, merges).isPresent();
  }

  /** Merges blocks that are adjacent on a volume, or a hole. Returns false after a conflict. */
  private boolean merge(BlockRun run, FileVersion base, boolean areFew, List<BlockRun> added)
      throws IOException {
    boolean needsRead =
        !run.isHole()
            && LongStream.range(run.fileBlock(), run.end())
                .anyMatch(
                    block ->
                        pages.overwriteOf(block) != Overwrite.WHOLE
                            || written.overwritten.covers(block));
    ByteBuffer before = needsRead ? read(run) : ByteBuffer.allocate(run.count() * BLOCK);
    ByteBuffer after = ByteBuffer.wrap(before.array().clone());
    BlockRunMap targets = new BlockRunMap();
    List<Long> done = new ArrayList<>();
    for (long block = run.fileBlock(); block < run.end(); block++) {
      BlockRun current = run.part(block, block + 1);
      ByteBuffer content = slice(after, run, current);
      BounceBuffer.zeroFrom(content, base.length() - block * BLOCK);
      written.lostBases.require(pages, block, content, base.dataVersion());
      pages.copyBlock(block, content);
      BlockRun target = written.pending.at(block);
      if (target.isHole()) {
        if (written.overwritten.contains(current) && content.equals(slice(before, run, current))) {
          continue;
        }
        target = copies.covers(block) ? copies.at(block) : tryTakeCopy(current);
        if (target == null) {
          WriteIntents.Permit permit = tryClaim(current, base, kindOnFullVolume(current, base));
          if (permit != null) {
            if (!writeInPlace(permit, current, base, content)) {
              return false;
            }
            continue;
          }
          target = awaitCopy(current, base);
        }
        added.add(target);
      } else {
        written.mergeAtCommit(
            block); // it now has bytes of this version, which a later one may lack
      }
      // Most conflicts concern other blocks, and a retry without a flush is likelier to succeed.
      if (merged.add(block) || !areFew || !content.equals(read(target))) {
        targets.put(target);
      }
      done.add(block);
    }
    for (BlockRun target : targets.all()) {
      written.unflushed().add(store.devices(), target.range());
      try (WriteIntents.Permit permit =
          store
              .intents()
              .permit(store.meta().groupOf(inode), target.range(), () -> writtenNext(target))) {
        written.requireReservationValid();
        write(permit, target, slice(after, run, target));
      }
    }
    upToDate.addAll(done);
    return true;
  }

  /** Returns the reserved blocks that share a write intent with this one. */
  private List<BlockRange> writtenNext(BlockRun target) {
    List<BlockRange> ranges = new ArrayList<>(pool.unusedAfter(target.range()));
    ranges.addAll(BlockMapCache.blocksNear(copies, target.fileBlock()));
    ranges.addAll(BlockMapCache.blocksNear(written.pending, target.fileBlock()));
    return ranges;
  }

  /** Returns a part of the data of a run. */
  private static ByteBuffer slice(ByteBuffer data, BlockRun run, BlockRun part) {
    return data.slice((int) (part.fileBlock() - run.fileBlock()) * BLOCK, part.count() * BLOCK);
  }

  private ByteBuffer read(BlockRun run) throws IOException {
    int bytes = run.count() * BLOCK;
    return ByteBuffer.allocate(bytes).put(0, store.devices().read(run.range()), 0, bytes);
  }

  private static void write(WriteIntents.Permit permit, BlockRun run, ByteBuffer content)
      throws IOException {
    int bytes = content.remaining();
    permit.write(run.range(), BounceBuffer.of(bytes).put(0, content, 0, bytes));
  }

  /** Returns null if the volumes are full. */
  private @Nullable BlockRun tryTakeCopy(BlockRun of) throws ErrorCodeException {
    ReservedRanges one = isVolumeFull ? null : pool.tryTakeOne(inode, remaining, addressBefore(of));
    isVolumeFull = one == null;
    return one == null ? null : addCopy(of, one);
  }

  /**
   * Waits for space, as a write to a hole does. An append fails at once, because each of its
   * flushes would only use what the one before has put into quarantine.
   */
  private BlockRun awaitCopy(BlockRun of, FileVersion base) throws ErrorCodeException {
    if (extendsFile(of, base)) {
      throw new ErrorCodeException(ErrorCode.ENOSPC);
    }
    int count = pool.earmark(inode, 1, 1, addressBefore(of), of.fileBlock());
    isVolumeFull = false;
    return addCopy(of, pool.take(count, addressBefore(of)));
  }

  private boolean extendsFile(BlockRun block, FileVersion base) {
    return pages.endBefore(block.end() * BLOCK) > base.length();
  }

  /** A lost host's intents last until it is fenced, so they must not make an overwrite fail. */
  private Overwrite kindOnFullVolume(BlockRun block, FileVersion base) {
    if (extendsFile(block, base)) {
      return Overwrite.PART;
    }
    boolean isWhole =
        block.end() * BLOCK <= base.length()
            && pages.overwriteOf(block.fileBlock()) == Overwrite.WHOLE;
    return isWhole ? Overwrite.WHOLE : Overwrite.REPEATING;
  }

  /** Returns the address that the copy of a block should follow. */
  private long addressBefore(BlockRun block) {
    long before = block.fileBlock() - 1;
    return (before >= 0 && copies.covers(before) ? copies.at(before) : block).address();
  }

  private BlockRun addCopy(BlockRun of, ReservedRanges one) throws ErrorCodeException {
    written.addReserved(pool, List.of(one));
    if (!one.session().equals(written.session())) {
      throw VolumeMetadataClient.sessionLost();
    }
    BlockRun copy = new BlockRun(of.fileBlock(), 1, one.ranges().get(0).address());
    copies.put(copy);
    return copy;
  }

  /** Returns the right to overwrite a block in place until the commit, or null if it is refused. */
  private WriteIntents.@Nullable Permit tryClaim(BlockRun block, FileVersion base, Overwrite kind)
      throws ErrorCodeException {
    if (block.isHole()) {
      return null;
    }
    int group = store.meta().groupOf(inode);
    boolean changesData =
        pages.touches(block.fileBlock()) && pages.touchesBefore(block.fileBlock(), base.length());
    for (int attempt = 0; attempt < 2; attempt++) {
      WriteIntents.Permit permit =
          store
              .intents()
              .permitOverwrite(
                  group,
                  block.range(),
                  List::of,
                  inode,
                  base,
                  kind != Overwrite.WHOLE,
                  changesData);
      if (permit.allows(kind, block.range())) {
        written.holdUntilCommit(permit);
        return permit;
      }
      permit.close();
      store
          .intents()
          .forget(
              group, List.of(block.range())); // the refusal may be old, or concern blocks nearby
    }
    return null;
  }

  /**
   * The fallback for full volumes, on which the overwrites of a file's only writer must not fail.
   *
   * @return whether the file still had its version, so that the block was written
   */
  private boolean writeInPlace(
      WriteIntents.Permit permit, BlockRun block, FileVersion base, ByteBuffer content)
      throws IOException {
    committed.invalidate();
    if (!committed.locateToWrite(block.fileBlock(), block.end()).version().equals(base)) {
      return false;
    }
    written.unflushed().add(store.devices(), block.range());
    write(permit, block, content);
    return true;
  }

  /** Returns the blocks that were taken for earlier attempts, and that the commit did not use. */
  List<BlockRange> unused(List<BlockRun> added) {
    BlockRunMap left = BlockRunMap.of(copies.all());
    added.forEach(used -> left.remove(used.fileBlock(), used.end()));
    return BlockRun.ranges(left.all());
  }
}
