package io.curvefs.metaserver.coordinator.backup;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.leader.JobStepRunner;
import io.curvefs.metaserver.coordinator.leader.PeriodicCoordinatorJob;
import io.curvefs.metaserver.coordinator.table.BucketBackupChanges;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.objectstore.BackupHistory;
import io.curvefs.proto.BackUpNowReply;
import io.curvefs.proto.BackUpNowRequest;
import io.curvefs.proto.BackupStatus;
import io.curvefs.proto.CompletedBackup;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FoundBackup;
import io.curvefs.proto.SetBackupIntervalRequest;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.time.Instant;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.LongConsumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Starts the backups that are due or requested. A file system has at most one running, on its own
 * thread, so that an unresponsive bucket delays no other. Thread-safe.
 */
public final class BucketBackupJob extends PeriodicCoordinatorJob {
  private static final Logger log = LoggerFactory.getLogger(BucketBackupJob.class);

  private final Coordinator coordinator;
  private final Runner runner;
  private final Consumer<Map<String, BackupStatus>> metrics;
  private final LongSupplier nanoTime;
  private final Executor workers;

  @GuardedBy("this")
  private final Map<Integer, Attempts> byFileSystem = new HashMap<>();

  /** The job's work in a bucket. Blocking. Thread-safe. */
  public interface Runner {
    /**
     * Takes one backup and records it in the file system's row.
     *
     * @param request the default instance for a scheduled backup
     */
    CompletedBackup backUp(
        FileSystem fileSystem, BackUpNowRequest request, LongConsumer rowsWritten)
        throws IOException;

    /** Searches, for a bounded time, for backups under the same name that this cluster lacks. */
    List<FoundBackup> findSameName(FileSystem fileSystem) throws IOException;

    /** Whether the bucket is known to keep the old versions of deleted blocks for ever. */
    boolean keepsOldVersions(FileSystem fileSystem);

    /** Describes a lifecycle rule that expires or archives the file system's current objects. */
    Optional<String> findHarmfulRule(FileSystem fileSystem) throws IOException;
  }

  /** No backup was written, because the bucket has a later history. */
  static final class LaterHistoryException extends IOException {
    private final String backup;

    LaterHistoryException(FileSystem fileSystem, String backup) {
      super(BackupHistory.explain(fileSystem, backup));
      this.backup = backup;
    }
  }

  /** The backup was abandoned, because it would release the hold of the previous one. */
  static final class SwitchedOffException extends IOException {
    SwitchedOffException() {
      super("backups were switched off while it ran");
    }
  }

  private final class Attempt {
    final long id = coordinator.scheduler().random().nextLong(1, Long.MAX_VALUE);
    final AtomicLong rows = new AtomicLong();
    BackUpNowRequest request = BackUpNowRequest.getDefaultInstance();
    @Nullable CompletedBackup completed;
    String error = "";
  }

  /** One file system's attempts. Requests share the one that has not started yet. */
  private final class Attempts {
    @Nullable Attempt requested;
    @Nullable Attempt running;
    @Nullable Attempt finished;
    final LifecycleRuleWatch rules = new LifecycleRuleWatch(runner, workers, nanoTime);
    int failures;
    long retryAtNanos;
    String error = "";

    /** The result of the latest search for a later history; empty if there was none. */
    String laterBackup = "";

    /** A choice ends the condition at once, because it records a higher name. */
    boolean hasLaterHistory(FileSystem fileSystem) {
      return BackupHistory.isLater(laterBackup, fileSystem);
    }

    Attempt findOrRequest(BackUpNowRequest request) {
      long id = request.getAttempt();
      if (running != null && running.id == id) {
        return running;
      }
      if (finished != null && finished.id == id) {
        return finished;
      }
      if (requested == null) {
        requested = new Attempt();
      }
      if (request.getKeepThisState()) {
        requested.request = request;
      }
      return requested;
    }
  }

  /**
   * Creates the job.
   *
   * @param metrics receives the status by file system name every second; empty on a follower
   * @param workers must start each task at once
   */
  public BucketBackupJob(
      Coordinator coordinator,
      Runner runner,
      Consumer<Map<String, BackupStatus>> metrics,
      LongSupplier nanoTime,
      Executor workers,
      ScheduledExecutorService thread) {
    super(thread);
    this.coordinator = coordinator;
    this.runner = runner;
    this.metrics = metrics;
    this.nanoTime = nanoTime;
    this.workers = workers;
  }

