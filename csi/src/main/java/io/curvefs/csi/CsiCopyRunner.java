package io.curvefs.csi;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.TreeServices;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.clone.CloneCounts;
import io.curvefs.client.tree.restore.SnapshotRestoreJob;
import io.curvefs.client.tree.snapshot.SnapshotCounts;
import io.curvefs.client.tree.snapshot.SnapshotCreateJob;
import io.curvefs.id.InodeId;
import io.grpc.Context;
import io.grpc.Status;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the tree jobs that create snapshots and fill volumes, a few at a time. A copy continues
 * after its caller's timeout, and retries get its progress or its failure. Thread-safe for
 * different targets.
 */
final class CsiCopyRunner {
  private static final Logger log = LoggerFactory.getLogger(CsiCopyRunner.class);
  private static final int RUNNING_MAX = 4;
  private static final int FAILURES_MAX = 1000;
  private static final Duration SLOT_WAIT_MAX = Duration.ofMinutes(1);

  private final Semaphore slots = new Semaphore(RUNNING_MAX, true);
  private final Map<Object, TreeJobContext> running = new ConcurrentHashMap<>();

  /** Failures whose callers had already timed out. */
  private final Map<CsiVolumeHandle, IOException> undelivered = new ConcurrentHashMap<>();

  /** The steps of one copy. */
  @FunctionalInterface
  interface CopySteps {
    void run(CopyJobs jobs) throws IOException;
  }

  /** Describes the running job of a target, as the end of a sentence; empty if there is none. */
  String progress(Object target) {
    TreeJobContext job = running.get(target);
    return job == null
        ? ""
        : " (" + job.status().getCountsOrDefault(CloneCounts.FILES, 0) + " files done)";
  }

  void run(CsiVolumeHandle target, CsiSession session, CopySteps steps) throws IOException {
    if (session.meta().fileSystem().hasVolumeStorage()) {
      throw CsiException.invalid(
          "'"
              + target.fileSystem()
              + "' is on volumes, where files cannot share blocks: snapshots and clones need a file system in a bucket");
    }
    IOException earlier = undelivered.remove(target);
    if (earlier != null) {
      throw earlier;
    }
    acquireSlot();
    try (CsiTreeServices services = new CsiTreeServices(session.namespace(), session.meta())) {
      steps.run(new CopyJobs(target, services));
    } catch (IOException e) {
      if (Context.current().isCancelled()) {
        if (undelivered.size() >= FAILURES_MAX) {
          undelivered.clear(); // their retries repeat the copy
        }
        undelivered.put(target, e);
      }
      throw e;
    } finally {
      running.remove(target);
      slots.release();
    }
  }

  private void acquireSlot() throws CsiException {
    try {
      if (!slots.tryAcquire(SLOT_WAIT_MAX.toSeconds(), TimeUnit.SECONDS)) {
        throw new CsiException(
            Status.Code.UNAVAILABLE,
            RUNNING_MAX + " other snapshots or clones are in progress: try again later");
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new CsiException(Status.Code.ABORTED, "interrupted");
    }
  }

  /** Runs jobs as root. Each gives its result a name only when that is complete. */
  final class CopyJobs {
    private final CsiVolumeHandle target;
    private final TreeServices services;

    private CopyJobs(CsiVolumeHandle target, TreeServices services) {
      this.target = target;
      this.services = services;
    }

    void snapshot(InodeId tree, InodeId directory, String name) throws IOException {
      runJob(directory, new SnapshotCreateJob(services, tree, ByteString.copyFromUtf8(name)));
    }

    void restore(InodeId snapshot, InodeId directory, String name) throws IOException {
      runJob(directory, new SnapshotRestoreJob(services, snapshot, ByteString.copyFromUtf8(name)));
    }

    private void runJob(InodeId directory, TreeJob job) throws IOException {
      TreeJobContext context =
          new TreeJobContext(JobCaller.ROOT, directory, CsiSession.JOB_THREADS);
      running.put(target, context);
      context.run(job);
      long unversioned = context.status().getCountsOrDefault(SnapshotCounts.UNVERSIONED, 0);
      if (unversioned > 0) {
        log.warn(
            "{} has {} imported files that become unreadable if their source objects change: enable versioning in the source bucket and import again",
            target,
            unversioned);
      }
    }
  }
}
