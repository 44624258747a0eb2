package io.curvefs.client.warmup;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.CacheFullException;
import io.curvefs.cache.HeldSpace;
import io.curvefs.cache.PersistentCacheTier;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.WarmupCacheAccess;
import io.curvefs.cache.WarmupHold;
import io.curvefs.client.control.warmup.WarmupJobRequest;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Limits the disk cache space that the jobs of users who may not pin protect from eviction.
 *
 * <ul>
 *   <li><b>Share.</b> A user may hold all space, but what exceeds an equal share is revoked when
 *       another user's job finds the cache full.
 *   <li><b>Time.</b> A user has {@link #HOLD_TIME_MAX} for all jobs together. It is used up while
 *       any of them has holds, and recovers at the same rate while none has.
 * </ul>
 *
 * <p>A job whose holds are revoked continues without any. Its blocks are then the most recently
 * used, so they stay unless the space is needed. Thread-safe; the lock is taken before that of a
 * cache index.
 */
final class WarmupHoldLimiter {
  private static final Logger log = LoggerFactory.getLogger(WarmupHoldLimiter.class);

  static final Duration HOLD_TIME_MAX = Duration.ofHours(3);
  private static final long CHECK_MILLIS = 200;

  private final WarmupCacheAccess tiers;
  private final LongSupplier nanoTime;

  /** Jobs can block anywhere, so they cannot check the time themselves. Idle without jobs. */
  private final ScheduledThreadPoolExecutor timer =
      new ScheduledThreadPoolExecutor(0, new DefaultThreadFactory("warmup-holds", true));

  /** The jobs whose holds have not been revoked. */
  @GuardedBy("this")
  private final List<JobHolds> holding = new ArrayList<>();

  /** The hold time that each user has used, as of {@link #accountedAt}. */
  @GuardedBy("this")
  private final Map<Integer, Long> usedNanos = new HashMap<>();

  @GuardedBy("this")
  private long accountedAt;

  @GuardedBy("this")
  private long revocations;

  WarmupHoldLimiter(WarmupCacheAccess tiers, LongSupplier nanoTime) {
    this.tiers = tiers;
    this.nanoTime = nanoTime;
    this.accountedAt = nanoTime.getAsLong();
    timer.setKeepAliveTime(1, TimeUnit.SECONDS);
  }

  /** Registers a job that is about to transfer blocks. */
  synchronized JobHolds begin(int job, WarmupJobRequest request, WarmupOwner owner) {
    JobHolds holds = new JobHolds(new WarmupHold(job, request.pin()), owner);
    if (request.storage().tiers().contains(PersistentCacheTier.DISK) && !request.pin()) {
      accountTime();
      holding.add(holds);
      if (holds.limited) {
        holds.check =
            timer.scheduleWithFixedDelay(
                this::accountTime, CHECK_MILLIS, CHECK_MILLIS, TimeUnit.MILLISECONDS);
      }
    }
    return holds;
  }

  /** Updates the time that users have used, and revokes the holds of those who have none left. */
  private synchronized void accountTime() {
    long now = nanoTime.getAsLong();
    long passed = now - accountedAt;
    accountedAt = now;
    Map<Integer, List<JobHolds>> users = limitedJobsByUser();
    users.keySet().forEach(uid -> usedNanos.putIfAbsent(uid, 0L));
    long max = HOLD_TIME_MAX.toNanos();
    usedNanos.replaceAll(
        (uid, used) -> Math.min(max, users.containsKey(uid) ? used + passed : used - passed));
    usedNanos.values().removeIf(used -> used <= 0);
    for (JobHolds job : List.copyOf(holding)) {
      if (job.limited && usedNanos.getOrDefault(job.uid, 0L) == max) {
        revoke(
            job,
            "its user's jobs had used eviction protection for "
                + HOLD_TIME_MAX.toHours()
                + " hours");
      }
    }
  }

  @GuardedBy("this")
  private Map<Integer, List<JobHolds>> limitedJobsByUser() {
    Map<Integer, List<JobHolds>> users = new HashMap<>();
    for (JobHolds job : holding) {
      if (job.limited) {
        users.computeIfAbsent(job.uid, uid -> new ArrayList<>()).add(job);
      }
    }
    return users;
  }

  /** Returns the space that running jobs hold without pinning it. */
  synchronized HeldSpace held() {
    return heldBy(holding);
  }

  /** Returns the space that other users would have to give up for a job of this user. */
  synchronized HeldSpace revocableFor(int uid, TierCapacity disk) {
    return heldBy(overShare(uid, disk));
  }

  /** A block that several jobs hold counts for each of them. */
  private HeldSpace heldBy(List<JobHolds> jobs) {
    return jobs.stream().map(JobHolds::space).reduce(HeldSpace.NONE, HeldSpace::plus);
  }

  /** Returns the largest jobs of each other user, as many as keep that user above the share. */
  @GuardedBy("this")
  private List<JobHolds> overShare(int uid, TierCapacity disk) {
    Map<Integer, List<JobHolds>> users = limitedJobsByUser();
    TierCapacity shared =
        disk.without(heldBy(holding.stream().filter(job -> job.limited).toList()));
    users.remove(uid);
    long bytesMax = shared.room().bytesObtainable() / (users.size() + 1);
    long blocksMax = shared.blocksObtainable() / (users.size() + 1);
    List<JobHolds> over = new ArrayList<>();
    for (List<JobHolds> jobs : users.values()) {
      for (HeldSpace held = heldBy(jobs);
          held.bytes() > bytesMax || held.blocks() > blocksMax;
          held = heldBy(jobs)) {
        boolean byBytes = held.bytes() > bytesMax;
        JobHolds largest =
            jobs.stream()
                .max(
                    Comparator.comparingLong(
                        job -> byBytes ? job.space().bytes() : job.space().blocks()))
                .orElseThrow();
        jobs.remove(largest);
        over.add(largest);
      }
    }
    return over;
  }

  /**
   * Does nothing if a revocation since {@code before} has freed space and outdated the capacity.
   */
  private void revokeFor(int uid, long before) {
    synchronized (this) {
      if (holding.stream().noneMatch(job -> job.limited && job.uid != uid)) {
        return;
      }
    }
    TierCapacity disk = TierCapacity.of(PersistentCacheTier.DISK, tiers); // may wait for a disk
    synchronized (this) {
      if (revocations != before) {
        return;
      }
      for (JobHolds job : overShare(uid, disk)) {
        revoke(
            job,
            "its user protected more than a share of the cache, and another user needed space");
      }
    }
  }

  @GuardedBy("this")
  private void revoke(JobHolds job, String why) {
    job.notice =
        "the job stopped protecting its files from eviction, because %s: 'curvefs warmup check' shows what is still cached"
            .formatted(why);
    remove(job);
    tiers.releaseHolds(job.hold.job());
    revocations++;
    log.info(
        "warmup job {} of uid {} has lost its eviction protection: {}",
        job.hold.job(),
        Integer.toUnsignedString(job.uid),
        why);
  }

  @GuardedBy("this")
  private void remove(JobHolds job) {
    holding.remove(job);
    if (job.check != null) {
      job.check.cancel(false);
    }
  }

  private synchronized long revocations() {
    return revocations;
  }

  /** The holds of one job. Closing it does not release them. */
  final class JobHolds implements AutoCloseable {
    private final WarmupHold hold;
    private final int uid;
    private final boolean limited;

    /** Guarded by the limiter. */
    private @Nullable Future<?> check;

    private volatile String notice = "";

    private JobHolds(WarmupHold hold, WarmupOwner owner) {
      this.hold = hold;
      this.uid = owner.uid();
      this.limited = !owner.mayPin();
    }

    WarmupHold hold() {
      return hold;
    }

    /** Returns a message for the user if the holds were revoked, or else an empty string. */
    String notice() {
      return notice;
    }

    private HeldSpace space() {
      return tiers.heldBy(hold.job());
    }

    /** Like {@link WarmupCacheAccess#warm} for the disk, within the limits. */
    int warmDisk(SliceBlockId block) throws IOException {
      while (true) {
        long before = revocations();
        try {
          return tiers.warm(block, PersistentCacheTier.DISK, hold);
        } catch (CacheFullException e) {
          revokeFor(uid, before);
          if (revocations() == before) {
            throw e;
          }
        } finally {
          if (!notice.isEmpty()) { // set before the release, so no hold escapes both
            tiers.releaseHolds(hold.job());
          }
        }
      }
    }

    @Override
    public void close() {
      synchronized (WarmupHoldLimiter.this) {
        accountTime();
        remove(this);
      }
    }
  }
}
