package io.curvefs.client.warmup;

import com.google.protobuf.ByteString;
import io.curvefs.cache.CacheTier;
import io.curvefs.cache.LastingTiers;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.pace.Bandwidth;
import io.curvefs.client.warmup.Entry.Kind;
import io.curvefs.client.warmup.JobStore.Part;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs one warmup job: counts the files, checks cache capacity, processes the files, and retries
 * failures once. {@link #run} is called once; all other methods are thread-safe.
 */
final class WarmupJob {
  private static final Logger log = LoggerFactory.getLogger(WarmupJob.class);
  private static final int FILES_PER_REQUEST = 256;

  /**
   * Smaller for ordered jobs: their files wait for the reader, so block lists fetched early would
   * become stale.
   */
  private static final int ORDERED_FILES_PER_REQUEST = 16;

  /** Maximum number of extra passes after the loss of a server that held some of the files. */
  private static final int REPEATS_MAX = 3;

  /** Maximum wait for the startup scan of a disk cache, which may hold millions of files. */
  private static final Duration KNOWN_MAX = Duration.ofMinutes(10);

  private static final String UNNOTED =
      " files are counted but not listed: there are too many, or the disk is full";

  private static final int TIER_LOOKS_MAX = 300;
  private static final long TIER_LOOK_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

  private final int id;
  private final JobRequest request;
  private final long origin;
  private final long createdSeconds;
  private final Surroundings around;
  private final Stop stop = new Stop();
  private final EntryFile failed;
  private final EntryFile skipped;
  private final Outcomes outcomes;

  private volatile JobState state = JobState.WAITING;
  private volatile String message = "";
  private volatile long beganNanos;
  private volatile boolean cancelled;
  private volatile @Nullable OrderedWindow window;
  private volatile @Nullable Inspector inspector;

  /** The dependencies shared by all jobs of a mount. */
  record Surroundings(
      FileTree tree,
      Paths paths,
      LastingTiers tiers,
      JobStore store,
      InFlight inFlight,
      Outcomes.Counters counters,
      InstantSource clock,
      LongSupplier nanoTime) {}

  WarmupJob(int id, JobRequest request, long origin, long createdSeconds, Surroundings around) {
    this.id = id;
    this.request = request;
    this.origin = origin;
    this.createdSeconds = createdSeconds;
    this.around = around;
    this.failed = new EntryFile(part(Part.FAILED), Outcomes.FAILED_BYTES_MAX);
    this.skipped = new EntryFile(part(Part.SKIPPED), Outcomes.SKIPPED_BYTES_MAX);
    this.outcomes = new Outcomes(failed, skipped, around.counters);
  }

  int id() {
    return id;
  }

  JobRequest request() {
    return request;
  }

  long origin() {
    return origin;
  }

  /** Requests cancellation of the job. */
  void cancel() {
    cancelled = true;
    stop.ask();
  }

  /** Requests that the job stop now, to be resumed later. */
  void interrupt() {
    stop.ask();
  }

  void opened(InodeId inode) {
    OrderedWindow ordered = window;
    if (ordered != null) {
      ordered.opened(inode);
    }
  }

  void closed(InodeId inode) {
    OrderedWindow ordered = window;
    if (ordered != null) {
      ordered.closed(inode);
    }
  }

  /** Returns the job's progress. The final status is returned by {@link #run}. */
  JobStatus status() {
    JobState now = state;
    OrderedWindow ordered = window;
    boolean runs = now == JobState.RUNNING || now == JobState.RETRYING;
    return status(now, 0, ordered != null && runs ? ordered.describe() : message);
  }

  private JobStatus status(JobState now, long endedSeconds, String text) {
    Inspector looking = inspector;
    return new JobStatus(
        id,
        request,
        now,
        createdSeconds,
        endedSeconds,
        beganNanos == 0 ? 0 : millisSince(beganNanos),
        outcomes.filesTotal.get(),
        outcomes.bytesTotal.get(),
        outcomes.filesCached.get(),
        outcomes.bytesDone.get(),
        outcomes.bytesMoved.get(),
        outcomes.filesFailed.get(),
        outcomes.filesSkipped.get(),
        text,
        looking == null ? List.of() : looking.counts());
  }

  private long millisSince(long nanos) {
    return TimeUnit.NANOSECONDS.toMillis(around.nanoTime.getAsLong() - nanos);
  }

  /**
   * Runs the job to its end. On return, the job holds no cached blocks.
   *
   * @return the final status, or empty if the job was interrupted and is to be resumed
   */
  Optional<JobStatus> run() {
    try {
      failed.clear();
      skipped.clear();
      stop.check();
      awaitTiers();
      state = JobState.COUNTING;
      String refusal = count();
      if (!refusal.isEmpty() && !request.force()) {
        return Optional.of(end(JobState.REFUSED, refusal));
      }
      message = refusal;
      state = JobState.RUNNING;
      beganNanos = around.nanoTime.getAsLong();
      work();
      long unnoted = outcomes.unnoted();
      return Optional.of(end(JobState.DONE, unnoted == 0 ? refusal : unnoted + UNNOTED));
    } catch (InterruptedException e) {
      OrderedWindow ordered = window;
      if (ordered != null && ordered.isAbandoned()) {
        String why =
            "the reader made no progress for " + OrderedWindow.READER_MAX.toHours() + " hours";
        return Optional.of(end(JobState.CANCELLED, why));
      }
      return cancelled ? Optional.of(end(JobState.CANCELLED, "")) : Optional.empty();
    } catch (IOException | RuntimeException | Error e) {
      log.error("warmup job {} failed unexpectedly", id, e);
      return Optional.of(end(JobState.BROKEN, Reasons.of(e)));
    } finally {
      around.tiers.release(id);
      closeQuietly(failed);
      closeQuietly(skipped);
    }
  }

  /**
   * Waits for the target tiers. A mount that has just started may not know its memcached servers
   * yet.
   */
  private void awaitTiers() throws IOException, InterruptedException {
    if (request.kind() != JobKind.ADD) {
      return;
    }
    for (CacheTier tier : request.storage().tiers()) {
      for (int looks = 0; !around.tiers.exists(tier); looks++) {
        if (looks == TIER_LOOKS_MAX) {
          throw new IOException("cache tier " + tier + " is no longer available on this mount");
        }
        stop.pause(TIER_LOOK_NANOS);
      }
    }
  }

  private static void closeQuietly(EntryFile file) {
    try {
      file.close();
    } catch (IOException e) {
      log.warn("the results of some files could not be recorded", e);
    }
  }

  private JobStatus end(JobState end, String why) {
    closeQuietly(failed);
    closeQuietly(skipped);
    outcomes.count();
    log.info("warmup job {} has ended: {} {}", id, end, why);
    return status(end, around.clock.instant().getEpochSecond(), why);
  }

  /** Cancels a job that will never {@link #run}. */
  JobStatus cancelUnbegun() {
    return end(JobState.CANCELLED, "");
  }

  // ---- first pass: counting ----

  /**
   * Resolves every path and sums the files below it.
   *
   * @return why the job would not fit, or an empty string if there is no known problem
   */
  private String count() throws IOException, InterruptedException {
    RoomCheck room = new RoomCheck(request, around.tiers);
    TreeWalk walk =
        new TreeWalk(
            around.tree,
            around.paths,
            (path, file) -> {
              stop.check();
              count(file, room);
            });
    ListedPaths listed = new ListedPaths(around.tree, around.paths);
    try (EntryFile entries = new EntryFile(part(Part.LOOKED_AT), Long.MAX_VALUE);
        PathList paths = new PathList(part(Part.LIST))) {
      entries.clear();
      for (ByteString path = paths.next(); path != null; path = paths.next()) {
        stop.check();
        Entry entry = look(path, listed, room);
        entries.append(entry);
        if (entry.kind() == Kind.DIRECTORY) {
          walk.walkDirectory(path, new InodeId(entry.inode()), ByteString.EMPTY);
        }
      }
    }
    if (request.kind() != JobKind.ADD) {
      return "";
    }
    awaitKnownTiers();
    return room.refusal(this::held);
  }

  /**
   * Waits for the tiers' startup scans. Until they finish, a resumed job that fits could be
   * rejected.
   */
  private void awaitKnownTiers() throws InterruptedException {
    long began = around.nanoTime.getAsLong();
    for (CacheTier tier : request.storage().tiers()) {
      while (!around.tiers.isKnown(tier)
          && around.nanoTime.getAsLong() - began < KNOWN_MAX.toNanos()) {
        stop.pause(TIER_LOOK_NANOS);
      }
    }
  }

  /** Adds a file to the totals; returns false if no part of it is in this share. */
  private boolean count(Attributes file, RoomCheck room) {
    // less than the length for a sparse file
    long stored = Math.min(file.allocated(), file.length());
    long part = request.share().bytesOf(file.id(), file.length());
    long shared = stored == file.length() || part <= 0 ? part : partOf(stored, part, file.length());
    room.add(file, stored, shared);
    if (shared < 0) {
      return false;
    }
    outcomes.filesTotal.incrementAndGet();
    outcomes.bytesTotal.addAndGet(shared);
    return true;
  }

  /**
   * Estimates a share's stored bytes proportionally, because the positions of holes are unknown.
   */
  private static long partOf(long stored, long part, long length) {
    return Math.round((double) stored * part / length);
  }

  private Entry look(ByteString path, ListedPaths listed, RoomCheck room) {
    if (!path.startsWith(Paths.ROOT)) {
      return Entry.of(Kind.OUTSIDE, path, "not in this mount");
    }
    try {
      Attributes found = listed.resolve(path);
      if (found.isRegular()) {
        return count(found, room)
            ? Entry.found(Kind.FILE, path, found.id(), found.length())
            : Entry.of(Kind.SKIPPED, ByteString.EMPTY, "");
      }
      if (!found.isDirectory()) {
        return Entry.of(Kind.SKIPPED, path, Reasons.ofIrregular(found.type()));
      }
      return request.windowBytes() > 0
          ? Entry.of(Kind.SKIPPED, path, "a directory: an order is made of files")
          : Entry.found(Kind.DIRECTORY, path, found.id(), 0);
    } catch (Paths.NotFollowedException e) {
      return Entry.of(Kind.SKIPPED, path, String.valueOf(e.getMessage()));
    } catch (IOException e) {
      return Entry.of(Kind.MISSING, path, Reasons.of(e));
    }
  }

  /** Returns how much of the counted files is held or pinned in the disk cache. */
  private Need held() throws IOException, InterruptedException {
    HeldFiles files = new HeldFiles(around.tiers, request.share(), stop);
    pass(new Parts(around.tree, request.share(), FILES_PER_REQUEST, files), uncounted());
    return files.held();
  }

  /** For a pass whose outcomes are not the job's. */
  private Outcomes uncounted() {
    EntryFile nowhere = new EntryFile(part(Part.RETRY), 0);
    return new Outcomes(nowhere, nowhere, around.counters);
  }

  // ---- processing ----

  private void work() throws IOException, InterruptedException {
    switch (request.kind()) {
      case ADD -> warm();
      case CHECK, EVICT -> inspect();
      case UNPIN -> unpin();
    }
  }

  private void unpin() throws IOException {
    long bytes = around.tiers.unpinAll();
    outcomes.bytesTotal.set(bytes);
    outcomes.done(bytes, 0);
  }

  private void inspect() throws IOException, InterruptedException {
    boolean evicts = request.kind() == JobKind.EVICT;
    Inspector look = new Inspector(around.tiers, request.storage().tiers(), evicts, outcomes, stop);
    inspector = look;
    pass(new Parts(around.tree, request.share(), FILES_PER_REQUEST, look), outcomes);
  }

  /** Returns a number that changes whenever cached blocks may have been lost. */
  private long generation() {
    return request.storage().tiers().stream().mapToLong(around.tiers::generation).sum();
  }

  private void warm() throws IOException, InterruptedException {
    long generation = generation();
    boolean ordered = request.windowBytes() > 0;
    if (ordered) {
      window =
          new OrderedWindow(
              id,
              request.windowBytes(),
              around.tiers,
              request.storage().tiers().get(0),
              part(Part.LOOKED_AT),
              stop,
              around.nanoTime);
    }
    Bandwidth bandwidth = new Bandwidth(request.bytesPerSecond(), around.nanoTime, stop::pause);
    try (Warmer warmer =
        new Warmer(around.tiers, request, id, around.inFlight, bandwidth, outcomes, stop, window)) {
      int filesPerRequest = ordered ? ORDERED_FILES_PER_REQUEST : FILES_PER_REQUEST;
      Parts parts = new Parts(around.tree, request.share(), filesPerRequest, warmer);
      passAndRetry(parts, warmer);
      for (int times = 0; !ordered && times < REPEATS_MAX && generation() != generation; times++) {
        log.info(
            "warmup job {}: the set of memcached servers changed; checking all files again", id);
        generation = generation();
        state = JobState.RETRYING;
        warmer.repeat();
        outcomes.restart();
        passAndRetry(parts, warmer);
      }
      if (!ordered && request.storage().tiers().contains(CacheTier.MEMCACHED)) {
        verifyAndRepair(parts, warmer);
      }
    }
  }

  /** Stores again what memcached has evicted meanwhile. What is missing in the end has failed. */
  private void verifyAndRepair(Parts parts, Warmer warmer)
      throws IOException, InterruptedException {
    for (int times = 0; findsLoss(warmer) && times < REPEATS_MAX; times++) {
      log.info("warmup job {}: memcached has lost some files; storing them again", id);
      warmer.retry();
      retry(parts);
      warmer.finish();
    }
  }

  private boolean findsLoss(Warmer warmer) throws IOException, InterruptedException {
    Verifier verifier = new Verifier(around.tiers, warmer::isUncached, outcomes, stop);
    pass(new Parts(around.tree, request.share(), FILES_PER_REQUEST, verifier), uncounted());
    return verifier.foundLoss();
  }

  private void passAndRetry(Parts parts, Warmer warmer) throws IOException, InterruptedException {
    pass(parts, outcomes);
    warmer.finish();
    if (outcomes.filesFailed.get() > 0 && request.windowBytes() == 0) {
      warmer.retry();
      retry(parts);
      warmer.finish();
    }
  }

  private void pass(Parts parts, Outcomes into) throws IOException, InterruptedException {
    TreeWalk walk = new TreeWalk(around.tree, around.paths, new Working(parts, into));
    EntryFile.forEach(
        part(Part.LOOKED_AT),
        entry -> {
          stop.check();

          switch (entry.kind()) {
            case FILE -> parts.add(new Parts.Target(entry.path(), inodeOf(entry), entry.length()));
            case DIRECTORY -> walk.walkDirectory(entry.path(), inodeOf(entry), ByteString.EMPTY);
            case SKIPPED -> {
              if (!entry.path().isEmpty()) { // an empty path marks a file in another host's share
                into.skipped(entry.path(), entry.reason());
              }
            }
            case MISSING, OUTSIDE, UNLISTED -> into.failed(entry);
          }
        });
    parts.flush();
  }

  private static InodeId inodeOf(Entry entry) {
    if (entry.inode() == 0) {
      throw new IllegalStateException("an entry without its inode");
    }
    return new InodeId(entry.inode());
  }

  private void retry(Parts parts) throws IOException, InterruptedException {
    state = JobState.RETRYING;
    long unnamed = failed.left();
    failed.moveTo(part(Part.RETRY));
    outcomes.again(unnamed);
    TreeWalk walk = new TreeWalk(around.tree, around.paths, new Working(parts, outcomes));
    EntryFile.forEach(
        part(Part.RETRY),
        entry -> {
          stop.check();
          retry(entry, walk);
        });
    parts.flush();
  }

  private void retry(Entry entry, TreeWalk walk) throws InterruptedException {
    if (entry.kind() == Kind.OUTSIDE) {
      outcomes.failed(entry);
      return;
    }
    try {
      Attributes found = around.paths.resolve(entry.path());
      if (entry.kind() == Kind.UNLISTED && found.isDirectory()) {
        walk.walkDirectory(entry.path(), found.id(), entry.after());
      } else {
        walk.walk(entry.path(), found);
      }
    } catch (IOException e) {
      if (entry.kind() != Kind.MISSING && Reasons.isAbsence(e)) {
        outcomes.skipped(entry.path(), Reasons.VANISHED);
      } else {
        outcomes.failed(
            new Entry(entry.kind(), entry.path(), entry.after(), Reasons.of(e), entry.inode(), 0));
      }
    }
  }

  private final class Working implements TreeWalk.Visitor {
    private final Parts parts;
    private final Outcomes into;

    Working(Parts parts, Outcomes into) {
      this.parts = parts;
      this.into = into;
    }

    @Override
    public void file(ByteString path, Attributes attributes) throws InterruptedException {
      stop.check();
      if (request.share().bytesOf(attributes.id(), attributes.length()) < 0) {
        return;
      }
      if (attributes.length() == 0 && request.kind() == JobKind.ADD) {
        into.cached(); // an empty file has no blocks to fetch
      } else {
        parts.add(new Parts.Target(path, attributes.id(), attributes.length()));
      }
    }

    @Override
    public void skipped(ByteString path, String reason) {
      into.skipped(path, reason);
    }

    @Override
    public void failed(ByteString path, String reason) {
      into.failed(Entry.of(Kind.MISSING, path, reason));
    }

    @Override
    public void unlisted(ByteString path, ByteString after, String reason) {
      into.failed(new Entry(Kind.UNLISTED, path, after, reason, 0, 0));
    }
  }

  private Path part(Part part) {
    return around.store.part(id, part);
  }
}
