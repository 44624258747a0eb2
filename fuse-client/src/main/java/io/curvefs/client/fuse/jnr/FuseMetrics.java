package io.curvefs.client.fuse.jnr;

import io.curvefs.client.activity.JobAccounting;
import io.curvefs.client.fuse.jnr.FuseCallbackTable.FuseOperation;
import io.curvefs.runtime.metrics.LatencyTimers;
import io.curvefs.runtime.metrics.ServiceTier;
import io.curvefs.runtime.metrics.TierTrace;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Timer;
import java.util.EnumMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/** Counts and times the kernel's requests. Thread-safe. */
final class FuseMetrics {
  private final Map<FuseOperation, Timer> operations = new EnumMap<>(FuseOperation.class);
  private final JobAccounting jobs;
  private final Counter bytesRead;
  private final Counter bytesWritten;
  private final Counter localOpens;
  private final ThreadLocal<RequestTiming> running;

  /** The request that a thread is processing. */
  private static final class RequestTiming {
    /** Null once the request has been recorded. */
    @Nullable Timer timer;

    long startNanos;
    final JobAccounting.Recorder job;

    RequestTiming(JobAccounting.Recorder job) {
      this.job = job;
    }
  }

  FuseMetrics(MeterRegistry registry, JobAccounting jobs) {
    this.jobs = jobs;
    running = ThreadLocal.withInitial(() -> new RequestTiming(jobs.newRecorder()));
    for (FuseOperation place : FuseOperation.values()) {
      operations.put(
          place,
          LatencyTimers.timer(registry, "curvefs.fuse.operations", "operation", place.name()));
    }
    bytesRead = registry.counter("curvefs.fuse.bytes.read");
    bytesWritten = registry.counter("curvefs.fuse.bytes.written");
    localOpens = registry.counter("curvefs.fuse.opens.local");
  }

  /** See {@link JobAccounting#jobOf}. */
  String jobOf(int uid, int thread) {
    return jobs.jobOf(uid, thread);
  }

  /** Starts timing this thread's request. */
  void start(FuseOperation operation, int uid, int thread) {
    RequestTiming own = running.get();
    own.timer = operations.get(operation);
    own.startNanos = System.nanoTime();
    ServiceTier tier = initialTier(operation);
    if (tier != null) {
      own.job.begin(uid, thread, tier, own.startNanos);
    }
  }

  /**
   * Returns null for requests that no job is charged for. Nobody waits for a release, and commands
   * poll the mount through extended attributes.
   */
  private static @Nullable ServiceTier initialTier(FuseOperation operation) {
    return switch (operation) {
      case RELEASE, RELEASEDIR, GETXATTR, SETXATTR -> null;
      case READ -> ServiceTier.MEMORY;
      case WRITE, FSYNC, FALLOCATE, COPY_FILE_RANGE -> ServiceTier.WRITES;
      case LOOKUP,
          GETATTR,
          SETATTR,
          READLINK,
          MKNOD,
          MKDIR,
          UNLINK,
          RMDIR,
          SYMLINK,
          RENAME,
          LINK,
          OPEN,
          FLUSH,
          OPENDIR,
          READDIR,
          FSYNCDIR,
          STATFS,
          LISTXATTR,
          REMOVEXATTR,
          CREATE,
          GETLK,
          SETLK,
          LSEEK,
          FLOCK ->
          ServiceTier.METADATA;
    };
  }

  /**
   * Records this thread's request, unless it already was. Called before the reply is sent, so an
   * application that has the reply also sees it in the metrics.
   */
  void done() {
    RequestTiming own = running.get();
    Timer timer = own.timer;
    if (timer != null) {
      own.timer = null;
      long now = System.nanoTime();
      own.job.end(now);
      timer.record(now - own.startNanos, TimeUnit.NANOSECONDS);
    }
  }

  /** Charges the time until this thread's request is answered to its caller, as a lock wait. */
  void waitsForLock(CompletableFuture<?> answered) {
    running.get().job.waitsForLock(answered);
  }

  void lockDenied(long inode) {
    running.get().job.lockDenied(inode);
  }

  void read(long bytes) {
    bytesRead.increment((double) bytes);
  }

  /** Counts an open whose reads the kernel serves directly (passthrough). */
  void openedLocally() {
    localOpens.increment();
  }

  void written(long bytes) {
    bytesWritten.increment((double) bytes);
    TierTrace.current().served(ServiceTier.WRITES, bytes);
  }
}
