package io.curvefs.client.warmup;

import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.control.warmup.WarmupJobRequest;
import io.curvefs.client.control.warmup.WarmupJobStatus;
import io.curvefs.error.ErrorCodeException;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;

/**
 * The sender of a warmup request, and the jobs that it may see. Valid only during the request.
 *
 * @param isAdmin whether it is root or the user who mounted
 * @param managesCache whether it may pin, evict and cancel any job, which affects other users
 * @param writesDirectory whether it may write to the directory that received the request
 */
public record WarmupCaller(
    int uid,
    boolean isAdmin,
    BooleanSupplier managesCache,
    BooleanSupplier writesDirectory,
    CredentialsReader credentials) {
  /** The title of a job whose details the caller may not see. */
  static final String HIDDEN_TITLE = "(a job of another user)";

  /** Reads the caller's credentials and mount points. */
  @FunctionalInterface
  public interface CredentialsReader {
    JobCaller get() throws ErrorCodeException;
  }

  /**
   * If the caller's groups are unknown, so are the files that it may read. Write permission on the
   * directory then suffices; it reveals no names, because directories are still checked.
   */
  public WarmupOwner asOwner() throws ErrorCodeException {
    JobCaller user = credentials.get();
    boolean manages = managesCache.getAsBoolean();
    return WarmupOwner.of(
        user, manages || (user.groups() == null && writesDirectory.getAsBoolean()), manages);
  }

  /** Whether the caller may see a job's paths, counts and messages. */
  boolean seesDetailsOf(SavedWarmupJob job) {
    return isAdmin || job.user().uid() == uid;
  }

  /** Returns what the caller may see of a job. The caller may cancel every job that it sees. */
  Optional<WarmupJobStatus> view(SavedWarmupJob job) {
    if (seesDetailsOf(job)) {
      return Optional.of(job.status());
    }
    return managesCache.getAsBoolean()
        ? Optional.of(withoutDetails(job.status()))
        : Optional.empty();
  }

  /** Any number of failed files becomes one, which keeps the exit status of commands. */
  private static WarmupJobStatus withoutDetails(WarmupJobStatus job) {
    return new WarmupJobStatus(
        job.id(),
        WarmupJobRequest.of(job.request().kind(), HIDDEN_TITLE, job.request().storage()),
        job.state(),
        job.createdSeconds(),
        job.endedSeconds(),
        job.runningMillis(),
        0,
        0,
        0,
        0,
        0,
        Math.min(1, job.filesFailed()),
        0,
        "only the job's user, root and the user who mounted see its counts and files",
        List.of());
  }
}
