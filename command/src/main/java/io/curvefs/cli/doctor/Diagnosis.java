package io.curvefs.cli.doctor;

import io.curvefs.cli.doctor.DoctorReport.Verdict;
import io.curvefs.client.activity.JobKey;
import io.curvefs.client.text.ByteSize;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/** Chooses the job that a report is about, and assembles the report. Pure. */
final class Diagnosis {
  /** A job that transfers no data and waits less than this is idle, like a shell or a launcher. */
  private static final double ACTIVE_SHARE_MIN = 0.05;

  private Diagnosis() {}

  static DoctorReport of(Observation run, String path, Instant started, List<String> warnings) {
    Optional<JobTotals> active = subject(run);
    JobTotals job = active.orElseGet(() -> new JobTotals(run.last.caller()));
    Rules rules = new Rules(run, job, path);
    Verdict verdict =
        active.isEmpty()
            ? Verdict.IDLE
            : rules.isStorageBound() ? Verdict.STORAGE_BOUND : Verdict.NOT_STORAGE_BOUND;
    return new DoctorReport(
        path,
        started,
        run.seconds,
        job.key.label(),
        verdict,
        active.isEmpty()
            ? "The job may be idle, use another host or mount, or read from the kernel's page cache."
            : summary(run, job),
        rules.findings(),
        job.tiers,
        run.jobs().stream()
            .map(
                each ->
                    new DoctorReport.Job(
                        each.key,
                        each.threads(),
                        each.perThread.waitSeconds() / run.seconds,
                        each.tiers))
            .toList(),
        run.timeline.intervals(),
        Stream.concat(warnings.stream(), notes(run, job).stream()).toList());
  }

  /** Prefers the caller's command, Slurm job or pod to the job that has waited longest. */
  private static Optional<JobTotals> subject(Observation run) {
    JobKey caller = run.last.caller();
    List<JobTotals> active =
        run.jobs().stream()
            .filter(
                job ->
                    job.total().bytes() > 0
                        || job.perThread.waitSeconds() >= ACTIVE_SHARE_MIN * run.seconds)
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

  private static String summary(Observation run, JobTotals job) {
    String waiting = ReportText.percent(job.perThread.waitSeconds(), run.seconds);
    if (!hasThreadTimes(job.key)) {
      return "Requests were in flight for up to %s of the time.".formatted(waiting);
    }
    return "The %s that used the mount spent %s of the time waiting for it, %s computing and %s waiting for a core."
        .formatted(
            ReportText.threads(job.threads()),
            waiting,
            ReportText.percent(job.perThread.cpuSeconds(), run.seconds),
            ReportText.percent(job.perThread.runQueueSeconds(), run.seconds));
  }

  static boolean hasThreadTimes(JobKey job) {
    return !job.equals(LegacySample.ALL) && !job.sandbox().equals(JobKey.UNKNOWN);
  }

  private static List<String> notes(Observation run, JobTotals job) {
    List<String> notes = new ArrayList<>();
    if (job.key.equals(LegacySample.ALL)) {
      notes.add(
          "This mount is older than 0.4 and does not count by job or time its caches, so the verdict is an estimate and most checks are skipped. 'curvefs upgrade' updates it.");
    } else if (!hasThreadTimes(job.key)) {
      notes.add(
          "The job is outside the mount's PID namespace, so its threads and CPU time are unknown and the verdict is an estimate.");
    } else if (run.last.caller().watcher() != 0 && job.key.watcher() == 0) {
      notes.add(
          "The command's own processes read nothing, as with srun or docker run, so this report is about the job that waited longest.");
    }
    long others = run.mountTotal.bytes() - job.total().bytes();
    if (others > run.mountTotal.bytes() / 10) {
      notes.add(
          "Other jobs transferred %s through this mount, and share its caches and bandwidth."
              .formatted(ByteSize.text(others)));
    }
    if (run.restarts > 0) {
      notes.add("The mount's process restarted. The requests just before a restart are missing.");
    }
    notes.add("Page cache hits and passthrough reads do not reach the mount, and are not counted.");
    return notes;
  }
}
