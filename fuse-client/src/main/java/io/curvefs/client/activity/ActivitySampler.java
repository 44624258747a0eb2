package io.curvefs.client.activity;

import io.curvefs.client.control.activity.CpuLimit;
import io.curvefs.client.control.activity.JobActivity;
import io.curvefs.client.control.activity.JobKey;
import io.curvefs.client.control.activity.MountActivity;
import io.curvefs.client.control.activity.ThreadTimes;
import io.curvefs.client.control.activity.TierUsage;
import io.curvefs.client.text.ProcFiles;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Supplier;

/** Takes the samples of a mount. Thread-safe. */
public final class ActivitySampler {
  /** With these limits, a sample fits into an extended attribute. */
  static final int JOBS_MAX = 128;

  private static final int SERVERS_MAX = 16;
  private static final long ACTIVE_NANOS = Duration.ofSeconds(2).toNanos();
  private static final int PAUSE_PER_WAIT_MAX = 4;

  private final JobAccounting accounting;
  private final Supplier<Map<String, Double>> metrics;
  private final Map<String, String> settings;
  private final Supplier<List<String>> memcachedDown;
  private final CpuCgroups cgroups;
  private final long startNanos;

  /** See {@link MountActivity} for the parameters. */
  public ActivitySampler(
      JobAccounting accounting,
      Supplier<Map<String, Double>> metrics,
      Map<String, String> settings,
      Supplier<List<String>> memcachedDown) {
    this.accounting = accounting;
    this.metrics = metrics;
    this.settings = settings;
    this.memcachedDown = memcachedDown;
    this.cgroups = new CpuCgroups(ProcFiles.read(accounting.proc.resolve("self/mountinfo")));
    this.startNanos = accounting.nanoTime.getAsLong();
  }

  /** Returns what the caller of a pending request may see. */
  public MountActivity sample(int uid, int thread, boolean watchesSiblings) {
    ProcessTable.Entry viewer = accounting.lookUp(uid, thread); // permissions are never cached
    JobKey own = watchesSiblings ? accounting.watchSiblings(viewer) : viewer.job();
    Map<String, Double> values = metrics.get();
    long now = accounting.nanoTime.getAsLong();
    Map<JobCounters, List<CallerThread>> threads = collectThreadTimes(viewer, now);
    List<JobCounters> jobs = accounting.jobs.all();
    return new MountActivity(
        (double) (now - startNanos) / 1e9,
        values,
        settingsFor(viewer),
        memcachedDown.get().stream().limit(SERVERS_MAX).toList(),
        accounting.processes.ownLimit(cgroups),
        TierUsage.byTier(accounting.jobs::total),
        jobs.stream().mapToInt(job -> job.busy.inFlight()).sum(),
        own,
        jobs.stream()
            .filter(job -> viewer.maySee(job.key))
            .map(
                job ->
                    Map.entry(job, job.key.equals(own) ? Long.MIN_VALUE : now - job.assignedNanos))
            .sorted(Map.Entry.comparingByValue())
            .limit(JOBS_MAX)
            .map(Map.Entry::getKey)
            .map(job -> activity(job, threads.getOrDefault(job, List.of()), now))
            .toList());
  }

  /** The cache directory may be a private path of the mount's user. */
  private Map<String, String> settingsFor(ProcessTable.Entry viewer) {
    Map<String, String> visible = new HashMap<>(settings);
    if (!accounting.processes.isRootOrOwner(viewer.job().uid())) {
      visible.replace("cache_dir", "the disk cache");
    }
    return visible;
  }

  /** Adds the times of the visible threads to their jobs, and returns those that are alive. */
  private synchronized Map<JobCounters, List<CallerThread>> collectThreadTimes(
      ProcessTable.Entry viewer, long now) {
    Map<JobCounters, List<CallerThread>> alive = new HashMap<>();
    for (Iterator<CallerThread> all = accounting.threads().iterator(); all.hasNext(); ) {
      CallerThread thread = all.next();
      JobCounters job = thread.assignment.job();
      if (!wasActive(thread, now - JobTable.IDLE_NANOS)) {
        all.remove();
      } else if (viewer.maySee(job.key)) {
        Optional<ThreadTimes> cpu =
            job.key.sandbox().equals(JobKey.UNKNOWN)
                ? Optional.of(ThreadTimes.NONE)
                : accounting.processes.times(thread.id);
        ThreadTimes total =
            new ThreadTimes(
                    thread.busy.seconds(accounting.nanoTime),
                    0,
                    0,
                    thread.locks.seconds(accounting.nanoTime))
                .plus(cpu.orElse(ThreadTimes.NONE));
        job.threadTimes = job.threadTimes.plus(total.since(thread.collected));
        thread.collected = total;
        if (cpu.isPresent()) {
          alive.computeIfAbsent(job, same -> new ArrayList<>()).add(thread);
        } else {
          all.remove();
        }
      }
    }
    return alive;
  }

  /**
   * A loader's worker still counts between its batches; a thread that only opened a file does not.
   */
  private static boolean isParticipating(CallerThread thread, long now) {
    long pauseNanos = (long) (PAUSE_PER_WAIT_MAX * thread.collected.waitSeconds() * 1e9);
    return wasActive(thread, now - Math.max(ACTIVE_NANOS, pauseNanos));
  }

  private static boolean wasActive(CallerThread thread, long sinceNanos) {
    return thread.isWaiting() || thread.usedNanos - sinceNanos >= 0;
  }

  private JobActivity activity(JobCounters job, List<CallerThread> threads, long now) {
    return new JobActivity(
        job.key,
        TierUsage.byTier(job::usage),
        job.busy.seconds(accounting.nanoTime),
        job.busy.inFlight(),
        (int) threads.stream().filter(thread -> isParticipating(thread, now)).count(),
        job.threadTimes,
        threads.stream()
            .max(Comparator.comparingDouble(thread -> thread.collected.waitSeconds()))
            .map(thread -> thread.assignment.process())
            .or(() -> Optional.ofNullable(job.lastAssigned))
            .map(process -> cgroups.limit(process.cgroups(), process.allowedCores()))
            .orElse(CpuLimit.UNKNOWN));
  }
}
