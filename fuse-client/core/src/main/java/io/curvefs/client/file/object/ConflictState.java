package io.curvefs.client.file.object;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.meta.Attributes;
import io.curvefs.proto.Extent;
import io.curvefs.proto.MarkPending;
import io.curvefs.proto.Timestamp;
import io.curvefs.slice.WriteOrder;
import java.util.List;

/**
 * Tracks which changes by other mounts have been taken into account for one file's uncommitted
 * blocks, and removes the data that those changes supersede. For example, if another host has
 * overwritten the first half of a marked block, only the second half is committed. The caller must
 * hold the file's lock.
 */
final class ConflictState {
  private WriteBasis latest = WriteBasis.UNKNOWN;

  /** The session and data version at which the oldest dirty data was written. */
  private WriteBasis dirty = WriteBasis.UNKNOWN;

  /** The blocks have been compared with all changes up to this data version. */
  private long checkedVersion = -1;

  /**
   * Up to this data version, only this mount has changed the file since the oldest unacknowledged
   * write. Commits and marks of late data are conditional on this version.
   */
  private long ownVersion = -1;

  /** Up to this data version, no other mount has changed the ranges of the stranded writes. */
  private long untouchedVersion = -1;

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

  /** Returns the data version after which a change may be newer than data with this basis. */
  long untouchedVersion(WriteBasis basis) {
    return Math.max(basis.version(), Math.max(ownVersion, untouchedVersion));
  }

  void onUntouched(long version) {
    untouchedVersion = version;
  }

  /**
   * Records the session and data version on which a newly sealed block is based.
   *
   * @param isOnly whether no other block is pending
   * @param dirtyBlocks the number of dirty blocks that remain
   */
  void sealed(PendingBlock block, boolean isOnly, int dirtyBlocks) {
    block.setBasis(dirty);
    if (isOnly) {
      checkedVersion = dirty.version();
      isContested = false;
    }
    if (dirtyBlocks <= 1) {
      // Advance even if one dirty block remains, because a sequential writer may always have one.
      dirty = latest;
    }
  }

  /**
   * Records the reply to a commit or mark of this mount. If the request has replaced a tracked
   * version, no other mount has changed the file in between, so that version advances. For example,
   * a commit from version 7 to 8 advances a tracked 7, but not a tracked 6.
   */
  void changedLocally(Attributes after) {
    long previous = after.previousDataVersion();
    checkedVersion = previous == checkedVersion ? after.dataVersion() : checkedVersion;
    ownVersion = previous == ownVersion ? after.dataVersion() : ownVersion;
  }

  boolean isChecked(long version) {
    return version <= checkedVersion;
  }

  /**
   * Removes from the marked blocks the ranges that other mounts have overwritten since. Returns
   * whether any block has lost data.
   */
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

  /**
   * Discards the data of the abandoned blocks and of all later journaled blocks. Returns false if
   * the abandoned blocks were already discarded or are no longer pending.
   */
  @CanIgnoreReturnValue
  boolean abandon(List<PendingBlock> abandoned, Timestamp mtime, SealedBlockQueue pending) {
    if (abandoned.isEmpty()
        || abandoned.get(0).sequence() <= abandonedUpTo
        || !pending.hasUpTo(abandoned.get(abandoned.size() - 1).sequence())) {
      return false;
    }
    abandonedUpTo = pending.lastSequence();
    for (PendingBlock block : pending.all()) {
      if (block.sequence() >= abandoned.get(0).sequence() && !block.isWriteThrough()) {
        block.cutTo(List.of());
        block.setMtime(mtime);
      }
    }
    return true;
  }

  /**
   * Adds the condition under which the metaserver may accept a mark, given the first block that the
   * mark newly covers. Returns false if the mark must not be sent, because it would cover abandoned
   * or expired blocks, which the next mount would then treat as acknowledged.
   */
  boolean addCondition(
      MarkPending.Builder mark, PendingBlock first, boolean isLate, boolean hasExpired) {
    mark.setWrittenIn(isLate ? 0 : first.basis().session())
        .setCheckedVersion(isLate ? ownVersion : isContested ? -1 : checkedVersion);
    if (first.isAppend() && !isLate && !hasExpired) {
      // The append expires with its session, so a retry of this mark in the next session must not
      // make it acknowledged.
      mark.setCheckedVersion(-1);
    }
    return first.sequence() > abandonedUpTo && !(isLate && hasExpired);
  }
}