  @Override
  protected void work() {
    JobStepRunner.attempt("automatic backups", () -> metrics.accept(startDueBackups()));
  }

  /** Reads the rows under the lock, so that they include every finished attempt. */
  private synchronized Map<String, BackupStatus> startDueBackups() {
    Map<String, BackupStatus> statuses = new HashMap<>();
    Set<Integer> eligible = new HashSet<>();
    if (coordinator.leaderTerm() != null) {
      for (FileSystem fileSystem : coordinator.tables().fileSystems()) {
        if (BucketBackupChanges.isEligible(fileSystem)) {
          eligible.add(fileSystem.getId());
          startIfDue(fileSystem);
          attemptsOf(fileSystem).rules.checkIfDue(fileSystem, coordinator.now().getSeconds());
          statuses.put(fileSystem.getName(), status(fileSystem).orElseThrow());
        }
      }
    }
    byFileSystem
        .entrySet()
        .removeIf(each -> each.getValue().running == null && !eligible.contains(each.getKey()));
    return statuses;
  }

  @GuardedBy("this")
  private void startIfDue(FileSystem fileSystem) {
    Attempts attempts = attemptsOf(fileSystem);
    boolean isDue =
        BucketBackupSchedule.isDue(fileSystem, coordinator.now())
            && !attempts.hasLaterHistory(fileSystem)
            && (attempts.failures == 0 || nanoTime.getAsLong() - attempts.retryAtNanos >= 0);
    if (attempts.running == null && (isDue || attempts.requested != null)) {
      Attempt attempt = attempts.requested == null ? new Attempt() : attempts.requested;
      workers.execute(() -> run(fileSystem, attempts, attempt));
      attempts.running = attempt;
      attempts.requested = null;
    }
  }

  private void run(FileSystem fileSystem, Attempts attempts, Attempt attempt) {
    long begun = nanoTime.getAsLong();
    CompletedBackup completed = null;
    boolean hasFailed = true;
    String error = "internal error; see the log of the coordinator's leader";
    try {
      completed = runner.backUp(fileSystem, attempt.request, attempt.rows::set);
      error = "";
      hasFailed = false;
      log.info(
          "backed up '{}' to its bucket as {}: {} bytes in {} ms",
          fileSystem.getName(),
          completed.getName(),
          completed.getBytes(),
          completed.getMillis());
    } catch (LaterHistoryException e) {
      error = String.valueOf(e.getMessage());
      hasFailed = false;
      reportLaterBackup(fileSystem, e.backup);
    } catch (SwitchedOffException e) {
      error = String.valueOf(e.getMessage());
      hasFailed = false;
      log.info("the backup of '{}' was abandoned: {}", fileSystem.getName(), error);
    } catch (IOException e) {
      error = String.valueOf(e.getMessage());
      log.warn("the backup of '{}' failed: {}", fileSystem.getName(), error);
    } catch (RuntimeException e) {
      log.warn("the backup of '{}' failed", fileSystem.getName(), e);
    } finally {
      synchronized (this) {
        attempt.completed = completed;
        attempt.error = error;
        attempts.running = null;
        attempts.finished = attempt;
        attempts.error = hasFailed ? error : "";
        if (hasFailed) {
          long now = nanoTime.getAsLong();
          attempts.retryAtNanos =
              now + BucketBackupSchedule.retryNanos(++attempts.failures, now - begun);
        } else {
          attempts.failures = 0;
        }
      }
    }
  }

  public CompletableFuture<CoordinateReply> setInterval(
      LeaderTerm term, SetBackupIntervalRequest request) {
    return coordinator.read(
        tables -> {
          FileSystem fileSystem = tables.requireFileSystem(request.getFileSystem());
          if (request.getSeconds() < 0) {
            throw new ErrorCodeException(ErrorCode.BAD_REQUEST, "the backup interval is too long");
          }
          if (request.getSeconds() == fileSystem.getBackupIntervalSeconds()) {
            return CompletableFuture.completedFuture(CoordinateReply.getDefaultInstance());
          }
          BucketBackupChanges.requireBucket(fileSystem);
          CoordinatorChange.Builder change = CoordinatorChange.newBuilder();
          change
              .getUpdateBucketBackupsBuilder()
              .setFileSystem(fileSystem.getId())
              .setIntervalSeconds(request.getSeconds());
          return coordinator.change(
              term, change, outcome -> tables.noSuchFileSystem(fileSystem.getName()));
        });
  }

