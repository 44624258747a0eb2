package io.curvefs.tools.doctor;

import io.curvefs.client.control.activity.JobKey;
import io.curvefs.client.text.ByteSize;
import io.curvefs.runtime.metrics.ServiceTier;
import io.curvefs.tools.doctor.DoctorReport.Verdict;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/** Chooses the job that a report is about, and assembles the report. Pure. */
final class Diagnosis {
  /** A job that transfers no data and waits less than this is idle, like a shell or a launcher. */
  private static final double ACTIVE_SHARE_MIN = 0.05;

  /** More requests than a launcher and our own samples make are opens of cached files. */
  private static final int IDLE_REQUESTS_MAX = 100;

  private static final int IDLE_REQUESTS_PER_SECOND_MAX = 3;

  /** Slow intervals decide the verdict if their waits add up to this share of the run. */
  private static final double LOST_SHARE_MIN = 0.1;

  /** Any loader is slow for a moment, while it fills its queue. */
  private static final double LOST_SECONDS_MIN = 2;

  private static final double DEFAULT_CACHE_BYTES = 10L << 30;

  /** The usable space of a disk of one terabyte that is a third full. */
  private static final double LARGE_DISK_BYTES = 500L << 30;

  private Diagnosis() {}

  static DoctorReport of(Observation run, String path, Instant started, List<String> warnings) {
    Optional<JobTotals> active = subject(run);
    JobTotals job = active.orElseGet(() -> new JobTotals(run.last.caller()));
    Phase phase = decisivePhase(run, job);
    Rules rules = new Rules(run, phase, path);
    Verdict verdict = active.isEmpty() ? Verdict.IDLE : rules.verdict();
    return new DoctorReport(
        path,
        started,
        run.mount.seconds(),
        job.key.label(),
        verdict,
        active.isEmpty()
            ? "The job may be idle, use another host or mount, or read from the kernel's page cache."
            : scope(run, phase) + summary(phase) + caveat(verdict, job),
        rules.findings(),
        job.tiers,
        run.jobs().stream()
            .map(
                each ->
                    new DoctorReport.Job(
                        each.key,
                        each.threads(),
                        each.perThread.waitSeconds() / run.mount.seconds(),
                        each.tiers))
            .toList(),
        run.timeline.intervals(),
        Stream.concat(warnings.stream(), notes(run, job).stream()).toList());
  }

  /**
   * Returns the job's slow intervals if the rest of the run would hide them, else the whole run.
   */
  private static Phase decisivePhase(Observation run, JobTotals job) {
    Phase whole = new Phase(run.mount, job);
    double seconds = run.mount.seconds();
    for (Verdict level : Verdict.SLOW) {
      Phase slow = run.slowPhase(job.key, level);
      boolean matters =
          slow.waitSeconds() >= Math.max(LOST_SECONDS_MIN, LOST_SHARE_MIN * seconds)
              && (level != Verdict.STORAGE_BOUND || standsOut(slow.job(), job));
      if (whole.verdict() == level
          && (!matters || Rules.reaches(slow.mount().seconds(), seconds))) {
        return whole;
      }
      if (matters) {
        return slow;
      }
    }
    return whole;
  }

  /**
   * Whether a phase has most of the job's waits for locks or its main tier, not just their peaks.
   */
  private static boolean standsOut(JobTotals phase, JobTotals whole) {
    if (phase.lockShare() > 0.5) {
      return phase.perThread.lockSeconds() >= whole.perThread.lockSeconds() / 2;
    }
    ServiceTier main =
        Collections.max(
            phase.tiers.keySet(),
            Comparator.comparingDouble(tier -> phase.tier(tier).waitSeconds()));
    return phase.tier(main).waitSeconds() >= whole.tier(main).waitSeconds() / 2;
  }

