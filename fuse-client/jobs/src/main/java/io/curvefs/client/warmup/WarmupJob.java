package io.curvefs.client.warmup;

import com.google.protobuf.ByteString;
import io.curvefs.cache.PersistentCacheTier;
import io.curvefs.cache.WarmupCacheAccess;
import io.curvefs.client.control.warmup.WarmupJobKind;
import io.curvefs.client.control.warmup.WarmupJobRequest;
import io.curvefs.client.control.warmup.WarmupJobState;
import io.curvefs.client.control.warmup.WarmupJobStatus;
import io.curvefs.client.control.warmup.WarmupPathListReader;
import io.curvefs.client.control.warmup.WarmupTierUsage;
import io.curvefs.client.job.InodeBitmap;
import io.curvefs.client.job.JobBudget;
import io.curvefs.client.job.JobMessages;
import io.curvefs.client.job.JobReservation;
import io.curvefs.client.job.MemoryAllowance;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.warmup.WarmupEntry.Kind;
import io.curvefs.client.warmup.WarmupJobStore.JobFileKind;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.flow.ByteRateLimiter;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs one warmup job: counts the files, checks cache capacity, processes the files, retries
 * failures once, and verifies the tiers. {@link #run} is called once; all other methods are
 * thread-safe.
 */
final class WarmupJob {
  private static final Logger log = LoggerFactory.getLogger(WarmupJob.class);

  /** Maximum number of extra passes after the loss of a server that held some of the files. */
  private static final int REPEATS_MAX = 3;

  /** Maximum wait for the startup scan of a disk cache, which may hold millions of files. */
  private static final Duration TIER_SCAN_TIMEOUT = Duration.ofMinutes(10);

  private static final String UNRECORDED_SUFFIX =
      " files are counted but not listed: there are too many, or the disk is full";

  /**
   * The heap for a page of a listing, a batch of block lists, and the included parts of allowances.
   */
  private static final int MINIMUM_BYTES = 5 << 19;

  /** The part of a set of inodes that the minimum includes. */
  static final int SET_BYTES = 64 << 10;

  private static final int TIER_POLLS_MAX = 300;
  private static final long TIER_POLL_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

  private final int id;
  private final WarmupJobRequest request;
  private final long origin;
  private final WarmupOwner owner;
  private final long createdSeconds;
  private final int submitter;
  private final WarmupContext context;
  private final HostLookups hostLookups;
  private final WarmupPathResolver resolver;
  private final CancellationToken cancellation = new CancellationToken();
  private final WarmupEntryFile failed;
  private final WarmupEntryFile skipped;
  private final WarmupResults outcomes;
  private final JobReservation reservation;

  private volatile WarmupJobState state = WarmupJobState.WAITING;
  private volatile String message = "";
  private volatile long beganNanos;
  private volatile List<WarmupTierUsage> warmed = List.of();

  /** Why the optional tier cannot take the files; empty if it can. */
  private String optionalShortage = "";

  /** Null unless a user has cancelled the job. */
  private volatile @Nullable String cancelReason;

  private volatile @Nullable OrderedPrefetchWindow window;
  private volatile @Nullable WarmupCheckOrEvictSink inspector;
  private volatile WarmupHoldLimiter.@Nullable JobHolds holds;

  /** The dependencies shared by all jobs of a mount. */
  record WarmupContext(
      WarmupNamespace tree,
      WarmupPathResolver paths,
      WarmupCacheAccess tiers,
      WarmupJobStore store,
      WarmupHoldLimiter holds,
      InFlightByteLimiter inFlight,
      JobBudget budget,
      WarmupResults.WarmupCounters counters,
      InstantSource clock,
      LongSupplier nanoTime) {}

  WarmupJob(
      int id,
      WarmupJobRequest request,
      long origin,
      WarmupOwner owner,
      long createdSeconds,
      int submitter,
      WarmupContext context) {
    this.id = id;
    this.request = request;
    this.origin = origin;
    this.owner = owner;
    this.createdSeconds = createdSeconds;
    this.submitter = submitter;
    this.context = context;
    this.hostLookups =
        new HostLookups(
            part(JobFileKind.HOST_ENTRIES),
            request.mountPoint() != null,
            cancellation,
            context.nanoTime);
    this.resolver = context.paths.forJob(owner, request, hostLookups);
    this.failed = new WarmupEntryFile(part(JobFileKind.FAILED), WarmupResults.FAILED_BYTES_MAX);
    this.skipped = new WarmupEntryFile(part(JobFileKind.SKIPPED), WarmupResults.SKIPPED_BYTES_MAX);
    this.outcomes = new WarmupResults(failed, skipped, context.counters);
    this.reservation = context.budget.newReservation(owner.uid(), MINIMUM_BYTES, 1);
  }

  JobReservation reservation() {
    return reservation;
  }

  HostLookups hostLookups() {
    return hostLookups;
  }

  /** The pid of the command that submitted the job; 0 if it is unknown, as after a restart. */
  int submitter() {
    return submitter;
  }

  int id() {
    return id;
  }

  WarmupJobRequest request() {
    return request;
  }

  int uid() {
    return owner.uid();
  }

  SavedWarmupJob saved(WarmupJobStatus status) {
    return new SavedWarmupJob(status, origin, owner);
  }

  /** Cancels the job on behalf of a user, whom its result names unless it is the job's own. */
  void cancel(int uid) {
    cancelReason = uid == uid() ? "" : JobMessages.cancelledBy(uid);
    cancellation.cancel();
  }

  /** Requests that the job stop now, to be resumed later. */
  void interrupt() {
    cancellation.cancel();
  }

  void opened(InodeId inode) {
    OrderedPrefetchWindow ordered = window;
    if (ordered != null) {
      ordered.opened(inode);
    }
  }

  void closed(InodeId inode) {
    OrderedPrefetchWindow ordered = window;
    if (ordered != null) {
      ordered.closed(inode);
    }
  }

  /** Returns the job's progress. The final status is returned by {@link #run}. */
  WarmupJobStatus status() {
    WarmupJobState now = state;
    OrderedPrefetchWindow ordered = window;
    boolean runs = now == WarmupJobState.RUNNING || now == WarmupJobState.RETRYING;
    String text = now == WarmupJobState.WAITING ? reservation.waitReason() : message;
    return status(now, 0, ordered != null && runs ? ordered.describe() : text);
  }

  private WarmupJobStatus status(WarmupJobState now, long endedSeconds, String text) {
    WarmupCheckOrEvictSink currentInspector = inspector;
    return new WarmupJobStatus(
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
        withHoldNotice(text),
        currentInspector == null ? warmed : currentInspector.counts());
  }

  private String withHoldNotice(String text) {
    WarmupHoldLimiter.JobHolds current = holds;
    return join(text, current == null ? "" : current.notice());
  }

  private static String join(String... messages) {
    return Stream.of(messages).filter(text -> !text.isEmpty()).collect(Collectors.joining("; "));
  }

  private String tierWarnings() {
    String problems = join(warmed.stream().map(WarmupTierUsage::problem).toArray(String[]::new));
    return problems.isEmpty() ? "" : "warning: " + problems;
  }

  private String memcachedNote() {
    boolean usesMemcached =
        request.storage().tiers().contains(PersistentCacheTier.MEMCACHED)
            || request.optionalTier() != null;
    return usesMemcached
            && request.kind() != WarmupJobKind.EVICT
            && context.tiers.exists(PersistentCacheTier.MEMCACHED)
        ? context.tree.memcachedNote()
        : "";
  }

  private long millisSince(long nanos) {
    return TimeUnit.NANOSECONDS.toMillis(context.nanoTime.getAsLong() - nanos);
  }

  /**
   * Runs the job to its end. On return, the job holds no cached blocks.
   *
   * @return the final status, or empty if the job was interrupted and is to be resumed
   */
  Optional<WarmupJobStatus> run() {
    try {
      failed.clear();
      skipped.clear();
      cancellation.throwIfCancelled();
      awaitTiers();
      state = WarmupJobState.COUNTING;
      String refusal = count();
      if (!refusal.isEmpty() && !request.force()) {
        return Optional.of(end(WarmupJobState.REFUSED, refusal));
      }
      message = refusal;
      state = WarmupJobState.RUNNING;
      beganNanos = context.nanoTime.getAsLong();
      work();
      long unrecorded = outcomes.unrecordedCount();
      return Optional.of(
          end(
              WarmupJobState.DONE,
              join(
                  refusal,
                  unrecorded == 0 ? "" : unrecorded + UNRECORDED_SUFFIX,
                  tierWarnings(),
                  memcachedNote())));
    } catch (InterruptedException e) {
      OrderedPrefetchWindow ordered = window;
      window = null; // an interrupted job stays registered, but no longer follows its reader
      if (ordered != null && ordered.isAbandoned()) {
        String why =
            "the reader made no progress for "
                + OrderedPrefetchWindow.READER_IDLE_TIMEOUT.toHours()
                + " hours";
        return Optional.of(end(WarmupJobState.CANCELLED, why));
      }
      return Optional.ofNullable(cancelReason).map(why -> end(WarmupJobState.CANCELLED, why));
    } catch (IOException | RuntimeException | Error e) {
      log.error("warmup job {} failed unexpectedly", id, e);
      return Optional.of(end(WarmupJobState.BROKEN, WarmupFailureReasons.of(e)));
    } finally {
      reservation.close();
      context.tiers.release(id);
      closeQuietly(failed);
      closeQuietly(skipped);
    }
  }

  /**
   * Waits for the target tiers. A mount that has just started may not know its memcached servers
   * yet.
   */
  private void awaitTiers() throws IOException, InterruptedException {
    if (request.kind() != WarmupJobKind.ADD) {
      return;
    }
    for (PersistentCacheTier tier : request.storage().tiers()) {
      for (int polls = 0; !context.tiers.exists(tier); polls++) {
        if (polls == TIER_POLLS_MAX) {
          throw new IOException("cache tier " + tier + " is no longer available on this mount");
        }
        cancellation.pause(TIER_POLL_NANOS);
      }
    }
  }

  private static void closeQuietly(WarmupEntryFile file) {
    try {
      file.close();
    } catch (IOException e) {
      log.warn("the results of some files could not be recorded", e);
    }
  }

  private WarmupJobStatus end(WarmupJobState end, String why) {
    closeQuietly(failed);
    closeQuietly(skipped);
    outcomes.publishMetrics();
    log.info("warmup job {} has ended: {} {}", id, end, why);
    String skips = request.kind() == WarmupJobKind.ADD ? outcomes.skipWarning() : "";
    return status(end, context.clock.instant().getEpochSecond(), join(why, skips));
  }

  /** Ends a cancelled job that will never {@link #run}. */
  WarmupJobStatus cancelBeforeStart() {
    return end(WarmupJobState.CANCELLED, Objects.requireNonNull(cancelReason));
  }

  // ---- first pass: counting ----

  /**
   * Resolves every path and sums the files below it.
   *
   * @return why the job would not fit, or an empty string if there is no known problem
   */
  private String count() throws IOException, InterruptedException {
    try (MemoryAllowance counted = reservation.allowance(SET_BYTES);
        MemoryAllowance listings = reservation.allowance(BulkPathResolver.INCLUDED_BYTES)) {
      return count(InodeBitmap.bounded(counted), listings);
    }
  }

  private String count(InodeBitmap counted, MemoryAllowance listings)
      throws IOException, InterruptedException {
    WarmupCapacityCheck room = new WarmupCapacityCheck(request, context.tiers, counted);
    WarmupTreeWalker walk =
        walker(
            (path, file) -> {
              cancellation.throwIfCancelled();
              count(file, room);
            });
    BulkPathResolver listed = new BulkPathResolver(context.tree, resolver, listings);
    try (WarmupEntryFile entries =
            new WarmupEntryFile(part(JobFileKind.LOOKED_AT), Long.MAX_VALUE);
        WarmupPathListReader paths = new WarmupPathListReader(part(JobFileKind.LIST))) {
      entries.clear();
      for (ByteString path = paths.next(); path != null; path = paths.next()) {
        cancellation.throwIfCancelled();
        WarmupEntry entry = resolveAndCount(path, listed, room);
        entries.append(entry);
        if (entry.kind() == Kind.DIRECTORY) {
          walk.walkDirectory(path, new InodeId(entry.inode()), ByteString.EMPTY);
        }
      }
    }
    if (request.kind() != WarmupJobKind.ADD) {
      return "";
    }
    awaitTierScans();
    optionalShortage = room.optionalShortage();
    return room.rejectionMessage(context.holds, owner.uid(), this::held);
  }

  /**
   * Waits for the tiers' startup scans. Until they finish, a resumed job that fits could be
   * rejected.
   */
  private void awaitTierScans() throws InterruptedException {
    long began = context.nanoTime.getAsLong();
    for (PersistentCacheTier tier : request.storage().tiers()) {
      while (!context.tiers.isIndexed(tier)
          && context.nanoTime.getAsLong() - began < TIER_SCAN_TIMEOUT.toNanos()) {
        cancellation.pause(TIER_POLL_NANOS);
      }
    }
  }

  /** Adds a file to the totals; returns false if no part of it is in this share. */
  private boolean count(Attributes file, WarmupCapacityCheck room) {
    // less than the length for a sparse file
    long stored = Math.min(file.allocated(), file.length());
    long part = request.share().bytesOf(file);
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

  private WarmupEntry resolveAndCount(
      ByteString path, BulkPathResolver listed, WarmupCapacityCheck room) {
    if (!path.startsWith(WarmupPathResolver.ROOT)) {
      return WarmupEntry.of(Kind.OUTSIDE, path, "not in this mount");
    }
    try {
      Attributes found = listed.resolve(path);
      if (!resolver.mayUse(found)) {
        return WarmupEntry.of(Kind.MISSING, path, WarmupFailureReasons.DENIED);
      }
      if (found.isRegular()) {
        return count(found, room)
            ? WarmupEntry.found(Kind.FILE, path, found.id(), found.length())
            : WarmupEntry.of(Kind.SKIPPED, ByteString.EMPTY, "");
      }
      if (!found.isDirectory()) {
        return WarmupEntry.of(Kind.SKIPPED, path, WarmupFailureReasons.ofIrregular(found.type()));
      }
      return request.windowBytes() > 0
          ? WarmupEntry.of(Kind.SKIPPED, path, WarmupFailureReasons.DIRECTORY_IN_ORDER)
          : WarmupEntry.found(Kind.DIRECTORY, path, found.id(), 0);
    } catch (WarmupPathResolver.UnresolvablePathException e) {
      return WarmupEntry.of(Kind.SKIPPED, path, String.valueOf(e.getMessage()));
    } catch (IOException e) {
      return WarmupEntry.of(Kind.MISSING, path, WarmupFailureReasons.of(e));
    }
  }

  /** Returns how much of the counted files is held or pinned in the disk cache. */
  private WarmupSpaceEstimate held() throws IOException, InterruptedException {
    try (MemoryAllowance counted = reservation.allowance(SET_BYTES)) {
      HeldSpaceCounter files =
          new HeldSpaceCounter(
              context.tiers, request.share(), InodeBitmap.bounded(counted), cancellation);
      pass(fetcher(false, files), uncounted());
      return files.held();
    }
  }

  /** For a pass whose outcomes are not the job's. */
  private WarmupResults uncounted() {
    WarmupEntryFile nowhere = new WarmupEntryFile(part(JobFileKind.RETRY), 0);
    return new WarmupResults(nowhere, nowhere, context.counters);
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
    long bytes = context.tiers.unpinAll();
    outcomes.bytesTotal.set(bytes);
    outcomes.addDone(bytes, 0);
  }

  private void inspect() throws IOException, InterruptedException {
    boolean evicts = request.kind() == WarmupJobKind.EVICT;
    WarmupCheckOrEvictSink sink =
        new WarmupCheckOrEvictSink(
            context.tiers, request.storage().tiers(), evicts, outcomes, cancellation);
    inspector = sink;
    pass(fetcher(false, sink), outcomes);
  }

  /** Returns a number that changes whenever cached blocks may have been lost. */
  private long generation() {
    return request.storage().tiers().stream().mapToLong(context.tiers::generation).sum();
  }

  private void warm() throws IOException, InterruptedException {
    long generation = generation();
    boolean ordered = request.windowBytes() > 0;
    if (ordered) {
      window =
          new OrderedPrefetchWindow(
              id,
              request.windowBytes(),
              context.tiers,
              part(JobFileKind.LOOKED_AT),
              reservation,
              cancellation,
              context.nanoTime);
    }
    ByteRateLimiter bandwidth =
        new ByteRateLimiter(request.bytesPerSecond(), context.nanoTime, cancellation::pause);
    try (WarmupHoldLimiter.JobHolds limited = context.holds.begin(id, request, owner);
        BlockWarmer warmer =
            new BlockWarmer(
                context.tiers,
                request,
                limited,
                reservation,
                context.inFlight,
                bandwidth,
                outcomes,
                cancellation,
                window)) {
      holds = limited;
      warmer.setOptionalProblem(optionalShortage);
      BlockListFetcher parts = fetcher(ordered, warmer);
      passAndRetry(parts, warmer);
      for (int times = 0; !ordered && times < REPEATS_MAX && generation() != generation; times++) {
        log.info(
            "warmup job {}: the set of memcached servers changed; checking all files again", id);
        generation = generation();
        repeat(parts, warmer);
      }
      if (!ordered) {
        warmed = verifyAndRepair(parts, warmer);
      }
    }
  }

  private void repeat(BlockListFetcher parts, BlockWarmer warmer)
      throws IOException, InterruptedException {
    state = WarmupJobState.RETRYING;
    warmer.beginRepeatPass();
    outcomes.restart();
    passAndRetry(parts, warmer);
  }

  /** Stores again what memcached has lost meanwhile, and returns what the tiers hold in the end. */
  private List<WarmupTierUsage> verifyAndRepair(BlockListFetcher parts, BlockWarmer warmer)
      throws IOException, InterruptedException {
    if (!warmer.targets().contains(PersistentCacheTier.MEMCACHED)
        && !hasLostHolds()
        && !context.tiers.diskMayHaveLost(id)) {
      // saves reading the metadata of all files again
      return List.of(
          new WarmupTierUsage(
              PersistentCacheTier.DISK, outcomes.filesCached.get(), outcomes.bytesDone.get(), ""));
    }
    WarmupVerifier found = verify(warmer);
    for (int times = 0; found.foundLoss() && times < REPEATS_MAX; times++) {
      log.info("warmup job {}: memcached has lost some files; storing them again", id);
      retry(parts, warmer);
      found = verify(warmer);
    }
    if (found.isIncomplete(PersistentCacheTier.MEMCACHED)
        && optionalShortage.isEmpty()
        && !found.isIncomplete(PersistentCacheTier.DISK)) {
      log.info("warmup job {}: memcached lacks some files; copying them from the disk", id);
      repeat(parts, warmer);
      found = verify(warmer);
    }
    return found.usage(warmer.optionalProblem());
  }

  private boolean hasLostHolds() {
    return !Objects.requireNonNull(holds).notice().isEmpty();
  }

  private WarmupVerifier verify(BlockWarmer warmer) throws IOException, InterruptedException {
    boolean requiresMemcached = request.storage().tiers().contains(PersistentCacheTier.MEMCACHED);
    WarmupVerifier verifier =
        new WarmupVerifier(
            context.tiers,
            warmer.targets(),
            requiresMemcached,
            warmer::isUncached,
            outcomes,
            cancellation);
    WarmupResults withoutBlocks = uncounted();
    pass(fetcher(false, verifier), withoutBlocks);
    verifier.addEmptyFiles(withoutBlocks.filesCached.get());
    return verifier;
  }

  private void passAndRetry(BlockListFetcher parts, BlockWarmer warmer)
      throws IOException, InterruptedException {
    pass(parts, outcomes);
    warmer.finish();
    if (outcomes.filesFailed.get() > 0 && request.windowBytes() == 0) {
      retry(parts, warmer);
    }
  }

  private WarmupTreeWalker walker(WarmupTreeWalker.WalkVisitor visitor) {
    return new WarmupTreeWalker(context.tree, resolver, reservation, request.share(), visitor);
  }

  private BlockListFetcher fetcher(boolean ordered, BlockListFetcher.FileSink sink) {
    return new BlockListFetcher(
        context.tree, request.share(), ordered, reservation, sink, cancellation);
  }

  private void pass(BlockListFetcher parts, WarmupResults into)
      throws IOException, InterruptedException {
    WarmupTreeWalker walk = walker(new ProcessingVisitor(parts, into));
    WarmupEntryFile.forEach(
        part(JobFileKind.LOOKED_AT),
        entry -> {
          cancellation.throwIfCancelled();

          switch (entry.kind()) {
            case FILE ->
                parts.add(
                    new BlockListFetcher.TargetFile(entry.path(), inodeOf(entry), entry.length()));
            case DIRECTORY -> walk.walkDirectory(entry.path(), inodeOf(entry), ByteString.EMPTY);
            case SKIPPED -> {
              if (!entry.path().isEmpty()) { // an empty path marks a file in another host's share
                into.skipped(entry.path(), entry.reason());
              }
            }
            case MISSING, OUTSIDE, UNLISTED -> into.failed(entry);
          }
        });
    cancellation.throwIfCancelled();
    parts.flush();
  }

  private static InodeId inodeOf(WarmupEntry entry) {
    if (entry.inode() == 0) {
      throw new IllegalStateException("an entry without its inode");
    }
    return new InodeId(entry.inode());
  }

  private void retry(BlockListFetcher parts, BlockWarmer warmer)
      throws IOException, InterruptedException {
    warmer.beginRetryPass();
    state = WarmupJobState.RETRYING;
    long unnamed = failed.droppedCount();
    failed.moveTo(part(JobFileKind.RETRY));
    outcomes.beginRetry(unnamed);
    WarmupTreeWalker walk = walker(new ProcessingVisitor(parts, outcomes));
    WarmupEntryFile.forEach(
        part(JobFileKind.RETRY),
        entry -> {
          cancellation.throwIfCancelled();
          retry(entry, walk);
        });
    parts.flush();
    warmer.finish();
  }

  private void retry(WarmupEntry entry, WarmupTreeWalker walk) throws InterruptedException {
    if (entry.kind() == Kind.OUTSIDE) {
      outcomes.failed(entry);
      return;
    }
    try {
      Attributes found = resolver.resolve(entry.path());
      walk.walk(
          entry.path(), found, entry.kind() == Kind.UNLISTED ? entry.after() : ByteString.EMPTY);
    } catch (IOException e) {
      if (entry.kind() != Kind.MISSING && WarmupFailureReasons.isNotFound(e)) {
        outcomes.skipped(entry.path(), WarmupFailureReasons.VANISHED);
      } else {
        String reason = WarmupFailureReasons.of(e);
        outcomes.failed(
            new WarmupEntry(entry.kind(), entry.path(), entry.after(), reason, entry.inode(), 0));
      }
    }
  }

  private final class ProcessingVisitor implements WarmupTreeWalker.WalkVisitor {
    private final BlockListFetcher parts;
    private final WarmupResults into;

    ProcessingVisitor(BlockListFetcher parts, WarmupResults into) {
      this.parts = parts;
      this.into = into;
    }

    @Override
    public void file(ByteString path, Attributes attributes) throws InterruptedException {
      cancellation.throwIfCancelled();
      if (request.share().bytesOf(attributes) < 0) {
        return;
      }
      if (attributes.length() == 0
          && attributes.pending().isEmpty()
          && request.kind() == WarmupJobKind.ADD) {
        into.cached(); // an empty file has no blocks to fetch
      } else {
        parts.add(new BlockListFetcher.TargetFile(path, attributes.id(), attributes.length()));
      }
    }

    @Override
    public void skipped(ByteString path, String reason) {
      into.skipped(path, reason);
    }

    @Override
    public void failed(ByteString path, String reason) {
      into.failed(WarmupEntry.of(Kind.MISSING, path, reason));
    }

    @Override
    public void unlisted(ByteString path, ByteString after, String reason) {
      into.failed(new WarmupEntry(Kind.UNLISTED, path, after, reason, 0, 0));
    }
  }

  private Path part(JobFileKind part) {
    return context.store.part(id, part);
  }
}
