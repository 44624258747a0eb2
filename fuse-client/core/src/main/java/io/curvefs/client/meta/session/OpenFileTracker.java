package io.curvefs.client.meta.session;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.state.FileHandleRecord;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import io.curvefs.id.InodeId;
import io.curvefs.proto.NoticeAcknowledgement;
import io.curvefs.proto.OpenInode;
import io.curvefs.proto.Watch;
import io.curvefs.runtime.concurrent.Stripes;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.time.Scheduler;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/**
 * Tracks the files that this mount has open, for reporting to the metaservers, which retain a file
 * that is unlinked while open. Closes are reported with the next heartbeat. Opens are numbered, so
 * a delayed close report cannot cancel a later open. A file opened from the cache is reported with
 * the next heartbeat if it is still open then. Thread-safe.
 *
 * <p>A local open, and the close of a file that was never reported, lock only the file's stripe.
 * Reports and requests lock the tracker too. Invariant: a local open checks the removals and takes
 * its number under the stripe's lock. A thread that begins a removal or reads the last number, and
 * then visits that stripe, therefore sees every open that preceded it.
 */
final class OpenFileTracker {
  /**
   * Each worker numbers its opens above those of its predecessors, so its reports replace theirs.
   */
  private static final int GENERATION_SHIFT = 40;

  private static final int SHARED_LOGS_MAX = 1000;

  private static final class OpenState {
    int handles;
    long lastNumber;
    final FileWatch watch = new FileWatch();

    /** Whether a metaserver may know of the open, so that the close must be reported. */
    boolean mayBeReported;
  }

  private static final class OpenStripe {
    @GuardedBy("this")
    final Map<InodeId, OpenState> open = new HashMap<>();

    /** Files in {@link #open} that may not have been reported to the metaservers. */
    @GuardedBy("this")
    final Set<InodeId> unreported = new HashSet<>();

    /** Closes one handle, and returns the file's state if that was the last one. */
    @CanIgnoreReturnValue
    synchronized @Nullable OpenState close(InodeId inode) {
      OpenState state = open.get(inode);
      if (state == null || --state.handles > 0) {
        return null;
      }
      unreported.remove(inode);
      return open.remove(inode);
    }
  }

  private final Stripes<OpenStripe> stripes = new Stripes<>(OpenStripe::new);

  @GuardedBy("this")
  private final Map<InodeId, Long> closed = new HashMap<>();

  private final AtomicLong lastNumber;

  /** The scope of each in-flight request that removes directory entries. */
  private final List<@Nullable List<InodeId>> removals = new CopyOnWriteArrayList<>();

  /** The number of in-flight reports of open files. */
  @GuardedBy("this")
  private int openReportsInFlight;

  /** Whether a report of closes is in flight. */
  @GuardedBy("this")
  private boolean isReportingCloses;

  @GuardedBy("this")
  private long closeReportsEnded;

  @GuardedBy("this")
  private final ChangeSignal closeReportEnds = new ChangeSignal();

  /** The numbers of in-flight opens, which the metaserver may already have recorded. */
  @GuardedBy("this")
  private final TreeSet<Long> inFlightOpens = new TreeSet<>();

  /**
   * The last open number at the latest call of {@link #fullReport}, whose result omits the opens in
   * {@link #inFlightOpens}.
   */
  @GuardedBy("this")
  private long lastInFullReport;

  /**
   * The files whose opens up to a number start with an empty watch, because a notice may have
   * overtaken their response, or because the last of them has asked for none.
   */
  @GuardedBy("this")
  private final Map<InodeId, Long> overtaken = new HashMap<>();

  /** Some of the files that other hosts have extended while they were open here. */
  private final Cache<InodeId, Boolean> sharedLogs =
      Caffeine.newBuilder().maximumSize(SHARED_LOGS_MAX).executor(Runnable::run).build();

