package io.curvefs.tools.doctor;

import io.curvefs.client.control.activity.CpuLimit;
import io.curvefs.tools.doctor.DoctorReport.Verdict;

/** One job and the mount over the same intervals, which need not be consecutive. */
record Phase(MountTotals mount, JobTotals job) {
  private static final double WAITING_SHARE_MIN = 0.2;

  /** Readers that are never idle, and wait less than this, are mainly limited by computation. */
  private static final double BUSY_WAITING_SHARE_MIN = 1.0 / 3;

  /** For a job whose threads are unknown. */
  private static final double IN_FLIGHT_SHARE_MIN = 0.5;

  /** A job that waits less than this is not slowed by a mount that is short of CPU. */
  private static final double NEGLIGIBLE_WAITING_SHARE = 0.05;

  /** With more of the cores, a mount's threads mainly wait for each other. */
  private static final double STARVED_CORE_SHARE_MAX = 0.25;

  /** The threads of a starved mount wait for a core this many times as long as they run. */
  private static final double STARVED_WAIT_FACTOR_MIN = 6;

  private static final int DEFAULT_REQUEST_THREADS = 32;

  Verdict verdict() {
    double waiting = waitSeconds() / mount.seconds();
    if (!Diagnosis.hasThreadTimes(job.key)) {
      return waiting >= IN_FLIGHT_SHARE_MIN ? Verdict.STORAGE_BOUND : Verdict.NOT_STORAGE_BOUND;
    }
    if (waiting < WAITING_SHARE_MIN) {
      return Verdict.NOT_STORAGE_BOUND;
    }
    // Several threads with idle time are either workers whose queue is full, or training loops
    // that read between their steps. The mount cannot tell which.
    boolean isBusy =
        waiting >= BUSY_WAITING_SHARE_MIN
            && Rules.reaches(waitSeconds() + runnableSeconds(), mount.seconds());
    return isBusy || Math.round(job.threads()) == 1
        ? Verdict.STORAGE_BOUND
        : Verdict.POSSIBLY_STORAGE_BOUND;
  }

  /** Returns how long an average thread waited for the mount. */
  double waitSeconds() {
    double measured = job.perThread.waitSeconds();
    // A mount without CPU time leaves requests in the kernel's queue, where it cannot time them.
    boolean waitsInKernel =
        measured > NEGLIGIBLE_WAITING_SHARE * mount.seconds()
            && job.total().requests() > mount.usage().requests() / 2
            && (isMountAtCpuLimit() || (isMountStarved() && canRunQueueExplainIdleTime()));
    return waitsInKernel ? mount.seconds() - runnableSeconds() : measured;
  }

  /**
   * Each request in the kernel's queue wakes a request thread, which then waits for a core. If too
   * few of the mount's threads wait, the job is idle for a reason of its own, such as its GPU.
   */
  private boolean canRunQueueExplainIdleTime() {
    double queuedMax = mountRunQueueSeconds() / Math.min(job.threads(), DEFAULT_REQUEST_THREADS);
    return Rules.reaches(
        job.perThread.waitSeconds() + queuedMax + runnableSeconds(), mount.seconds());
  }

  private double runnableSeconds() {
    return job.perThread.cpuSeconds() + job.perThread.runQueueSeconds();
  }

  double mountCores() {
    return mount.increase("process.cpu.seconds") / mount.seconds();
  }

  /** Returns how long the mount's threads together waited for a core. */
  double mountRunQueueSeconds() {
    return mount.increase("process.cpu.wait.seconds");
  }

  boolean isMountOutOfCpu() {
    return isMountAtCpuLimit() || isMountStarved();
  }

  /** Whether other processes take the cores that the mount needs and may use. */
  boolean isMountStarved() {
    double waiting = mountRunQueueSeconds();
    return !Rules.exhaustsQuota(mount.cpu())
        && mountCores() < STARVED_CORE_SHARE_MAX * mount.cpu().allowedCores()
        && waiting > STARVED_WAIT_FACTOR_MIN * mount.increase("process.cpu.seconds")
        && Rules.reaches(waiting, mount.seconds())
        && waiting > job.total().waitSeconds() / 2;
  }

  boolean isMountAtCpuLimit() {
    CpuLimit cpu = mount.cpu();
    // In a shared cgroup, it may be the job that uses up the quota.
    boolean isShared = cpu.cgroup().equals(job.cpu.cgroup());
    return (Rules.exhaustsQuota(cpu) && (!isShared || mountCores() >= cpu.quotaCores() / 2))
        || Rules.reaches(mountCores(), cpu.allowedCores());
  }
}
