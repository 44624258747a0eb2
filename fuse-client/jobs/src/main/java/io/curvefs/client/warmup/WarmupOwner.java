package io.curvefs.client.warmup;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.MountPoints;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * The user who submitted a warmup job, as saved with the job. See {@link JobCaller} for the
 * credentials.
 *
 * @param usesUnreadableFiles whether the user may use files without read permission
 * @param managesCache whether the user may pin; null for a job of release 0.5
 * @param covered the entries that other mounts hid from the user; null if there were none
 */
public record WarmupOwner(
    int uid,
    int gid,
    @Nullable Set<Integer> groups,
    long capabilities,
    boolean acls,
    boolean usesUnreadableFiles,
    @Nullable Boolean managesCache,
    @JsonInclude(JsonInclude.Include.NON_NULL) @Nullable List<MountPoints.Entry> covered) {
  static final WarmupOwner ROOT = of(JobCaller.ROOT, true, true);

  static WarmupOwner of(JobCaller user, boolean usesUnreadableFiles, boolean managesCache) {
    List<MountPoints.Entry> covered = user.mountPoints().covered();
    return new WarmupOwner(
        user.uid(),
        user.gid(),
        user.groups(),
        user.capabilities(),
        user.acls(),
        usesUnreadableFiles,
        managesCache,
        covered.isEmpty() ? null : covered);
  }

  boolean mayPin() {
    return managesCache == null ? usesUnreadableFiles : managesCache;
  }

  JobCaller credentials() {
    return new JobCaller(
        uid,
        gid,
        groups,
        capabilities,
        acls,
        covered == null ? MountPoints.NONE : MountPoints.covering(covered));
  }
}
