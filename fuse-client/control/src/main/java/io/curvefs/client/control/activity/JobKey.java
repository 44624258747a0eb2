package io.curvefs.client.control.activity;

import java.util.ArrayList;
import java.util.List;

/**
 * Identifies one user's processes in one job. Each request is counted under exactly one key.
 *
 * @param uid the user, as the mount sees it; {@link #UNKNOWN_UID} if it is unknown
 * @param sandbox "pod UID", "container ID" or {@link #UNKNOWN}; empty on the host
 * @param slurmJob the id or the SLUID of the Slurm job; empty if there is none
 * @param watcher the process whose descendants these are, if they are counted separately; otherwise
 *     0
 */
public record JobKey(long uid, String sandbox, String slurmJob, int watcher) {
  public static final long UNKNOWN_UID = 0xFFFF_FFFFL;

  /** The sandbox of the kernel, and of callers that the mount cannot find in /proc. */
  public static final String UNKNOWN = "unknown callers";

  public static JobKey unknown(long uid) {
    return new JobKey(uid, UNKNOWN, "", 0);
  }

  /** Returns the job as other hosts know it: a watcher is a process of this host. */
  public JobKey withoutWatcher() {
    return new JobKey(uid, sandbox, slurmJob, 0);
  }

  /** Returns a name without the user, such as "slurm job 42" or "other processes". */
  public String label() {
    List<String> parts = new ArrayList<>();
    if (watcher != 0) {
      parts.add("command " + watcher);
    }
    if (!slurmJob.isEmpty()) {
      parts.add("slurm job " + slurmJob);
    }
    if (!sandbox.isEmpty()) {
      parts.add(sandbox);
    }
    return parts.isEmpty() ? "other processes" : String.join(" in ", parts);
  }
}
