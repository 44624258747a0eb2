package io.curvefs.client.file.object;

import io.curvefs.client.meta.Attributes;
import io.curvefs.proto.Extent;
import io.curvefs.proto.MarkPending;
import io.curvefs.slice.WriteOrder;
import java.util.List;

/**
 * Tracks what one file's uncommitted blocks know of other mounts' changes, and cuts them
 * accordingly. Guarded by the file's lock.
 */
final class ConflictState {
  private WriteBasis latest = WriteBasis.UNKNOWN;

  /** That of the oldest dirty data. */
  private WriteBasis dirty = WriteBasis.UNKNOWN;

  /** The data version up to which the blocks reflect all changes. */
  private long checkedVersion = -1;

  /** The data version up to which no other mount has followed any unacknowledged write. */
  private long ownVersion = -1;

  private boolean isContested;

  /** The number in the commit order of the last block that was abandoned. */
  private long abandonedUpTo;

  void beforeWrite(WriteBasis basis, boolean hasDirtyData, boolean hasUnacknowledged) {
    latest = basis;
    dirty = hasDirtyData ? dirty : basis;
    ownVersion = hasUnacknowledged ? ownVersion : basis.version();
  }

  WriteBasis dirtyBasis() {
    return dirty;
  }

  long ownVersion() {
    return ownVersion;
  }

  /**
   * @param isOnly whether no other block is pending
   * @param dirtyBlocks how many remain
   */
  void sealed(PendingBlock block, boolean isOnly, int dirtyBlocks) {
    block.setBasis(dirty);
    if (isOnly) {
      checkedVersion = dirty.version();
      isContested = false;
    }
    if (dirtyBlocks <= 1) { // a sequential writer may never be without dirty data
      dirty = latest;
    }
  }

  /**
   * Records the reply to a commit or mark of this mount. If the request has replaced a version that
   * this class knows, no other mount has changed the file in between.
   */
  void changedLocally(Attributes after) {
    long previous = after.previousDataVersion();
    checkedVersion = previous == checkedVersion ? after.dataVersion() : checkedVersion;
    ownVersion = previous == ownVersion ? after.dataVersion() : ownVersion;
  }

  boolean isChecked(long version) {
    return version <= checkedVersion;
  }

  /** Cuts the marked blocks, and returns whether any has changed. */
  boolean cut(LaterChanges changes, List<PendingBlock> journaled) {
    checkedVersion = Math.max(checkedVersion, changes.version());
    ownVersion = changes.isLate() ? changes.version() : ownVersion;
    isContested |= changes.isContested();
    boolean hasCut = false;
    for (PendingBlock block : journaled) {
      List<Extent> holes = changes.overwritten().getOrDefault(block.position(), List.of());
      if (WriteOrder.overlap(block.survivingExtents(), holes)) {
        block.cutTo(WriteOrder.without(block.survivingExtents(), holes));
        hasCut = true;
      }
    }
    return hasCut;
  }

  /** Gives up the abandoned blocks and all later ones. Returns false if none was left. */
  boolean abandon(LaterChanges changes, SealedBlockQueue pending) {
    List<PendingBlock> abandoned = changes.abandoned();
    if (abandoned.isEmpty()
        || abandoned.get(0).sequence() <= abandonedUpTo
        || !pending.hasUpTo(abandoned.get(abandoned.size() - 1).sequence())) {
      return false;
    }
    abandonedUpTo = pending.lastSequence();
    for (PendingBlock block : pending.all()) {
      if (block.sequence() >= abandoned.get(0).sequence() && !block.isWriteThrough()) {
        block.cutTo(List.of());
        block.setMtime(changes.mtime());
      }
    }
    return true;
  }

  /**
   * Adds the condition for a mark that newly covers the blocks from this one on. Returns false if
   * it would cover abandoned or expired blocks, which the next mount would then take for
   * acknowledged.
   */
  boolean addCondition(
      MarkPending.Builder mark, PendingBlock first, boolean isLate, boolean hasExpired) {
    mark.setWrittenIn(isLate ? 0 : first.basis().session())
        .setCheckedVersion(isLate ? ownVersion : isContested ? -1 : checkedVersion);
    if (first.isAppend() && !isLate && !hasExpired) {
      mark.setCheckedVersion(-1); // a retry in the next session must not make it acknowledged
    }
    return first.sequence() > abandonedUpTo && !(isLate && hasExpired);
  }
}
