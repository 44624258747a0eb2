package io.curvefs.metaserver.session;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.SessionId;
import io.curvefs.posix.AccessTimes;
import io.curvefs.proto.KeepOpenReply;
import io.curvefs.proto.KeepOpenRequest;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Deque;
import java.util.List;
import java.util.Map;

/**
 * Passes new access times to the sessions that lease the files, in the responses to polls that end
 * anyway. Nothing is recalled, and no change waits. Without it, a purge would see a leased access
 * time for ever. Thread-safe.
 *
 * <p>Invariant: a session that keeps its lease gets each read of its files in this term, or learns
 * that it has missed some. It then revalidates its cache, as it does for a new lease, and that
 * returns the access times too.
 */
public final class RecentReads {
  /** Lets responses that were read before the change take their leases, and arrive first. */
  private static final Duration DELAY = Duration.ofSeconds(1);

  /** Longer than a lease. */
  private static final Duration KEPT = Duration.ofSeconds(30);

  private static final int BATCHES_MAX = 512;

  private final InodeLeaseTable leases;
  private final Scheduler scheduler;
  private final long firstNumber;

  /** Their numbers are consecutive, and end with {@link #lastNumber}. */
  @GuardedBy("this")
  private final Deque<Batch> batches = new ArrayDeque<>();

  @GuardedBy("this")
  private long lastNumber;

  /** The files of a log entry, by the indexes of their possible holders. */
  private record Batch(
      long number, int fileSystem, Timestamp time, Map<BitSet, List<Long>> byHolders) {}

  public RecentReads(long term, InodeLeaseTable leases, Scheduler scheduler) {
    this.leases = leases;
    this.scheduler = scheduler;
    this.firstNumber = term << 32;
    this.lastNumber = firstNumber;
  }

  /** Adds the files of an applied entry. */
  public void add(int fileSystem, Timestamp time, List<Long> inodes) {
    scheduler
        .after(DELAY)
        .execute(() -> publish(fileSystem, time, leases.byHolders(fileSystem, inodes)));
  }

  private synchronized void publish(
      int fileSystem, Timestamp time, Map<BitSet, List<Long>> byHolders) {
    long number = ++lastNumber;
    batches.add(new Batch(number, fileSystem, time, byHolders));
    dropUpTo(number - BATCHES_MAX);
    scheduler.after(KEPT).execute(() -> dropUpTo(number));
  }

  private synchronized void dropUpTo(long number) {
    while (!batches.isEmpty() && batches.getFirst().number <= number) {
      batches.removeFirst();
    }
  }

  /**
   * Adds to the response to a poll what its session has not received.
   *
   * @param isNewLease whether the poll has granted the lease, so that nothing is cached under it
   */
  public void addTo(KeepOpenReply.Builder reply, KeepOpenRequest poll, boolean isNewLease) {
    List<Batch> unsent;
    synchronized (this) {
      long received = isNewLease ? lastNumber : Math.max(firstNumber, poll.getReceivedReads());
      unsent =
          received >= lastNumber
              ? List.of()
              : batches.stream().filter(batch -> batch.number > received).toList();
      reply.setReadsNumber(lastNumber).setHasMissedReads(received + unsent.size() < lastNumber);
    }
    reply.setLeaseHolders(leases.holderCount());
    int holder =
        unsent.isEmpty() ? -1 : leases.indexOf(new SessionId(poll.getTarget().getSession()));
    for (Batch batch : unsent) {
      if (holder >= 0 && batch.fileSystem == poll.getTarget().getFileSystem()) {
        List<Long> leased = new ArrayList<>();
        batch.byHolders.forEach(
            (holders, inodes) -> {
              if (holders.get(holder)) {
                leased.addAll(inodes);
              }
            });
        if (!leased.isEmpty()) {
          reply.addReads(AccessTimes.encode(batch.time, leased));
        }
      }
    }
  }
}