  /** Creates the tracker, with one open for each inherited handle and each inherited hold. */
  OpenFileTracker(MountState state) {
    lastNumber = new AtomicLong(state.generation() << GENERATION_SHIFT);
    for (RecordKind kind : List.of(RecordKind.FILE_HANDLE, RecordKind.HELD_FILE)) {
      state.inherited(kind).forEach(record -> inherit(new InodeId(record.get(0))));
    }
    for (StateRecord record : state.inherited(RecordKind.FILE_HANDLE)) {
      FileHandleRecord handle = new FileHandleRecord(record);
      FileWatch watch = Objects.requireNonNull(watchOf(handle.inode()));
      if (handle.mayWriteInPlace()) {
        watch.addWriterInPlace();
      }
      if (handle.mayRead()) {
        watch.addReader(0, true);
      }
      if (handle.isUpdater()) {
        watch.updaters().add();
      }
    }
  }

  /** Records an open of an earlier worker, which may or may not have reported it. */
  synchronized void inherit(InodeId inode) {
    OpenStripe stripe = stripes.of(inode);
    synchronized (stripe) {
      opened(inode, lastNumber.incrementAndGet());
      stripe.unreported.add(inode);
    }
  }

  @Nullable FileWatch watchOf(InodeId inode) {
    OpenStripe stripe = stripes.of(inode);
    synchronized (stripe) {
      OpenState state = stripe.open.get(inode);
      return state == null ? null : state.watch;
    }
  }

  /** Like {@link #watchOf}. The opens in flight may miss the notice. */
  synchronized @Nullable FileWatch watchForNotice(InodeId inode) {
    if (!inFlightOpens.isEmpty()) {
      overtaken.put(inode, lastNumber.get());
    }
    return watchOf(inode);
  }

  void onExtendedElsewhere(InodeId inode) {
    sharedLogs.put(inode, true);
  }

  /**
   * Lets an open in flight start with an empty watch, if the file is a shared log that is not open
   * here. That saves a notice, but a reader must then widen the watch.
   */
  synchronized boolean tryUnwatch(InodeId inode, long number) {
    if (sharedLogs.getIfPresent(inode) == null || isOpen(inode)) {
      return false;
    }
    overtaken.merge(inode, number, Math::max);
    return true;
  }

  /** Makes a file count as opened again and unreported, which undoes the narrowing of its watch. */
  void renumber(InodeId inode) {
    OpenStripe stripe = stripes.of(inode);
    synchronized (stripe) {
      OpenState state = stripe.open.get(inode);
      if (state != null) {
        state.lastNumber = lastNumber.incrementAndGet();
        stripe.unreported.add(inode);
      }
    }
  }

  /**
   * A file whose close is not reported yet gets an empty watch, unless an open in flight could take
   * over its number.
   */
  synchronized NoticeAcknowledgement acknowledgement(InodeId inode, long noticeNumber) {
    NoticeAcknowledgement.Builder done =
        NoticeAcknowledgement.newBuilder().setInode(inode.value()).setNoticeNumber(noticeNumber);
    OpenStripe stripe = stripes.of(inode);
    synchronized (stripe) {
      OpenState state = stripe.open.get(inode);
      Long closedNumber = closed.get(inode);
      if (state != null) {
        done.setWatch(state.watch.toMessage().setOpenNumber(state.lastNumber));
      } else if (closedNumber != null && inFlightOpens.floor(closedNumber) == null) {
        done.setWatch(Watch.newBuilder().setOpenNumber(closedNumber));
      }
    }
    return done.build();
  }

  /**
   * Allocates a number for an open request that is about to be sent. Must be followed by {@link
   * #endOpen}.
   */
  synchronized long beginOpen() {
    long number = lastNumber.incrementAndGet();
    inFlightOpens.add(number);
    return number;
  }

  /**
   * Completes the open with this number, which has either failed or been recorded by {@link
   * #opened}.
   */
  synchronized void endOpen(long number) {
    inFlightOpens.remove(number);
    long first = inFlightOpens.isEmpty() ? Long.MAX_VALUE : inFlightOpens.first();
    overtaken.values().removeIf(last -> last < first);
  }

