package io.curvefs.client.activity;

import io.curvefs.client.control.activity.CpuLimit;
import io.curvefs.client.control.activity.JobKey;
import io.curvefs.client.control.activity.ThreadTimes;
import io.curvefs.client.text.ProcFiles;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;

/**
 * Finds the job of a thread in /proc. It must not read environ, cmdline or stat: those take locks
 * that the thread may hold while it waits for the mount. Thread-safe.
 */
final class ProcessTable {
  private static final Pattern SLURM_JOB = Pattern.compile("slurm[^\n]*?/job_(\\d{1,12})\\b");

  /** Since 26.05, Slurm names the cgroup by the job's SLUID, unless CgroupJobIdPaths is set. */
  private static final Pattern SLUID = Pattern.compile("slurmstepd\\.scope/(s[0-9A-Z]{13})\\b");

  /** The systemd driver writes underscores for hyphens. The id of a static pod has neither. */
  private static final Pattern POD = Pattern.compile("[/-]pod([0-9a-f_-]{32,36})\\b");

  private static final Pattern CONTAINER = Pattern.compile("[/-]([0-9a-f]{12})[0-9a-f]{52}\\b");
  private static final int ANCESTORS_MAX = 64;

  /** The position of the file system uid in the line "Uid". */
  private static final int FS_UID = 3;

  private final Path proc;
  private final String ownSandbox;
  private final boolean hasOwnPids;

  /**
   * What is known of a thread.
   *
   * @param pid its process; its own id if that is unknown
   * @param isNested whether its pid namespace is below the mount's
   * @param cgroups the content of /proc/PID/cgroup
   */
  record Entry(
      JobKey job, int pid, boolean isNested, String cgroups, int allowedCores, ThreadTimes times) {

    static Entry unknown(long uid, int thread) {
      return new Entry(JobKey.unknown(uid), thread, true, "", 0, ThreadTimes.NONE);
    }

    /** Users see their own jobs, and root those of its sandbox. The host's root sees all. */
    boolean maySee(JobKey other) {
      boolean isRoot = job.uid() == 0 && !job.sandbox().equals(JobKey.UNKNOWN);
      if (isRoot && job.sandbox().isEmpty()) {
        return !isNested || (other.uid() == 0 && other.sandbox().isEmpty());
      }
      return other.sandbox().equals(job.sandbox()) && (isRoot || other.uid() == job.uid());
    }
  }

  ProcessTable(Path proc) {
    this.proc = proc;
    this.ownSandbox = sandbox(read("self", "cgroup"));
    // There are several ids if /proc belongs to an ancestor of this pid namespace.
    this.hasOwnPids = ProcFiles.field(read("self", "status"), "NSpid").size() <= 1;
  }

  /**
   * Looks up a thread. May block, because older kernels list cgroups under a global mutex.
   *
   * @param watchers the processes whose descendants are jobs of their own
   */
  Entry find(long uid, int thread, Set<Integer> watchers) {
    String name = Integer.toString(thread);
    String status = hasOwnPids ? read(name, "status") : "";
    List<String> uids = ProcFiles.field(status, "Uid");
    if (uids.size() <= FS_UID) {
      return Entry.unknown(uid, thread);
    }
    String cgroups = read(name, "cgroup");
    String sandbox = sandbox(cgroups);
    return new Entry(
        new JobKey(
            uid == JobKey.UNKNOWN_UID ? Long.parseLong(uids.get(FS_UID)) : uid,
            sandbox.equals(ownSandbox) ? "" : sandbox,
            slurmJob(cgroups),
            watchers.isEmpty() ? 0 : nearestAncestor(status, watchers)),
        number(status, "Tgid"),
        ProcFiles.field(status, "NSpid").size() > 1,
        cgroups,
        allowedCores(status),
        times(thread).orElse(ThreadTimes.NONE));
  }

  /** Returns a thread's CPU times, which are 0 if the kernel keeps none; empty if it has exited. */
  Optional<ThreadTimes> times(int thread) {
    String name = Integer.toString(thread);
    String[] nanos = read(name, "schedstat").split(" ", -1);
    if (nanos.length < 3) {
      return Files.exists(proc.resolve(name)) ? Optional.of(ThreadTimes.NONE) : Optional.empty();
    }
    return Optional.of(
        new ThreadTimes(0, Double.parseDouble(nanos[0]) / 1e9, Double.parseDouble(nanos[1]) / 1e9));
  }

  /** Whether a user is root or runs the mount. */
  boolean isRootOrOwner(long uid) {
    return uid == 0 || ProcFiles.field(read("self", "status"), "Uid").contains(Long.toString(uid));
  }

  CpuLimit ownLimit(CpuCgroups cgroups) {
    return cgroups.limit(read("self", "cgroup"), allowedCores(read("self", "status")));
  }

  /** Returns 0 if the process has exited, or its parent is outside this pid namespace. */
  int parent(int pid) {
    return number(read(Integer.toString(pid), "status"), "PPid");
  }

  boolean haveSameUser(int pid, int other) {
    List<String> uids = ProcFiles.field(read(Integer.toString(pid), "status"), "Uid");
    return !uids.isEmpty()
        && uids.equals(ProcFiles.field(read(Integer.toString(other), "status"), "Uid"));
  }

  private int nearestAncestor(String status, Set<Integer> candidates) {
    int parent = number(status, "PPid");
    for (int i = 0; i < ANCESTORS_MAX && parent != 0; i++) {
      if (candidates.contains(parent)) {
        return parent;
      }
      parent = parent(parent);
    }
    return 0;
  }

  private static String slurmJob(String cgroups) {
    return cgroups.contains("slurm")
        ? innermost(SLURM_JOB, cgroups).or(() -> innermost(SLUID, cgroups)).orElse("")
        : "";
  }

  private static String sandbox(String cgroups) {
    return innermost(POD, cgroups)
        .map(id -> "pod " + id.replace('_', '-'))
        .or(() -> innermost(CONTAINER, cgroups).map(id -> "container " + id))
        .orElse("");
  }

  private static Optional<String> innermost(Pattern pattern, String cgroups) {
    return pattern.matcher(cgroups).results().map(match -> match.group(1)).reduce((a, b) -> b);
  }

  private static int allowedCores(String status) {
    return String.join("", ProcFiles.field(status, "Cpus_allowed"))
        .chars()
        .map(digit -> digit == ',' ? 0 : Integer.bitCount(Character.digit(digit, 16)))
        .sum();
  }

  private static int number(String status, String field) {
    List<String> words = ProcFiles.field(status, field);
    return words.isEmpty() ? 0 : Integer.parseInt(words.get(0));
  }

  private String read(String process, String file) {
    return ProcFiles.read(proc.resolve(process).resolve(file));
  }
}
