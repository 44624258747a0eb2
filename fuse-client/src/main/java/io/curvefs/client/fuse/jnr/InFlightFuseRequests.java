package io.curvefs.client.fuse.jnr;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.RequestScope;
import io.curvefs.client.state.StateRecord;
import io.curvefs.runtime.libc.NativeMemory;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.IntPredicate;
import java.util.function.LongConsumer;
import java.util.function.LongSupplier;
import java.util.stream.LongStream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Tracks the kernel's requests that have no reply yet.
 *
 * <p>Linux does not let a process die while it waits for such a request, which during an outage can
 * last as long as the timeouts allow. {@link #check} therefore <i>abandons</i> a request whose
 * caller was killed: the kernel gets EINTR at once, while the work continues and its late reply is
 * discarded. The kernel then releases its locks and closes the file, so requests that must not
 * overtake the abandoned one wait here instead. Signals that the caller handles have no effect.
 * Thread-safe.
 *
 * <p>A killed program's data is thus either acknowledged before its exit, which precedes any job
 * that continues its work, or it is {@linkplain io.curvefs.client.file.FileWriters late}.
 */
final class InFlightFuseRequests {
  private static final Logger log = LoggerFactory.getLogger(InFlightFuseRequests.class);
  private static final ThreadLocal<InFlightRequest> CURRENT = new ThreadLocal<>();
  private static final long LOG_NANOS = TimeUnit.MINUTES.toNanos(1);

  /** How long a killed program's closes may delay its exit, so that its last lines arrive. */
  static final long LAST_FLUSH_NANOS = TimeUnit.SECONDS.toNanos(5);

  /** FUSE_UNIQUE_RESEND: the bit that the kernel sets in the id of a request that it resends. */
  static final long RESENT = 1L << 63;

  // Opcodes of linux/fuse.h.
  private static final int READ = 15;
  private static final int WRITE = 16;
  private static final int RELEASE = 18;
  private static final int FLUSH = 25;
  private static final int RELEASEDIR = 29;
  private static final int SETLK = 32;
  private static final int SETLKW = 33;
  private static final int COPY_FILE_RANGE = 47;

  /** FSYNC and FLUSH. */
  private static final Set<Integer> FLUSHES = Set.of(20, FLUSH);

  /** RENAME and RENAME2. */
  private static final Set<Integer> RENAMES = Set.of(12, 45);

  /** The opcodes that change attributes, directory entries, data or locks. */
  private static final Set<Integer> MUTATIONS =
      Set.of(4, 6, 8, 9, 10, 11, 12, 13, WRITE, SETLK, SETLKW, 35, 43, 45, COPY_FILE_RANGE);

  // Offsets in struct fuse_in_header, and in the bodies that name a handle or a second inode.
  private static final int OPCODE = 4;
  private static final int UNIQUE = 8;
  private static final int NODE = 16;
  private static final int PID = 32;
  private static final int RELEASED_HANDLE = 40;
  private static final int RENAME_TARGET = 40;
  private static final int COPY_TARGET = 64;

  // Offsets of the fields of struct fuse_read_in.
  private static final int READ_OFFSET = 48;
  private static final int READ_BYTES = 56;
  private static final int READ_FLAGS = 60;

  /** FUSE_READ_LOCKOWNER, which only direct I/O sets. */
  private static final int READ_IS_DIRECT = 2;

  private final IntPredicate isKilled;
  private final LongConsumer interrupt;
  private final LongConsumer onWriterGone;
  private final LongSupplier nanoTime;
  private final MountState state;
  private final Set<InFlightRequest> requests = ConcurrentHashMap.newKeySet();
  private final Set<InFlightRequest> abandoned = ConcurrentHashMap.newKeySet();

  /** When each killed thread was noticed. One that is closing many files must not wait for each. */
  private final Map<Integer, Long> dying = new ConcurrentHashMap<>();

  private long loggedAt;

  /** A READ into the page cache. The kernel holds the locks of its pages until it is answered. */
  record PageRead(long offset, int bytes, CompletableFuture<Boolean> answered) {}

  /** One request, compared by identity. */
  final class InFlightRequest {
    private final int opcode;
    private final long unique;
    private final long node;
    private final long otherNode;
    private final int thread;
    private final long began = nanoTime.getAsLong();
    private final RequestScope scope;
    private final @Nullable PageRead pageRead;

    /** Null unless {@link #needsCopy}. */
    private final @Nullable StateRecord copy;

    private boolean isDeferred;

    /** Whether it waits for another host's upload, and a successor could repeat it. */
    private volatile boolean isIdle;

    /** When it began, or last stopped being idle. */
    private volatile long activeSince = began;

    /** Whether an earlier {@link #check} has seen it. */
    private boolean isSlow;

    @GuardedBy("this")
    private boolean hasEnded;

    /** Whether it is in an {@linkplain IdleRequests idle wait}, even if it cannot be repeated. */
    private volatile boolean mayBeOvertaken;

    private InFlightRequest(long header, boolean isReplayed) {
      int sent = NativeMemory.getInt(header + OPCODE);
      opcode = sent == FuseOpcodeTranslator.COPY_FILE_RANGE_64 ? COPY_FILE_RANGE : sent;
      unique = NativeMemory.getLong(header + UNIQUE);
      node = NativeMemory.getLong(header + NODE);
      thread = NativeMemory.getInt(header + PID);
      if (opcode == COPY_FILE_RANGE) {
        otherNode = NativeMemory.getLong(header + COPY_TARGET);
      } else {
        otherNode = RENAMES.contains(opcode) ? NativeMemory.getLong(header + RENAME_TARGET) : node;
      }
      pageRead =
          opcode == READ && (NativeMemory.getInt(header + READ_FLAGS) & READ_IS_DIRECT) == 0
              ? new PageRead(
                  NativeMemory.getLong(header + READ_OFFSET),
                  NativeMemory.getInt(header + READ_BYTES),
                  new CompletableFuture<>())
              : null;
      scope = state.beginRequest(unique & ~RESENT, isReplayed || (unique & RESENT) != 0);
      scope.setCaller(NativeMemory.getInt(header + PID));
      int length = NativeMemory.getInt(header);
      if (needsCopy(length)) {
        byte[] bytes = new byte[length];
        NativeMemory.buffer(header, length).get(bytes);
        copy = state.addBytes(RecordKind.WAITING_REQUEST, bytes);
      } else {
        copy = null;
      }
    }

    /**
     * Whether a successor needs more than {@link FuseRequestBuffer} saves: the request outlasts its
     * thread's next read, or is too long. A write is not worth copying, because a crash just after
     * its reply loses the data anyway.
     */
    private boolean needsCopy(int length) {
      return opcode == SETLK
          || opcode == SETLKW
          || (length > FuseRequestBuffer.SAVED_BYTES && opcode != WRITE);
    }

    /** An identity hash would cost each request a call into the JVM. */
    @Override
    public int hashCode() {
      return Long.hashCode(unique >>> 1); // the kernel's ids are even
    }

    @Override
    public boolean equals(@Nullable Object other) {
      return this == other;
    }

    /** A successor may lack the data of a write. */
    boolean isRepeatable() {
      return opcode != WRITE;
    }

    void setIdle(boolean idle) {
      activeSince = nanoTime.getAsLong();
      isIdle = idle;
    }

    /**
     * Marks a wait after which an abandoned request changes nothing. It may be for the lock of a
     * page that a later write holds, so only a release still follows the request.
     */
    synchronized void setMayBeOvertaken(boolean isWaiting) {
      activeSince = nanoTime.getAsLong();
      mayBeOvertaken = isWaiting;
      notifyAll();
    }

    boolean isAbandoned() {
      return abandoned.contains(this);
    }

    private boolean waitsIndefinitely() {
      return opcode == SETLKW || isIdle;
    }

    private void onAnswered() {
      if (pageRead != null) {
        pageRead.answered.complete(true);
      }
      if (copy != null) {
        copy.remove();
      }
    }

    private boolean mustFollow(InFlightRequest earlier) {
      boolean sameInode =
          node == earlier.node
              || node == earlier.otherNode
              || otherNode == earlier.node
              || otherNode == earlier.otherNode;
      boolean isOrdered = MUTATIONS.contains(opcode) || FLUSHES.contains(opcode);
      return sameInode && (isRelease() || (isOrdered && MUTATIONS.contains(earlier.opcode)));
    }

    private boolean isRelease() {
      return opcode == RELEASE || opcode == RELEASEDIR;
    }

    /** Marks the request as finished after its reply has been sent. */
    synchronized void end() {
      onAnswered();
      scope.end();
      hasEnded = true;
      requests.remove(this);
      if (!abandoned.isEmpty() && abandoned.remove(this)) {
        notifyAll();
      }
    }

    private synchronized boolean abandon() {
      return !hasEnded && abandoned.add(this);
    }

    private synchronized void awaitTurnOf(InFlightRequest later) throws InterruptedException {
      while (!hasEnded && (!mayBeOvertaken || later.isRelease())) {
        wait();
      }
    }
  }

  /**
   * Creates an empty tracker.
   *
   * @param isKilled whether a fatal signal has reached the thread with this id
   * @param interrupt replies with EINTR to the request with this id
   * @param onWriterGone gets a handle whose release must wait for an abandoned write or flush
   */
  InFlightFuseRequests(
      IntPredicate isKilled,
      LongConsumer interrupt,
      LongConsumer onWriterGone,
      LongSupplier nanoTime,
      MountState state) {
    this.onWriterGone = onWriterGone;
    this.state = state;
    this.isKilled = isKilled;
    this.interrupt = interrupt;
    this.nanoTime = nanoTime;
    this.loggedAt = nanoTime.getAsLong();
  }

  /**
   * Runs the handler of the request at an address, after abandoned ones that it must follow and may
   * not overtake.
   *
   * @param isReplayed whether the request comes from the state instead of the kernel
   */
  void serve(long header, boolean isReplayed, Runnable handler) throws InterruptedException {
    InFlightRequest request = new InFlightRequest(header, isReplayed);
    List<InFlightRequest> earlier =
        abandoned.isEmpty() ? List.of() : abandoned.stream().filter(request::mustFollow).toList();
    requests.add(request);
    CURRENT.set(request);
    if (!dying.isEmpty() && dying.containsKey(request.thread)) {
      abandonIfKilled(request);
    }
    if (request.opcode == RELEASE
        && !earlier.isEmpty()
        && earlier.stream()
            .anyMatch(each -> each.opcode == WRITE || FLUSHES.contains(each.opcode))) {
      onWriterGone.accept(NativeMemory.getLong(header + RELEASED_HANDLE));
    }
    try {
      for (InFlightRequest each : earlier) {
        each.awaitTurnOf(request);
      }
      handler.run();
    } finally {
      if (!request.isDeferred) {
        request.end();
      }
    }
  }

  /** Returns the request that this thread is serving; null in any other thread. */
  @Nullable InFlightRequest current() {
    return CURRENT.get();
  }

  /** The calling handler's lock request stays in flight until another thread ends it. */
  InFlightRequest defer() {
    InFlightRequest request = CURRENT.get();
    request.isDeferred = true;
    return request;
  }

  /** Whether every request in flight is one that may wait indefinitely, for a lock or an upload. */
  boolean hasOnlyLockWaits() {
    return requests.stream().allMatch(InFlightRequest::waitsIndefinitely);
  }

  /** Whether a resent request is in flight, other than one that may wait for a lock. */
  boolean hasResent() {
    return requests.stream()
        .anyMatch(request -> request.opcode != SETLKW && request.scope.isResent());
  }

  /** Returns the ids of the requests that wait for a lock or an upload. */
  LongStream lockWaits() {
    return requests.stream()
        .filter(InFlightRequest::waitsIndefinitely)
        .mapToLong(request -> request.unique);
  }

  /** Returns the reads that hold the lock of a page in a range of a file. */
  List<PageRead> pageReads(long node, long from, long to) {
    return requests.stream()
        .map(request -> request.node == node ? request.pageRead : null)
        .filter(read -> read != null && read.offset < to && from - read.offset < read.bytes)
        .toList();
  }

  private void abandonIfKilled(InFlightRequest request) {
    if (!isKilled.test(request.thread)) {
      return;
    }
    long now = nanoTime.getAsLong();
    long since = dying.computeIfAbsent(request.thread, thread -> now);
    if ((request.opcode != FLUSH || now - since >= LAST_FLUSH_NANOS) && request.abandon()) {
      log.debug("thread {} was killed; its request continues in the background", request.thread);
      interrupt.accept(request.unique);
      request.onAnswered();
    }
  }

  /**
   * Abandons the requests of killed callers and logs long waits. One thread calls it regularly.
   *
   * @return the longest wait of a request, without any time for a lock or another host's upload
   */
  @CanIgnoreReturnValue
  Duration check() {
    long now = nanoTime.getAsLong();
    dying.keySet().removeIf(isKilled.negate()::test);
    int waiting = 0;
    long longest = 0;
    InFlightRequest oldest = null;
    for (InFlightRequest request : requests) {
      if (request.isSlow && request.thread != 0 && !abandoned.contains(request)) {
        abandonIfKilled(request);
      }
      request.isSlow = true;
      if (!request.waitsIndefinitely() && !request.mayBeOvertaken) {
        longest = Math.max(longest, now - request.activeSince);
      }
      if (!request.waitsIndefinitely() && now - request.began >= LOG_NANOS) {
        waiting++;
        oldest = oldest == null || request.began - oldest.began < 0 ? request : oldest;
      }
    }
    if (oldest != null && now - loggedAt >= LOG_NANOS) {
      loggedAt = now;
      log.warn(
          "{} requests are still waiting, the oldest for {} s (pid {}, inode {}); they continue when the metaservers and the storage respond, and fail after meta_timeout or s3_timeout",
          waiting,
          TimeUnit.NANOSECONDS.toSeconds(now - oldest.began),
          oldest.thread,
          oldest.node);
    }
    return Duration.ofNanos(longest);
  }
}