  /** Prefers the caller's command, Slurm job or pod to the job that has waited longest. */
  private static Optional<JobTotals> subject(Observation run) {
    JobKey caller = run.last.caller();
    List<JobTotals> active =
        run.jobs().stream()
            .filter(
                job ->
                    job.total().bytes() > 0
                        || (double) job.total().requests()
                            > IDLE_REQUESTS_MAX + IDLE_REQUESTS_PER_SECOND_MAX * run.mount.seconds()
                        || job.perThread.waitSeconds() >= ACTIVE_SHARE_MIN * run.mount.seconds())
            .toList();
    boolean hasCommand = caller.watcher() != 0;
    Stream<JobTotals> own =
        active.stream()
            .filter(
                job ->
                    hasCommand
                        ? job.key.watcher() == caller.watcher()
                        : isScheduled(caller) && job.key.equals(caller));
    // The readers of srun and docker run are not descendants of those commands.
    Stream<JobTotals> others =
        active.stream()
            .filter(job -> !hasCommand || (job.key.watcher() == 0 && isScheduled(job.key)))
            .filter(
                job -> caller.slurmJob().isEmpty() || job.key.slurmJob().equals(caller.slurmJob()));
    return Stream.concat(own, others).findFirst();
  }

  private static boolean isScheduled(JobKey job) {
    return !job.slurmJob().isEmpty() || !job.sandbox().isEmpty();
  }

  private static String scope(Observation run, Phase phase) {
    return phase.mount().seconds() < run.mount.seconds()
        ? "This applies to %.0f of the %.0f seconds. "
            .formatted(phase.mount().seconds(), run.mount.seconds())
        : "";
  }

  private static String caveat(Verdict verdict, JobTotals job) {
    if (verdict == Verdict.NOT_STORAGE_BOUND && job.total().bytes() == 0) {
      return " Any data that the job read came from the kernel's page cache or by passthrough.";
    }
    return verdict == Verdict.POSSIBLY_STORAGE_BOUND
        ? " Loader workers with time to spare usually keep up, except at the start of an epoch. A training loop that reads its own data (num_workers=0) loses all of the waiting time."
        : "";
  }

  private static String summary(Phase phase) {
    JobTotals job = phase.job();
    double seconds = phase.mount().seconds();
    String waiting = ReportText.percent(job.perThread.waitSeconds(), seconds);
    if (!hasThreadTimes(job.key)) {
      return "Requests were in flight for up to %s of the time.".formatted(waiting);
    }
    return "The %s that used the mount spent %s of the time waiting for it, %s computing and %s waiting for a core."
        .formatted(
            ReportText.threads(job.threads()),
            waiting,
            ReportText.percent(job.perThread.cpuSeconds(), seconds),
            ReportText.percent(job.perThread.runQueueSeconds(), seconds));
  }

  static boolean hasThreadTimes(JobKey job) {
    return !job.sandbox().equals(JobKey.UNKNOWN);
  }

  private static List<String> notes(Observation run, JobTotals job) {
    List<String> notes = new ArrayList<>();
    if (!hasThreadTimes(job.key)) {
      notes.add(
          "The job is outside the mount's PID namespace, so its threads and CPU time are unknown and the verdict is an estimate.");
    } else if (run.last.caller().watcher() != 0 && job.key.watcher() == 0) {
      notes.add(
          "The command's own processes read nothing, as with srun or docker run, so this report is about the job that waited longest.");
    }
    long others = run.mount.usage().bytes() - job.total().bytes();
    if (others > run.mount.usage().bytes() / 10) {
      notes.add(
          "Other jobs transferred %s through this mount, and share its caches and bandwidth."
              .formatted(ByteSize.text(others)));
    }
    if (run.peak("curvefs.writeback.journal.volatile") > 0) {
      notes.add(
          "The write-back journal is on a tmpfs or ramfs, so it takes memory, and a reboot loses fsynced data that is not uploaded yet. Set the mount option writeback_dir to a disk.");
    }
    double room = run.peak("curvefs.cache.disk.room.bytes");
    if (run.setting("cache_size") == DEFAULT_CACHE_BYTES && room >= LARGE_DISK_BYTES) {
      notes.add(
          "The disk cache has its default size of %s, although its disks have room for %s. Raise the mount option cache_size."
              .formatted(ByteSize.text(DEFAULT_CACHE_BYTES), ByteSize.text(room)));
    }
    if (run.restarts > 0) {
      notes.add("The mount's process restarted. The requests just before a restart are missing.");
    }
    notes.add("Page cache hits and passthrough reads do not reach the mount, and are not counted.");
    return notes;
  }
}