  /** Requests a backup or reports on it. Does not block. */
  public synchronized CoordinateReply backUpNow(CoordinatorTables tables, BackUpNowRequest request)
      throws ErrorCodeException {
    FileSystem fileSystem = tables.requireFileSystem(request.getFileSystem());
    BucketBackupChanges.requireEligible(fileSystem);
    Attempt attempt = attemptsOf(fileSystem).findOrRequest(request);
    if (!attempt.error.isEmpty()) {
      throw new ErrorCodeException(
          ErrorCode.WRONG_STATE,
          "the backup of '" + fileSystem.getName() + "' failed: " + attempt.error);
    }
    BackUpNowReply.Builder reply =
        BackUpNowReply.newBuilder().setAttempt(attempt.id).setRows(attempt.rows.get());
    if (attempt.completed != null) {
      reply.setCompleted(attempt.completed);
    }
    wake();
    return CoordinateReply.newBuilder().setBackup(reply).build();
  }

  /** Records the result of a search for a later history: its first backup, or the empty string. */
  synchronized void reportLaterBackup(FileSystem fileSystem, String backup) {
    Attempts attempts = attemptsOf(fileSystem);
    if (!backup.isEmpty() && !backup.equals(attempts.laterBackup)) {
      log.error("{}", BackupHistory.explain(fileSystem, backup));
    }
    attempts.laterBackup = backup;
  }

  /** Rejects a deletion of the file system with its objects, which a later history needs. */
  public void requireNoLaterHistory(@Nullable FileSystem fileSystem) throws ErrorCodeException {
    if (fileSystem != null) {
      String later = status(fileSystem).map(BackupStatus::getLaterBackup).orElse("");
      if (!later.isEmpty()) {
        throw new ErrorCodeException(
            ErrorCode.WRONG_STATE, BackupHistory.explain(fileSystem, later));
      }
    }
  }

  /** Searches the file system's bucket for backups under its name. Does not block. */
  public CompletableFuture<CoordinateReply> findSameName(FileSystem fileSystem)
      throws ErrorCodeException {
    BucketBackupChanges.requireEligible(fileSystem);
    return CompletableFuture.supplyAsync(
        () -> {
          CoordinateReply.Builder reply = CoordinateReply.newBuilder();
          try {
            reply.addAllFoundBackups(runner.findSameName(fileSystem));
          } catch (IOException e) { // the keys may be limited to the file system's own prefix
            log.info("cannot search the bucket of '{}': {}", fileSystem.getName(), e.getMessage());
          }
          return reply.build();
        },
        workers);
  }

  /** Checks whether old versions expire, and whether current objects do. Does not block. */
  public synchronized CompletableFuture<CoordinateReply> checkOldVersions(FileSystem fileSystem)
      throws ErrorCodeException {
    BucketBackupChanges.requireEligible(fileSystem);
    return attemptsOf(fileSystem).rules.check(fileSystem);
  }

  /** Returns the status of a file system that owns objects. */
  public synchronized Optional<BackupStatus> status(FileSystem fileSystem) {
    if (!BucketBackupChanges.isEligible(fileSystem)) {
      return Optional.empty();
    }
    Attempts attempts = attemptsOf(fileSystem);
    BackupStatus.Builder status =
        BackupStatus.newBuilder()
            .setIntervalSeconds(BucketBackupSchedule.intervalSeconds(fileSystem))
            .setFailures(attempts.failures)
            .setError(attempts.error)
            .setHarmfulLifecycleRule(attempts.rules.harmfulRule())
            .setLaterBackup(attempts.hasLaterHistory(fileSystem) ? attempts.laterBackup : "");
    long newestMillis = fileSystem.getHolds().getLastBackupMillis();
    if (newestMillis != 0) {
      status.setNewest(WallClock.of(Instant.ofEpochMilli(newestMillis)));
    }
    Timestamp since = status.hasNewest() ? status.getNewest() : fileSystem.getCreated();
    return Optional.of(
        status
            .setAgeSeconds(Math.max(0, coordinator.now().getSeconds() - since.getSeconds()))
            .build());
  }

  @GuardedBy("this")
  private Attempts attemptsOf(FileSystem fileSystem) {
    return byFileSystem.computeIfAbsent(fileSystem.getId(), id -> new Attempts());
  }
}
