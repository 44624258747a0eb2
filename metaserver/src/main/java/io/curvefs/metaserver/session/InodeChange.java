package io.curvefs.metaserver.session;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.session.InodeLeaseTable.ChangeLeaseInfo;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import java.util.Collection;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * An in-progress change of inodes. They are not leased to other sessions until it ends.
 * Thread-safe.
 */
public final class InodeChange {
  private final InodeLeaseTable table;
  private final LongSupplier nanoTime;
  final int changer;
  private volatile Collection<InodeId> withoutCooldown = List.of();
  private volatile @Nullable SessionId sender;
  final long began;
  final List<FileKey> files;
  private final CompletableFuture<@Nullable Void> recalled;
  private final long maxWaitNanos;

  InodeChange(
      InodeLeaseTable table,
      LongSupplier nanoTime,
      int changer,
      List<FileKey> files,
      CompletableFuture<@Nullable Void> recalled,
      long maxWaitNanos) {
    this.table = table;
    this.nanoTime = nanoTime;
    this.began = nanoTime.getAsLong();
    this.changer = changer;
    this.files = files;
    this.recalled = recalled;
    this.maxWaitNanos = maxWaitNanos;
  }

  /**
   * Returns a future that completes when all leases on the inodes are recalled, after which they
   * may change.
   */
  public CompletableFuture<@Nullable Void> recalled() {
    return recalled;
  }

  /** Returns how long the change waits for holders that send nothing more. */
  long maxWaitNanos() {
    return maxWaitNanos;
  }

  /**
   * Ends the leases of holders that do not acknowledge the recalls, as these leases expire.
   *
   * @param timer runs a task after a delay in nanoseconds
   */
  public void scheduleExpiry(BiConsumer<Long, Runnable> timer) {
    if (recalled.isDone()) {
      return;
    }
    timer.accept(
        maxWaitNanos,
        () -> {
          table.expire();
          if (!recalled.isDone()) { // a holder has renewed its lease
            long left = began + table.periods().metadata().toNanos() - nanoTime.getAsLong();
            timer.accept(Math.max(0, left), table::expire);
          }
        });
  }

  /** Ends the change, whether or not it was applied. A change must end exactly once. */
  public void end() {
    table.end(this, 0, List.of(), null);
  }

  /**
   * Lets the session that requested the change lease its inodes right after it is applied, although
   * its leases are recalled like those of any other.
   */
  public void skipCooldownFor(SessionId session) {
    sender = session;
  }

  /**
   * Lets any session lease these inodes right after the change is applied. The change must make no
   * cached name stale: the retry of an open whose file was replaced must hold the new file, which
   * it does only without a lease.
   */
  public void skipCooldown(Collection<InodeId> inodes) {
    withoutCooldown = inodes;
  }

  /** Like {@link #skipCooldown}, unless other sessions use the inodes or they keep changing. */
  public void skipCooldownIfUncontended(Collection<InodeId> inodes) {
    if (!table.isContended(this, inodes)) {
      skipCooldown(inodes);
    }
  }

  /**
   * Ends the change. If it was not applied, all its inodes stay unleased for a while, so that a
   * retry need not wait for recalls.
   *
   * @param lease see {@link #end(long)}
   */
  @CanIgnoreReturnValue
  public ChangeLeaseInfo end(boolean isApplied, long lease) {
    return isApplied ? end(lease) : table.end(this, 0, List.of(), null);
  }

  /**
   * Ends an applied change and leases the inodes to the session that made it, which is about to
   * receive their new state.
   *
   * @param lease the session's lease number, or 0
   */
  public ChangeLeaseInfo end(long lease) {
    return table.end(this, lease, withoutCooldown, sender);
  }
}
