package io.curvefs.client.warmup;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.cache.PersistentCacheTier;
import io.curvefs.cache.WarmupCacheAccess;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.control.warmup.WarmupJobKind;
import io.curvefs.client.control.warmup.WarmupJobRequest;
import io.curvefs.client.control.warmup.WarmupJobState;
import io.curvefs.client.control.warmup.WarmupJobStatus;
import io.curvefs.client.control.warmup.WarmupTierSelection;
import io.curvefs.client.job.JobBudget;
import io.curvefs.client.job.JobScheduler;
import io.curvefs.client.job.JobScheduler.JobQueue;
import io.curvefs.client.warmup.WarmupJobStore.JobFileKind;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.TreeProblem;
import io.curvefs.proto.WarmupReply;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.function.LongSupplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Admits the warmup jobs of one mount to a {@link JobScheduler}, and keeps their results. Jobs
 * outlive the command that submitted them, and jobs that fill tiers also survive a remount.
 * Thread-safe.
 */
public final class WarmupJobs implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(WarmupJobs.class);

  /**
   * Maximum concurrent jobs that fill tiers, and separately of other kinds. Further jobs are
   * queued, except for the first of each user.
   */
  private static final int RUNNING_MAX = 8;

  /** Maximum number of running and queued jobs. One user can have half of them. */
  private static final int ACTIVE_MAX = 128;

  /** Maximum number of finished jobs that can still be queried. */
  private static final int ENDED_MAX = 64;

  /**
   * Finished checks and other non-filling jobs beyond this number are evicted first, so that
   * frequent checks do not displace warmups.
   */
  private static final int ENDED_CHECKS_MAX = 16;

  private static final long UPLOAD_BYTES_MAX = 1L << 30;

  /** Limits the disk space for the lists of a user's uploads and jobs. Root has no limit. */
  private static final long USER_LIST_BYTES_MAX = 2L << 30;

  private static final int RECORDS_BYTES_MAX = 48 << 10;
  private static final Duration STOP_TIMEOUT = Duration.ofSeconds(20);

  private final WarmupJob.WarmupContext context;
  private final WarmupJobStore store;
  private final JobQueue fillQueue = new JobQueue("warmup-job", RUNNING_MAX);

  /**
   * Runs ordered jobs, which mostly wait for their reader and therefore wait only for the budget.
   */
  private final JobQueue orderedQueue = new JobQueue("warmup-order", ACTIVE_MAX);

  /**
   * Runs short jobs that a command waits for, so that they do not queue behind jobs that take
   * hours.
   */
  private final JobQueue shortJobQueue = new JobQueue("warmup-look", RUNNING_MAX);

  /**
   * The running and queued jobs. Changed under this object's lock, which is held while a job is
   * saved; opens and statistics read it without the lock.
   */
  private final JobScheduler<Integer, WarmupJob> active;

  /** The finished jobs, in the order of their ids. They are locked like the active ones. */
  private final Map<Integer, SavedWarmupJob> ended = new ConcurrentSkipListMap<>();

  @GuardedBy("this")
  private final Set<Upload> uploads = new HashSet<>();

  /** A user's path list that is being received. Closing it deletes it, unless a job has it. */
  final class Upload implements AutoCloseable {
    private final String name = UUID.randomUUID().toString();
    private final WarmupOwner owner;
    private final int pid;

    private Upload(WarmupOwner owner, int pid) {
      this.owner = owner;
      this.pid = pid;
    }

    /** Takes bytes in the format of {@code WarmupPathListReader}. */
    void append(ByteString bytes) throws IOException {
      Path file = store.upload(name);
      try (OutputStream out =
          Files.newOutputStream(file, StandardOpenOption.CREATE, StandardOpenOption.APPEND)) {
        bytes.writeTo(out);
      }
      if (Files.size(file) > UPLOAD_BYTES_MAX) {
        throw new IOException("a list of paths must not be longer than 1 GiB");
      }
      if (owner.uid() != 0 && listBytesOf(owner.uid()) > USER_LIST_BYTES_MAX) {
        throw new IOException(
            "the path lists of your running and queued jobs would exceed 2 GiB: cancel some jobs,"
                + " or wait for them");
      }
    }

    @Override
    public void close() throws IOException {
      synchronized (WarmupJobs.this) {
        uploads.remove(this);
      }
      Files.deleteIfExists(store.upload(name));
    }
  }

  /**
   * Opens the job store of a mount and resumes interrupted jobs.
   *
   * @param mountPoint the prefix of absolute symbolic links that point into the mount
   * @param directory the directory that stores the jobs, exclusive to this mount point
   * @param bytesInFlightMax the maximum bytes that all jobs transfer at once; at least one block
   * @throws IOException with a message for the user, if another process holds the directory
   */
  public WarmupJobs(
      WarmupNamespace tree,
      ByteString mountPoint,
      WarmupCacheAccess tiers,
      Path directory,
      long bytesInFlightMax,
      JobBudget budget,
      MeterRegistry registry,
      InstantSource clock,
      LongSupplier nanoTime)
      throws IOException {
    this.store = WarmupJobStore.open(directory);
    this.active = new JobScheduler<>(budget, ACTIVE_MAX, WarmupJob::reservation, this::run);
    this.context =
        new WarmupJob.WarmupContext(
            tree,
            new WarmupPathResolver(tree, mountPoint),
            tiers,
            store,
            new WarmupHoldLimiter(tiers, nanoTime),
            new InFlightByteLimiter(bytesInFlightMax),
            budget,
            new WarmupResults.WarmupCounters(registry),
            clock,
            nanoTime);
    try {
      resume();
    } catch (IOException | RuntimeException | Error e) {
      close(); // releases the directory lock for the next attempt
      throw e;
    }
    Gauge.builder("curvefs.warmup.jobs", this, jobs -> jobs.active.all().size()).register(registry);
  }

  private JobQueue queueOf(WarmupJob job) {
    if (job.request().kind() != WarmupJobKind.ADD) {
      return shortJobQueue;
    }
    return job.request().windowBytes() > 0 ? orderedQueue : fillQueue;
  }

  private synchronized void resume() throws IOException {
    for (SavedWarmupJob saved : store.load()) {
      WarmupJobStatus status = saved.status();
      if (status.state().isEnd()) {
        ended.put(status.id(), saved);
      } else if (Files.exists(store.part(status.id(), JobFileKind.LIST))) {
        log.info("warmup job {} is resumed", status.id());
        WarmupJob job =
            new WarmupJob(
                status.id(),
                status.request(),
                saved.origin(),
                saved.user(),
                status.createdSeconds(),
                0,
                context);
        active.submit(job.id(), job, queueOf(job));
      } else {
        store.delete(status.id());
      }
    }
  }

  // ---- commands ----

  /** Starts an empty path list. The pid is that of the user's command, or 0. */
  synchronized Upload newUpload(WarmupOwner owner, int pid) {
    Upload upload = new Upload(owner, pid);
    uploads.add(upload);
    return upload;
  }

  private synchronized long listBytesOf(int uid) {
    return Stream.concat(
            uploads.stream()
                .filter(upload -> upload.owner.uid() == uid)
                .map(upload -> store.upload(upload.name)),
            active.all().stream()
                .filter(job -> job.uid() == uid)
                .map(job -> store.part(job.id(), JobFileKind.LIST)))
        .mapToLong(list -> list.toFile().length())
        .sum();
  }

  /**
   * Starts a job with the uploaded paths.
   *
   * @param origin the inode whose xattr requested the job, or null if a command did
   * @return the job id
   * @throws IOException with a one-line reason if the job is rejected
   */
  synchronized int add(WarmupJobRequest request, Upload list, @Nullable InodeId origin)
      throws IOException {
    WarmupOwner owner = list.owner;
    if (active.isStopped()) {
      throw new IOException("the mount is shutting down");
    }
    if (request.kind() == WarmupJobKind.ADD) {
      requireTiers(request.storage());
    }
    if (!active.hasRoomFor(owner.uid())) {
      throw new IOException(
          "%d jobs are already running or queued, %d of them yours: cancel some, or wait for them"
              .formatted(active.all().size(), active.countOf(owner.uid())));
    }
    int id = store.nextId();
    long now = context.clock().instant().getEpochSecond();
    WarmupJob job =
        new WarmupJob(
            id, request, origin == null ? 0 : origin.value(), owner, now, list.pid, context);
    try {
      store.adoptUpload(list.name, id);
      save(job.saved(job.status()));
    } catch (IOException | RuntimeException | Error e) {
      store.delete(id);
      throw e;
    }
    active.submit(id, job, queueOf(job));
    return id;
  }

  private void requireTiers(WarmupTierSelection storage) throws IOException {
    for (PersistentCacheTier tier : storage.tiers()) {
      if (!context.tiers().exists(tier)) {
        throw new IOException(
            switch (tier) {
              case DISK ->
                  "this mount has no disk cache: mount with cache_size above 0 (on volumes, also with"
                      + " cache_dir), or warm memcached with --storage memcached";
              case MEMCACHED ->
                  "no memcached servers are bound to this file system: bind them with 'curvefs"
                      + " cachecluster' (for a mount at a site, with 'curvefs site add'), or retry in a"
                      + " few seconds if you just did";
            });
      }
    }
  }

  private void run(WarmupJob job) {
    job.run().ifPresent(status -> ended(job, status));
  }

  /**
   * Records a job's final status. The job has released its holds, and appears as finished only once
   * this is done.
   */
  private synchronized void ended(WarmupJob job, WarmupJobStatus end) {
    SavedWarmupJob saved = job.saved(end);
    try {
      save(saved);
      store.deleteWorkFiles(job.id());
      if (end.request().kind() == WarmupJobKind.UNPIN && end.state() == WarmupJobState.DONE) {
        forgetPins();
      }
      while (ended.size() >= ENDED_MAX) {
        int evicted = nextToEvict();
        ended.remove(evicted);
        store.delete(evicted);
      }
    } catch (IOException e) {
      log.error("cannot record the result of warmup job {}", job.id(), e);
    }
    active.all().remove(job);
    ended.put(job.id(), saved);
  }

  /** The finished jobs are the record of what is pinned. */
  @GuardedBy("this")
  private void forgetPins() throws IOException {
    for (SavedWarmupJob job : List.copyOf(ended.values())) {
      WarmupJobStatus status = job.status();
      if (status.request().pin()) {
        SavedWarmupJob released =
            new SavedWarmupJob(
                status.withRequest(status.request().withoutPin()), job.origin(), job.owner());
        ended.put(status.id(), released);
        save(released);
      }
    }
  }

  /**
   * Chooses among the jobs of the users with the most results, so that others keep theirs. Jobs
   * with pins go last.
   */
  @GuardedBy("this")
  private int nextToEvict() {
    Map<Integer, Integer> counts = new HashMap<>();
    ended.values().forEach(job -> counts.merge(job.user().uid(), 1, Integer::sum));
    int most = Collections.max(counts.values());
    List<WarmupJobStatus> candidates =
        ended.values().stream()
            .filter(job -> counts.getOrDefault(job.user().uid(), 0) == most)
            .map(SavedWarmupJob::status)
            .toList();
    List<WarmupJobStatus> checks =
        candidates.stream().filter(job -> job.request().kind() != WarmupJobKind.ADD).toList();
    List<WarmupJobStatus> oldest = checks.size() > ENDED_CHECKS_MAX ? checks : candidates;
    return oldest.stream().filter(job -> !job.pins()).findFirst().orElse(oldest.get(0)).id();
  }

  private void save(SavedWarmupJob job) throws IOException {
    if (job.status().request().kind() == WarmupJobKind.ADD) {
      store.save(job);
    }
  }

  /**
   * Cancels a running or queued job; has no effect on a finished one. Returns false if the job is
   * unknown.
   *
   * @param uid of the user who cancels it
   */
  public synchronized boolean cancel(int id, int uid) {
    WarmupJob job = active.get(id);
    if (job == null) {
      return ended.containsKey(id);
    }
    job.cancel(uid);
    if (active.dequeue(job)) {
      ended(job, job.cancelBeforeStart());
    }
    return true;
  }

  // ---- queries ----

  /** Counts the running and queued jobs that fill tiers. Does not block. */
  public int runningWarmups() {
    return (int)
        active.all().stream().filter(job -> job.request().kind() == WarmupJobKind.ADD).count();
  }

  /**
   * Counts the warmups of the last day that were refused, broke, or failed for some of their files.
   * Does not block.
   */
  public int recentlyFailedWarmups() {
    long since = context.clock().instant().minus(Duration.ofDays(1)).getEpochSecond();
    return (int)
        ended.values().stream()
            .map(SavedWarmupJob::status)
            .filter(job -> job.request().kind() == WarmupJobKind.ADD && job.endedSeconds() > since)
            .filter(job -> job.state() != WarmupJobState.CANCELLED)
            .filter(job -> job.state() != WarmupJobState.DONE || job.filesFailed() > 0)
            .count();
  }

  /** Returns the jobs of all users, oldest first; see {@link WarmupCaller#view}. */
  synchronized List<SavedWarmupJob> all() {
    List<SavedWarmupJob> all = new ArrayList<>(ended.values());
    active.all().forEach(job -> all.add(job.saved(job.status())));
    all.sort(Comparator.comparingInt(job -> job.status().id()));
    return all;
  }

  synchronized Optional<SavedWarmupJob> find(int id) {
    WarmupJob job = active.get(id);
    return Optional.ofNullable(job == null ? ended.get(id) : job.saved(job.status()));
  }

  /** Returns null unless the job is running or queued. */
  @Nullable HostLookups hostLookups(int id) {
    WarmupJob job = active.get(id);
    return job == null ? null : job.hostLookups();
  }

  /** See {@link WarmupJob#submitter}. */
  int submitterOf(int id) {
    WarmupJob job = active.get(id);
    return job == null ? 0 : job.submitter();
  }

  /** Checks that a user may read a file, such as a list of paths. */
  void requireReadable(WarmupOwner user, InodeId file) throws ErrorCodeException {
    if (!user.credentials().may(context.tree().attributes(file), JobCaller.READ)) {
      throw new ErrorCodeException(ErrorCode.EACCES);
    }
  }

  /** Returns a page of the files that have failed so far. */
  WarmupReply failed(int id, long offset) throws IOException {
    return records(store.part(id, JobFileKind.FAILED), offset);
  }

  /** Returns a page of the files that were skipped so far. */
  WarmupReply skipped(int id, long offset) throws IOException {
    return records(store.part(id, JobFileKind.SKIPPED), offset);
  }

  private static WarmupReply records(Path file, long offset) throws IOException {
    WarmupEntryFile.EntryPage page = WarmupEntryFile.page(file, offset, RECORDS_BYTES_MAX);
    WarmupReply.Builder reply = WarmupReply.newBuilder().setNextOffset(page.next());
    for (WarmupEntry entry : page.entries()) {
      reply.addPaths(TreeProblem.newBuilder().setPath(entry.path()).setDetail(entry.reason()));
    }
    return reply.build();
  }

  // ---- file events from applications ----

  /** Reports a file open to ordered jobs, which use it to track their reader's position. */
  public void opened(InodeId inode) {
    active.all().forEach(job -> job.opened(inode));
  }

  /** Reports that a file's last handle was closed. */
  public void closed(InodeId inode) {
    active.all().forEach(job -> job.closed(inode));
  }

  /** Interrupts the jobs; the next mount resumes them. */
  @Override
  public void close() throws IOException {
    synchronized (this) {
      active.stop(WarmupJob::interrupt);
    }
    if (!active.awaitStopped(STOP_TIMEOUT)) {
      active.interruptRunning();
      log.warn("warmup jobs did not stop in time");
    }
    store.close();
  }
}