  /**
   * Records a successful open. If a new leader has since requested a full report, a former leader
   * granted the open and it must be reported again.
   */
  synchronized void opened(InodeId inode, long number) {
    OpenStripe stripe = stripes.of(inode);
    synchronized (stripe) {
      OpenState state = stripe.open.computeIfAbsent(inode, i -> new OpenState());
      if (state.handles++ == 0 && number <= overtaken.getOrDefault(inode, 0L)) {
        state.watch.clear();
        state.watch.updaters().onOvertaken();
      }
      // A later open may have been closed before this response arrived; reporting that close would
      // also close this open.
      Long closedSince = closed.remove(inode);
      long last = closedSince == null ? number : Math.max(number, closedSince);
      state.lastNumber = Math.max(state.lastNumber, last);
      state.mayBeReported = true;
      if (number <= lastInFullReport) {
        stripe.unreported.add(inode);
      } else if (number == state.lastNumber) { // a later number may still have to be reported
        stripe.unreported.remove(inode);
      }
    }
  }

  /**
   * Marks the start of a removal of directory entries. Only the metaservers can determine which
   * files survive it.
   *
   * @param scope the inodes that it may remove without a recall, or null for all
   */
  void beginRemoval(@Nullable List<InodeId> scope) {
    removals.add(scope);
  }

  /** Marks the end of a removal. Must follow each {@link #beginRemoval}. */
  void endRemoval(@Nullable List<InodeId> scope) {
    removals.remove(scope);
  }

  /**
   * Records an open locally, without a request to the metaservers.
   *
   * @return false if the caller must send an open request instead
   */
  boolean openLocally(InodeId inode) {
    OpenStripe stripe = stripes.of(inode);
    synchronized (stripe) {
      OpenState state = stripe.open.get(inode);
      if (state == null
          && !removals.isEmpty()
          && removals.stream().anyMatch(scope -> scope == null || scope.contains(inode))) {
        return false;
      }
      if (state == null) {
        state = new OpenState();
        state.lastNumber = lastNumber.incrementAndGet();
        stripe.open.put(inode, state);
        stripe.unreported.add(inode);
      }
      state.handles++;
      return true;
    }
  }

  void close(InodeId inode) {
    OpenStripe stripe = stripes.of(inode);
    synchronized (stripe) {
      OpenState state = stripe.open.get(inode);
      if (state == null || state.handles > 1 || !state.mayBeReported) {
        stripe.close(inode);
        return;
      }
    }
    synchronized (this) {
      OpenState last = stripe.close(inode);
      if (last != null && last.mayBeReported) {
        closed.merge(inode, last.lastNumber, Math::max);
      }
    }
  }

  /** All open files, and the open number up to which the list is complete. */
  record FullReport(List<OpenInode> opened, long upTo) {}

  synchronized FullReport fullReport() {
    lastInFullReport = lastNumber.get(); // first, because local opens continue during the scan
    List<OpenInode> opened = new ArrayList<>();
    for (OpenStripe stripe : stripes) {
      synchronized (stripe) {
        stripe.open.forEach((inode, state) -> opened.add(markReported(inode, state)));
      }
    }
    return new FullReport(
        opened, inFlightOpens.isEmpty() ? lastInFullReport : inFlightOpens.first() - 1);
  }

  /**
   * Marks the start of a full report built by {@link #fullReport}. Must be followed by {@link
   * #endFullReport}.
   */
  synchronized void beginFullReport() {
    openReportsInFlight++;
  }

  synchronized void endFullReport() {
    openReportsInFlight--;
  }

  /**
   * Removes and returns the unreported closes. Returns none while a report of opens is in flight,
   * because a close must not overtake it. Holds back closes numbered after an in-flight open, which
   * may be for the same file.
   */
  synchronized List<OpenInode> takeClosed() {
    if (openReportsInFlight > 0) {
      return List.of();
    }
    long first = inFlightOpens.isEmpty() ? Long.MAX_VALUE : inFlightOpens.first();
    List<OpenInode> taken = new ArrayList<>();
    closed.forEach(
        (inode, number) -> {
          if (number < first) {
            taken.add(message(inode, number));
          }
        });
    closed.values().removeIf(number -> number < first);
    isReportingCloses = !taken.isEmpty();
    return taken;
  }

