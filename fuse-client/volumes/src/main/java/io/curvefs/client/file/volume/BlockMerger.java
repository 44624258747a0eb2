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
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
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

  private final VolumeIoContext store;
  private final InodeId inode;
  private final BlockMapCache committed;
  private final WrittenBlocks written;
  private final DirtyPages pages;
  private final ReservedBlockPool pool;

  /** The blocks that were taken for merges, by file block. */
  private final Map<Long, BlockRun> copies = new HashMap<>();

  /** The file blocks that an earlier attempt has merged. */
  private final Set<Long> merged = new HashSet<>();

  /** The file blocks whose reserved block has the result for {@link #mergedOn}. */
  private final Set<Long> upToDate = new HashSet<>();

  private long mergedOn;
  private boolean isVolumeFull;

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
    for (long block : blocks) {
      if (upToDate.contains(block)) {
        if (copies.containsKey(block)) {
          added.add(copies.get(block));
        }
        continue;
      }
      BlockMapping located = committed.locateToWrite(block, block + 1);
      if (!located.version().equals(base) || !merge(located, added)) {
        return null;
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

  private boolean merge(BlockMapping located, List<BlockRun> added) throws IOException {
    BlockRun current = located.runs().get(0);
    long block = current.fileBlock();
    ByteBuffer before = current.isHole() ? ByteBuffer.allocate(BLOCK) : read(current);
    ByteBuffer content = ByteBuffer.allocate(BLOCK).put(0, before, 0, BLOCK);
    BounceBuffer.zeroFrom(content, located.version().length() - block * BLOCK);
    pages.copyBlock(block, content);

    BlockRun target = written.pending.at(block);
    if (target.isHole()) {
      if (written.overwritten.contains(current) && content.equals(before)) {
        return true;
      }
      target = copies.containsKey(block) ? copies.get(block) : takeCopy(current);
      if (target == null) {
        return writeInPlace(located, content);
      }
      added.add(target);
    } else {
      written.mergeAtCommit(block); // it now has bytes of this version, which a later one may lack
    }
    // Most conflicts concern other blocks, and a retry without a flush is likelier to succeed.
    if (merged.add(block) || !content.equals(read(target))) {
      written.unflushed().add(store.devices(), target.range());
      try (WriteIntents.Permit permit =
          store.intents().permit(store.meta().groupOf(inode), target.range(), List::of)) {
        written.requireReservationValid();
        permit.write(target.range(), BounceBuffer.of(BLOCK).put(0, content, 0, BLOCK));
      }
    }
    upToDate.add(block);
    return true;
  }

  private ByteBuffer read(BlockRun block) throws IOException {
    return ByteBuffer.allocate(BLOCK).put(0, store.devices().read(block.range()), 0, BLOCK);
  }

  /** Returns null if the volumes are full. */
  private @Nullable BlockRun takeCopy(BlockRun of) throws ErrorCodeException {
    ReservedRanges one = isVolumeFull ? null : pool.tryTakeOne(inode, of.address());
    if (one == null) {
      isVolumeFull = true;
      return null;
    }
    written.addReserved(pool, List.of(one));
    if (!one.session().equals(written.session())) {
      throw VolumeMetadataClient.sessionLost();
    }
    BlockRun copy = new BlockRun(of.fileBlock(), 1, one.ranges().get(0).address());
    copies.put(of.fileBlock(), copy);
    return copy;
  }

  /**
   * The fallback for full volumes, on which an overwrite must not fail. It is not safe against a
   * simultaneous write to the block, so only the sole writer may extend the file that way.
   *
   * @return whether the file still had its version, so that the block was written
   */
  private boolean writeInPlace(BlockMapping known, ByteBuffer content) throws IOException {
    BlockRun block = known.runs().get(0);
    if (block.isHole()) {
      throw new ErrorCodeException(ErrorCode.ENOSPC);
    }
    try (WriteIntents.Permit permit =
        store
            .intents()
            .permitOverwrite(
                store.meta().groupOf(inode), block.range(), List::of, inode, known.version())) {
      if (!permit.isOfSoleWriter()
          && pages.endBefore(block.end() * BLOCK) > known.version().length()) {
        throw new ErrorCodeException(ErrorCode.ENOSPC);
      }
      committed.invalidate();
      if (!committed
          .locateToWrite(block.fileBlock(), block.end())
          .version()
          .equals(known.version())) {
        return false;
      }
      written.unflushed().add(store.devices(), block.range());
      permit.write(block.range(), BounceBuffer.of(BLOCK).put(0, content, 0, BLOCK));
      return true;
    }
  }

  /** Returns the blocks that were taken for earlier attempts, and that the commit did not use. */
  List<BlockRange> unused(List<BlockRun> added) {
    Set<BlockRun> used = new HashSet<>(added);
    return BlockRun.ranges(copies.values().stream().filter(copy -> !used.contains(copy)).toList());
  }
}
