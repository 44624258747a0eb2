package io.curvefs.client.warmup;

import io.curvefs.client.job.JobCaller;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * The user who submitted a warmup job, as saved with the job. See {@link JobCaller} for the
 * credentials.
 *
 * @param usesUnreadableFiles whether the user may use files without read permission
 */
public record WarmupOwner(
    int uid,
    int gid,
    @Nullable Set<Integer> groups,
    long capabilities,
    boolean acls,
    boolean usesUnreadableFiles) {
  static final WarmupOwner ROOT = of(JobCaller.ROOT, true);

  static WarmupOwner of(JobCaller user, boolean usesUnreadableFiles) {
    return new WarmupOwner(
        user.uid(),
        user.gid(),
        user.groups(),
        user.capabilities(),
        user.acls(),
        usesUnreadableFiles);
  }

  JobCaller credentials() {
    return new JobCaller(uid, gid, groups, capabilities, acls);
  }
}