  /** Marks the report of closes as completed or failed. Must follow each {@link #takeClosed}. */
  synchronized void endCloseReport() {
    if (isReportingCloses) {
      isReportingCloses = false;
      closeReportsEnded++;
      closeReportEnds.signalAll();
    }
  }

  /** Returns the number of close reports that have completed or failed. */
  synchronized long closeReportsEnded() {
    return closeReportsEnded;
  }

  /**
   * Waits until the closes so far have been reported or the deadline expires. Does not wait for
   * later closes.
   */
  void awaitClosesReported(Scheduler scheduler, Deadline deadline) throws InterruptedException {
    long awaited;
    synchronized (this) {
      awaited = closeReportsEnded + (isReportingCloses ? 1 : 0) + (closed.isEmpty() ? 0 : 1);
    }
    while (!deadline.hasPassed()) {
      CompletableFuture<Boolean> reportEnd;
      synchronized (this) {
        if (closeReportsEnded >= awaited || !hasUnreportedCloses()) {
          return;
        }
        reportEnd = closeReportEnds.next();
      }
      ChangeSignal.await(scheduler, reportEnd, deadline);
    }
  }

  /** Whether the metaservers may still consider a closed file open. */
  synchronized boolean hasUnreportedCloses() {
    return isReportingCloses || !closed.isEmpty();
  }

  boolean isOpen(InodeId inode) {
    OpenStripe stripe = stripes.of(inode);
    synchronized (stripe) {
      return stripe.open.containsKey(inode);
    }
  }

  /** Whether the file is open but may not have been reported to the metaservers. */
  boolean isUnreported(@Nullable InodeId inode) {
    if (inode == null) {
      return false;
    }
    OpenStripe stripe = stripes.of(inode);
    synchronized (stripe) {
      return stripe.unreported.contains(inode);
    }
  }

  boolean hasUnreportedOpens() {
    for (OpenStripe stripe : stripes) {
      synchronized (stripe) {
        if (!stripe.unreported.isEmpty()) {
          return true;
        }
      }
    }
    return false;
  }

  /**
   * Starts a report and returns all unreported opens. Must be followed by {@link #endOpenReport}.
   */
  synchronized List<OpenInode> beginOpenReport() {
    openReportsInFlight++;
    List<OpenInode> held = new ArrayList<>();
    for (OpenStripe stripe : stripes) {
      synchronized (stripe) {
        for (InodeId inode : stripe.unreported) {
          OpenState state = stripe.open.get(inode);
          if (state != null) {
            held.add(markReported(inode, state));
          }
        }
      }
    }
    return held;
  }

  /**
   * Ends a report of opens.
   *
   * @param known the opens from {@link #beginOpenReport} that the metaservers acknowledged
   */
  synchronized void endOpenReport(Collection<OpenInode> known) {
    openReportsInFlight--;
    for (OpenInode told : known) {
      InodeId inode = new InodeId(told.getInode());
      OpenStripe stripe = stripes.of(inode);
      synchronized (stripe) {
        OpenState state = stripe.open.get(inode);
        if (state != null && state.lastNumber == told.getNumber()) {
          stripe.unreported.remove(inode);
        }
      }
    }
  }

  /** Requeues closes whose report failed. */
  synchronized void requeueCloses(List<OpenInode> closes) {
    for (OpenInode inode : closes) {
      closed.merge(new InodeId(inode.getInode()), inode.getNumber(), Math::max);
    }
  }

  private static OpenInode markReported(InodeId inode, OpenState state) {
    state.mayBeReported = true;
    return message(inode, state.lastNumber);
  }

  private static OpenInode message(InodeId inode, long number) {
    return OpenInode.newBuilder().setInode(inode.value()).setNumber(number).build();
  }
}
