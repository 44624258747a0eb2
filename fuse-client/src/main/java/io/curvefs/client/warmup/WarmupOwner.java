package io.curvefs.client.warmup;

import io.curvefs.client.job.JobCaller;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * The user who submitted a warmup job, as saved with the job. See {@link JobCaller} for the
 * credentials.
 *
 * @param usesUnreadableFiles whether the user may use files without read permission
 * @param managesCache whether the user may pin; null for a job of release 0.5
 */
public record WarmupOwner(
    int uid,
    int gid,
    @Nullable Set<Integer> groups,
    long capabilities,
    boolean acls,
    boolean usesUnreadableFiles,
    @Nullable Boolean managesCache) {
  static final WarmupOwner ROOT = of(JobCaller.ROOT, true, true);

  static WarmupOwner of(JobCaller user, boolean usesUnreadableFiles, boolean managesCache) {
    return new WarmupOwner(
        user.uid(),
        user.gid(),
        user.groups(),
        user.capabilities(),
        user.acls(),
        usesUnreadableFiles,
        managesCache);
  }

  boolean mayPin() {
    return managesCache == null ? usesUnreadableFiles : managesCache;
  }

  JobCaller credentials() {
    return new JobCaller(uid, gid, groups, capabilities, acls);
  }
}
