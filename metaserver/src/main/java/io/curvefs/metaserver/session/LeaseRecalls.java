package io.curvefs.metaserver.session;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.session.LeasedRanges.RangeKey;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import java.util.BitSet;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * The recalls in progress. Not thread-safe, and completes no future: it adds those that are due to
 * a list, for the caller to complete outside its lock.
 *
 * <p>Invariant: an inode has at most one recall, during which it is leased to nobody new. The
 * recall therefore covers all its holders, and later changes only need to wait for it. The inode's
 * leases are dropped when the last of these holders has acknowledged the recall or has ended.
 */
final class LeaseRecalls {
  private final Map<FileKey, LeaseRecall> recalling = new HashMap<>();
  private final LeaseHolders holders;
  private final LeasedRanges ranges;
  private final LeaseConflictTracker changes;
  private final LongSupplier nextNumber;
  private final LongSupplier nanoTime;
  private final RecallCounters counters;

  LeaseRecalls(
      LeaseHolders holders,
      LeasedRanges ranges,
      LeaseConflictTracker changes,
      LongSupplier nextNumber,
      LongSupplier nanoTime,
      RecallCounters counters) {
    this.holders = holders;
    this.ranges = ranges;
    this.changes = changes;
    this.nextNumber = nextNumber;
    this.nanoTime = nanoTime;
    this.counters = counters;
  }

  /**
   * Marks inodes as changing, recalls their leases, and returns the recalls that the change must
   * wait for.
   *
   * @param session the requesting session, or {@link LeaseConflictTracker#SEVERAL}
   * @param exceptHolder the index of a holder that needs no recall if it is the only one, or -1
   */
  Set<LeaseRecall> beginChange(
      List<FileKey> files,
      int session,
      int exceptHolder,
      List<CompletableFuture<@Nullable Void>> woken) {
    Set<FileKey> leased = new HashSet<>();
    BitSet holderIndexes = new BitSet();
    Set<LeaseRecall> awaited = new LinkedHashSet<>();
    for (FileKey file : files) {
      changes.begin(file, session);
      InodeRangeLeaseHolders range = ranges.get(RangeKey.of(file));
      LeaseRecall inProgress = recalling.get(file);
      if (range == null
          || !range.isLeasedByOthers(LeasedRanges.offsetInRange(file), exceptHolder)) {
        continue;
      }
      if (inProgress != null) {
        awaited.add(inProgress);
        continue;
      }
      long first = file.inode().value() - LeasedRanges.offsetInRange(file);
      for (int offset : range.recall(LeasedRanges.offsetInRange(file), exceptHolder)) {
        FileKey recalled = new FileKey(file.fileSystem(), new InodeId(first + offset));
        if (!recalling.containsKey(recalled)) {
          leased.add(recalled);
          range.collectHolders(offset, holderIndexes);
        }
      }
    }
    if (!leased.isEmpty()) {
      awaited.add(startRecall(leased, holderIndexes, woken));
    }
    return awaited;
  }

  /** Queues a recall for its holders. There is at least one, because none of them has ended. */
  private LeaseRecall startRecall(
      Set<FileKey> leased, BitSet holderIndexes, List<CompletableFuture<@Nullable Void>> woken) {
    LeaseRecall recall = new LeaseRecall(nextNumber.getAsLong(), leased, nanoTime.getAsLong());
    for (FileKey file : leased) {
      changes.begin(file, LeaseConflictTracker.SEVERAL);
      recalling.put(file, recall);
    }
    for (LeaseHolder holder : holders.all()) {
      if (holderIndexes.get(holder.index)) {
        recall.left++;
        holder.recalls.add(recall);
        woken.add(holder.woken);
        recall.until += Math.max(0, holder.until - recall.until);
        recall.unansweredSince +=
            Math.min(0, holder.recalls.getFirst().began - recall.unansweredSince);
      }
    }
    counters.recalls.add(recall.left);
    return recall;
  }

  /** Records that one holder has acknowledged a recall or has ended. */
  void acknowledge(LeaseRecall recall, List<CompletableFuture<@Nullable Void>> done) {
    if (--recall.left > 0) {
      return;
    }
    for (FileKey file : recall.files) {
      changes.end(file);
      recalling.remove(file);
      ranges.clearLeases(file);
    }
    done.add(recall.done);
  }

  @Nullable LeaseRecall inProgress(FileKey file) {
    return recalling.get(file);
  }

  void clear() {
    recalling.clear();
  }
}
