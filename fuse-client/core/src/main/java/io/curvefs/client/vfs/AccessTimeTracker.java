package io.curvefs.client.vfs;

import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.state.HandoverParticipant;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.posix.AccessTimes;
import io.curvefs.proto.SetAttributes;
import io.curvefs.runtime.rpc.Deadline;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reports the files that programs read to the metaservers, in batches in the background, and gives
 * attributes the access time that programs see. See {@link AccessTimes}. Thread-safe.
 *
 * <p>The mount sees no reads from the page cache, from a mapping or by passthrough. A file
 * therefore counts as read while a program has it open for reading. A kernel that skips opens shows
 * only that it asks for attributes, so that counts for a file whose pages it may have, and for an
 * empty file, which it reads without a request.
 */
public final class AccessTimeTracker implements HandoverParticipant, AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(AccessTimeTracker.class);

  private static final Duration DELAY_MIN = Duration.ofSeconds(2);

  /**
   * Each other mount widens the random delay by this much. A group then gets the same rate of
   * reports from any number of mounts, and most of them learn of a read before they report it.
   */
  private static final long SPREAD_MILLIS_PER_MOUNT = 100;

  private static final long SPREAD_MILLIS_MAX = 120_000;
  private static final Duration RETRY_DELAY = Duration.ofSeconds(10);
  private static final Duration OPEN_FILES_PERIOD = Duration.ofMinutes(5);

  /** How long an unmount, an upgrade or a change of an access time waits for a report. */
  private static final Duration WAIT_MAX = Duration.ofSeconds(3);

  private static final CompletableFuture<Boolean> NOT_SENT =
      CompletableFuture.completedFuture(true);

  /** So many files are reported without a delay. */
  private static final int EAGER_FILES = 1 << 16;

  private static final int WAITING_FILES_MAX = 1 << 18;

  private final NamespaceClient namespace;
  private final MetaClient meta;
  private final OpenFiles files;
  private final Executor thread;

  /** The files to report, each with the end of the last report that has included it. */
  private final Map<InodeId, CompletableFuture<Boolean>> waiting = new ConcurrentHashMap<>();

  private final AtomicBoolean isScheduled = new AtomicBoolean();
  private final AtomicBoolean isReporting = new AtomicBoolean();
  private final AtomicBoolean hasOverflowed = new AtomicBoolean();
  private volatile boolean isEnabled = true;
  private volatile boolean isFailing;

  AccessTimeTracker(NamespaceClient namespace, MetaClient meta, OpenFiles files) {
    this.namespace = namespace;
    this.meta = meta;
    this.files = files;
    this.thread = meta.scheduler().newElasticPool("access-times", 1);
    meta.schedule(OPEN_FILES_PERIOD, this::countOpenFiles);
  }

  /** Stops counting this mount's reads, for the option {@code noatime}. */
  public void disable() {
    isEnabled = false;
  }

  /** Returns attributes that are about to reach a program, with the access time that it sees. */
  Attributes show(Attributes stored) {
    if (files.pageCache.kernel().skipsOpens()
        && stored.isRegular()
        && (stored.length() == 0 || files.pageCache.versions().mayHavePages(stored.id()))) {
      onRead(stored.id());
    }
    long since = meta.fileSystem().getReadsTrackedSince();
    return AccessTimes.isUnknown(stored.type(), stored.extras(), stored.atimeSeconds(), since)
        ? stored.withAtime(since)
        : stored;
  }

  /** Makes an access time that a program sets win over earlier reads, also unknown ones. */
  void beforeSet(SetAttributes.Builder set) {
    if (set.hasAtime()) {
      CompletableFuture<Boolean> report = waiting.remove(new InodeId(set.getInode()));
      if (report != null && !report.isDone()) {
        await(report); // it could reach the log after the change
      }
      long since = meta.fileSystem().getReadsTrackedSince();
      set.setAtimeIsExact(since != 0 && set.getAtime().getSeconds() < since);
    }
  }

  private void await(CompletableFuture<Boolean> report) {
    try {
      var unused = meta.scheduler().await(report, WAIT_MAX);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    } catch (ExecutionException | TimeoutException e) {
      // At worst, the file looks read.
    }
  }

  void onOpened(FileHandle open, int flags) {
    if ((flags & OpenFlags.ACCESS_MODE) != OpenFlags.WRITE_ONLY
        && (flags & OpenFlags.NO_ATIME) == 0) {
      open.countsAsRead = true;
      onRead(open.data.inode());
    }
  }

  /** Counts a read. Never waits. */
  void onRead(InodeId file) {
    if (!isEnabled || !meta.fileSystem().hasReadsTrackedSince() || !isDue(file, nowSeconds())) {
      return;
    }
    if (waiting.size() < WAITING_FILES_MAX) {
      waiting.putIfAbsent(file, NOT_SENT);
    } else if (!hasOverflowed.getAndSet(true)) {
      log.warn(
          "{} access times wait for the metaservers: further reads are not counted until they respond",
          WAITING_FILES_MAX);
    }
    scheduleReport();
  }

  private boolean isDue(InodeId file, long nowSeconds) {
    Attributes known = namespace.lastCached(file);
    return known == null
        || AccessTimes.isDue(known.type(), known.extras(), known.atimeSeconds(), nowSeconds);
  }

  private long nowSeconds() {
    return meta.clock().now().getSeconds();
  }

  private void countOpenFiles() {
    thread.execute(() -> files.beingRead().forEach(this::onRead));
    meta.schedule(OPEN_FILES_PERIOD, this::countOpenFiles);
  }

  private void scheduleReport() {
    if (!isFailing && waiting.size() >= EAGER_FILES) {
      startReport();
    } else if (!isScheduled.get() && !isScheduled.getAndSet(true)) {
      long spread = Math.min(SPREAD_MILLIS_MAX, SPREAD_MILLIS_PER_MOUNT * meta.peers());
      Duration delay =
          (isFailing ? RETRY_DELAY : DELAY_MIN)
              .plusMillis(meta.scheduler().random().nextLong(spread + 1));
      meta.schedule(
          delay,
          () -> {
            isScheduled.set(false);
            startReport();
          });
    }
  }

  private void startReport() {
    if (!isReporting.get() && !isReporting.getAndSet(true)) {
      thread.execute(
          () -> {
            try {
              report(meta.reads().operationTimeout());
            } finally {
              isReporting.set(false);
            }
            if (!waiting.isEmpty()) {
              scheduleReport();
            }
          });
    }
  }

  /** A file keeps waiting until a leader has confirmed it. */
  private void report(Duration timeout) {
    List<InodeId> read = new ArrayList<>(waiting.keySet());
    read.sort(Comparator.comparingLong(InodeId::value)); // both sides store neighbours together
    long now = nowSeconds();
    CompletableFuture<Boolean> ended = new CompletableFuture<>();
    List<InodeId> due = new ArrayList<>();
    for (InodeId file : read) {
      if (!isDue(file, now)) {
        waiting.remove(file); // another mount has reported it meanwhile
      } else if (waiting.replace(file, ended) != null) {
        due.add(file);
      }
    }
    Deadline deadline = Deadline.in(meta.scheduler(), timeout);
    try {
      for (int at = 0; at < due.size(); at += EAGER_FILES) {
        List<InodeId> some = due.subList(at, Math.min(due.size(), at + EAGER_FILES));
        meta.reads()
            .recordReads(
                some,
                deadline,
                (confirmed, reply) -> {
                  reply.getReadsList().forEach(meta.leases()::announceReads);
                  confirmed.forEach(file -> waiting.remove(new InodeId(file)));
                });
      }
      isFailing = false;
      hasOverflowed.set(false);
    } catch (ErrorCodeException e) {
      if (!isFailing) {
        log.warn(
            "cannot update the access times of {} files yet: {}", waiting.size(), e.getMessage());
      }
      isFailing = true;
    } finally {
      ended.complete(true);
    }
  }

  @Override
  public void flushAhead() {
    report(WAIT_MAX);
  }

  /** Reports nothing, because programs would wait. Only the reads since the flush are lost. */
  @Override
  public void prepare() {}

  @Override
  public void close() {
    report(WAIT_MAX);
  }
}
