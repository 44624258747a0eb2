package io.curvefs.client.warmup;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.control.warmup.WarmupJobKind;
import io.curvefs.client.control.warmup.WarmupJobRequest;
import io.curvefs.client.control.warmup.WarmupJobStatus;
import io.curvefs.client.control.warmup.WarmupShare;
import io.curvefs.client.control.warmup.WarmupTierSelection;
import io.curvefs.client.job.JobBudget;
import io.curvefs.id.InodeId;
import io.curvefs.proto.WarmupQuery;
import io.curvefs.proto.WarmupReply;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Jobs over a tree and tiers in memory. */
@Timeout(120)
abstract class JobsInMemory {
  static final long PLENTY = 1L << 40;
  static final int MIB = 1 << 20;
  static final WarmupCaller ADMIN =
      new WarmupCaller(0, true, () -> true, () -> true, () -> JobCaller.ROOT);

  @TempDir Path directory;
  final FakeTree tree = new FakeTree();
  final InodeId root = tree.root().id();
  FakeTiers tiers = FakeTiers.disk(PLENTY);
  final SimpleMeterRegistry registry = new SimpleMeterRegistry();
  final List<WarmupJobs> opened = new ArrayList<>();
  JobBudget budget = JobBudget.forHost(4L << 30, 128);
  long transferBytes = 32 * MIB;

  @AfterEach
  void close() throws IOException {
    tiers.allowed.release(Integer.MAX_VALUE / 2);
    for (WarmupJobs jobs : opened) {
      jobs.close();
    }
  }

  /** Nanoseconds by which the clock of jobs is ahead. */
  final AtomicLong passed = new AtomicLong();

  WarmupJobs open() throws IOException {
    return open(directory.resolve("jobs"));
  }

  WarmupJobs open(Path where) throws IOException {
    WarmupJobs jobs =
        new WarmupJobs(
            tree,
            ByteString.copyFromUtf8("/mnt"),
            tiers,
            where,
            transferBytes,
            budget,
            registry,
            InstantSource.system(),
            () -> System.nanoTime() + passed.get());
    opened.add(jobs);
    return jobs;
  }

  static WarmupJobRequest add() {
    return WarmupJobRequest.of(WarmupJobKind.ADD, "test", WarmupTierSelection.DISK);
  }

  int begin(WarmupJobs jobs, WarmupJobRequest request, String... paths) throws IOException {
    return begin(jobs, WarmupOwner.ROOT, request, paths);
  }

  int begin(WarmupJobs jobs, WarmupOwner owner, WarmupJobRequest request, String... paths)
      throws IOException {
    try (WarmupJobs.Upload list = jobs.newUpload(owner, 0)) {
      list.append(ByteString.copyFromUtf8(String.join("\0", paths) + "\0"));
      return jobs.add(request, list, null);
    }
  }

  static WarmupQuery.Builder about(int id) {
    return WarmupQuery.newBuilder().setWarmup(id);
  }

  /** Between two looks; JUnit's timeout ends it. */
  static void pause() {
    LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(1));
    if (Thread.currentThread().isInterrupted()) {
      throw new AssertionError("it never comes");
    }
  }

  static WarmupJobStatus end(WarmupJobs jobs, int id) {
    while (true) {
      WarmupJobStatus job = jobs.find(id).orElseThrow().status();
      if (job.state().isEnd()) {
        return job;
      }
      pause();
    }
  }

  WarmupJobStatus run(WarmupJobRequest request, String... paths) throws IOException {
    WarmupJobs jobs = opened.isEmpty() ? open() : opened.get(0);
    return end(jobs, begin(jobs, request, paths));
  }

  Map<String, String> failed(int id) throws IOException {
    return named(opened.get(0).failed(id, 0));
  }

  Map<String, String> skipped(int id) throws IOException {
    return named(opened.get(0).skipped(id, 0));
  }

  static Map<String, String> named(WarmupReply records) {
    Map<String, String> names = new TreeMap<>();
    records
        .getPathsList()
        .forEach(file -> names.put(file.getPath().toStringUtf8(), file.getDetail()));
    return names;
  }

  static WarmupJobRequest with(boolean pin, boolean force, WarmupShare share, long window) {
    return new WarmupJobRequest(
        WarmupJobKind.ADD, "test", WarmupTierSelection.DISK, 4, 0, pin, force, share, window);
  }
}
