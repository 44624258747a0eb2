package io.curvefs.client.control.activity;

/**
 * The CPU that a process may use, and how often its cgroup has run out of it.
 *
 * @param allowedCores the cores in its affinity mask or cpuset; 0 if unknown
 * @param cgroup the directory of the cgroup with its lowest quota; empty if no quota is visible
 * @param quotaCores that quota; 0 if there is none
 * @param periods the scheduler periods, usually of 100 ms, in which the cgroup ran
 * @param throttledPeriods those in which it used up its quota
 * @param throttledSeconds how long it was stopped, summed over the cores
 */
public record CpuLimit(
    int allowedCores,
    String cgroup,
    double quotaCores,
    long periods,
    long throttledPeriods,
    double throttledSeconds) {
  public static final CpuLimit UNKNOWN = new CpuLimit(0, "", 0, 0, 0, 0);

  /** Returns the increase of the counters, which is 0 if the cgroup has changed. */
  public CpuLimit since(CpuLimit earlier) {
    CpuLimit from = cgroup.equals(earlier.cgroup) && periods >= earlier.periods ? earlier : this;
    return new CpuLimit(
        allowedCores,
        cgroup,
        quotaCores,
        periods - from.periods,
        throttledPeriods - from.throttledPeriods,
        throttledSeconds - from.throttledSeconds);
  }
}
