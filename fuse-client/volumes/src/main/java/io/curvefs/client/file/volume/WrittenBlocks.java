package io.curvefs.client.file.volume;

import io.curvefs.client.file.volume.BlockMapCache.FileVersion;
import io.curvefs.client.file.volume.VolumeDevices.UnflushedVolumes;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.SessionId;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeLayout;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/**
 * What one file's write-outs have done to blocks since its last commit, and what they have left to
 * that commit. Guarded by the file's ordering lock.
 */
final class WrittenBlocks {
  private static final int BLOCK = VolumeLayout.BLOCK_BYTES;

  /** The blocks that are new to the file; modified by {@link UncommittedVolumeWrites}. */
  final BlockRunMap pending;

  final OverwrittenBlocks overwritten;
  final LostBaseCheck lostBases;

  private final VolumeIoContext store;
  private final BlockMapCache committed;

  /** The file blocks that are merged on any version. */
  private final Set<Long> alwaysMerged = new HashSet<>();

  /** The pending blocks in which zeros stand for the bytes that were not written. */
  private final Set<Long> padded = new HashSet<>();

  /** No other mount may become the sole writer of these blocks before it can know their length. */
  private final List<WriteIntents.Permit> soleWriterPermits = new ArrayList<>();

  private final List<ReservedRanges> reserved = new ArrayList<>();

  /** Null if no block was ever reserved. */
  private @Nullable ReservedBlockPool reservedFrom;

  private UnflushedVolumes unflushed = new UnflushedVolumes();

  /** Whether blocks on a volume that the mount avoids were abandoned. */
  private boolean leftFailedVolume;

  WrittenBlocks(
      VolumeIoContext store,
      BlockMapCache committed,
      BlockRunMap pending,
      OverwrittenBlocks overwritten,
      LostBaseCheck lostBases) {
    this.store = store;
    this.committed = committed;
    this.pending = pending;
    this.overwritten = overwritten;
    this.lostBases = lostBases;
  }

  void mergeAtCommit(long block) {
    alwaysMerged.add(block);
  }

  void markPadded(long block) {
    padded.add(block);
  }

  /** Takes over a permit, and closes it after the commit. */
  void holdUntilCommit(WriteIntents.Permit permit) {
    soleWriterPermits.add(permit);
  }

  /**
   * Returns the file blocks that a commit on a version must {@linkplain BlockMerger merge}, or null
   * if the caller must retry with a newer version.
   *
   * @param end the offset after the last written byte
   * @throws ErrorCodeException EIO if another mount has freed blocks that were overwritten
   */
  @Nullable Set<Long> toMerge(FileVersion base, DirtyPages pages, long end) throws IOException {
    Set<Long> suspects = overwritten.findSuspectBlocks(base);
    if (suspects == null) {
      return null;
    }
    Set<Long> blocks = new TreeSet<>(alwaysMerged);
    blocks.addAll(suspects);
    Set<Long> unlessHoles = new TreeSet<>(padded);
    unlessHoles.removeIf(pages::isWhole);
    long last = base.length() / BLOCK;
    if (end > base.length()
        && base.length() % BLOCK != 0
        && !pending.covers(last)
        && !overwritten.covers(last)) {
      unlessHoles.add(last); // its bytes past the end are stale, and another mount may append there
    }
    for (long block : unlessHoles) {
      BlockMapCache.BlockMapping located = committed.locateToWrite(block, block + 1);
      if (!located.version().equals(base)) {
        return null;
      }
      if (!located.runs().get(0).isHole()) {
        blocks.add(block);
      }
    }
    return blocks;
  }

  UnflushedVolumes unflushed() {
    return unflushed;
  }

  void flushDevices() throws IOException {
    UnflushedVolumes flushing = unflushed;
    unflushed = new UnflushedVolumes();
    store.devices().flush(flushing);
  }

  void addReserved(ReservedBlockPool from, List<ReservedRanges> taken) {
    reservedFrom = from;
    reserved.addAll(taken);
  }

  /** Returns the session that reserved the new blocks, or null if none were reserved. */
  @Nullable SessionId session() {
    return reserved.isEmpty() ? null : reserved.get(0).session();
  }

  /** Checks that the session that reserved the blocks is current; waits while that is in doubt. */
  void requireReservationValid() throws ErrorCodeException {
    SessionId owner = Objects.requireNonNull(session());
    store.meta().awaitSessionResolved(owner);
    store.meta().requireCurrent(owner);
  }

  /**
   * @param unused the reserved blocks that the commit has left out
   */
  void onCommitted(List<BlockRange> unused) {
    if (!unused.isEmpty()) {
      abandon(reserved.get(reserved.size() - 1).part(unused));
    }
    clear();
  }

  /**
   * Returns the reserved blocks to their pool, for another write-out of the same data. No commit of
   * them may be in doubt.
   *
   * @return the number of blocks that are earmarked again
   */
  int putBack() {
    int earmarked = 0;
    for (ReservedRanges blocks : reserved) {
      if (store.intents().mayReach(blocks.ranges())) {
        abandon(blocks);
      } else {
        Objects.requireNonNull(reservedFrom).putBack(blocks);
        earmarked += blocks.ranges().stream().mapToInt(BlockRange::count).sum();
      }
    }
    clear();
    return earmarked;
  }

  /** Abandons the reserved blocks without committing them. */
  void abandon() {
    Set<Integer> avoided = store.meta().avoidedVolumes();
    leftFailedVolume |=
        reserved.stream()
            .flatMap(blocks -> blocks.ranges().stream())
            .anyMatch(range -> avoided.contains(range.volume().value()));
    reserved.forEach(this::abandon);
    clear();
  }

  private void abandon(ReservedRanges blocks) {
    Objects.requireNonNull(reservedFrom).abandon(blocks, store.freshness().writeInFlightMax());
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

  private void clear() {
    reserved.clear();
    alwaysMerged.clear();
    padded.clear();
    overwritten.clear();
    soleWriterPermits.forEach(WriteIntents.Permit::close);
    soleWriterPermits.clear();
    unflushed = new UnflushedVolumes();
  }
}
