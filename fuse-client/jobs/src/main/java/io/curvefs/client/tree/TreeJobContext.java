package io.curvefs.client.tree;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import com.google.protobuf.CodedOutputStream;
import com.google.protobuf.Message;
import com.google.protobuf.MessageLite;
import com.google.protobuf.Parser;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.MountPoints;
import io.curvefs.client.caller.MountPoints.Access;
import io.curvefs.client.job.JobReservation;
import io.curvefs.client.job.MemoryAllowance;
import io.curvefs.client.meta.namespace.UploadWaiter;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.TreeProblem;
import io.curvefs.proto.TreeStatus;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Phaser;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.BooleanSupplier;
import java.util.function.ObjLongConsumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The state of one job: its caller, workers, progress and cancellation. Thread-safe. */
public final class TreeJobContext {
  /** The count of skipped entries. It includes those whose reports were dropped. */
  public static final String SKIPPED = "skipped";

  /** The heap of a task: a page of a listing or a batch, with its requests and replies. */
  public static final int TASK_BYTES = 1 << 20;

  /** The heap that a job needs besides its tasks: the included parts of its allowances. */
  public static final int IDLE_BYTES = 256 << 10;

  private static final int INCLUDED_BYTES = 64 << 10;
  private static final int REPORT_BYTES = 256;
  private static final int PATH_FIELD_BYTES = 128;

  private static final Logger log = LoggerFactory.getLogger(TreeJobContext.class);

  /** Further reports, or those beyond the budget, are dropped until the command fetches some. */
  private static final int UNREPORTED_MAX = 10_000;

  /** With one more report, a status still fits in the 64 KiB of an extended attribute. */
  private static final int STATUS_BYTES = 40 << 10;

  private static final int PATH_BYTES_MAX = 4096;
  private static final int RESULT_PIECE_BYTES = 1024;

  private final JobCaller caller;
  private final InodeId directory;
  private final int workers;
  private final BooleanSupplier isAbandoned;
  private final Semaphore spareWorkers;
  private final JobReservation reservation;
  private final MemoryAllowance held;
  private final MemoryAllowance reportMemory;

  /** The job's own thread, and its workers. */
  private final Phaser tasks = new Phaser(1);

  private final TreeJobInput input;
  private final Map<String, LongAdder> counts = new ConcurrentHashMap<>();
  private final Queue<TreeProblem> notices = new ConcurrentLinkedQueue<>();

  @GuardedBy("unreported")
  private final Deque<TreeProblem> unreported = new ArrayDeque<>();

  private final AtomicReference<@Nullable TreeJobException> failure = new AtomicReference<>();
  private volatile boolean cancelled;
  private volatile boolean done;

  /** Shared by a job and its steps. */
  private volatile AtomicReference<String> waiting = new AtomicReference<>("");

  /** Set for a {@link #step}: adds to the counters of the whole job. */
  private volatile @Nullable ObjLongConsumer<String> outerCounts;

  /**
   * Creates the context of a job outside a mount, which no command polls.
   *
   * @param threads the number of tasks that may run at once
   */
  public TreeJobContext(JobCaller caller, InodeId directory, int threads) {
    this(caller, directory, threads, JobReservation.unlimited(), () -> false);
  }

  public TreeJobContext(
      JobCaller caller,
      InodeId directory,
      int threads,
      JobReservation reservation,
      BooleanSupplier isAbandoned) {
    this.caller = caller;
    this.directory = directory;
    this.isAbandoned = isAbandoned;
    this.workers = threads;
    this.spareWorkers = new Semaphore(threads - 1, true);
    this.reservation = reservation;
    this.held = reservation.allowance(INCLUDED_BYTES);
    this.reportMemory = reservation.allowance(INCLUDED_BYTES);
    this.input = new TreeJobInput(this);
  }

  /**
   * Runs the job on this thread, and returns when all its tasks have ended. Call it once.
   *
   * @throws TreeJobException the first failure; EINTR if the job was cancelled
   */
  public void run(TreeJob job) throws TreeJobException {
    try {
      job.run(this);
    } catch (IOException | RuntimeException | Error e) {
      fail(e);
    }
    spareWorkers.release(); // tasks that outlive a failed job may be waiting to continue
    try {
      // Each task ends with its current request, which has a timeout.
      tasks.awaitAdvanceInterruptibly(tasks.arrive());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      fail(new ErrorCodeException(ErrorCode.EINTR));
    }
    held.close();
    done = true;
    TreeJobException failed = failure.get();
    if (failed != null) {
      throw failed;
    }
  }

  /** Ends a job that is not running and whose command has given up, and drops its reports. */
  public void abandon() {
    synchronized (unreported) {
      if (!done || !unreported.isEmpty()) {
        fail(new ErrorCodeException(ErrorCode.EINTR));
      }
      unreported.clear();
      done = true;
    }
  }

  /**
   * Returns the context for a part of this job that must be complete: it fails instead of skipping
   * an entry. Its tasks have ended when it returns, so this job can clean up after it.
   *
   * @param countPrefix distinguishes its counters among those of this job
   */
  public TreeJobContext step(String countPrefix, InodeId start) {
    return asStep(
        countPrefix, new TreeJobContext(caller, start, workers, reservation, this::isCancelled));
  }

  /** Like {@link #step}, but it runs to its end even if this job is cancelled. */
  public TreeJobContext uncancellableStep(
      String countPrefix, JobCaller credentials, InodeId start) {
    return asStep(
        countPrefix, new TreeJobContext(credentials, start, workers, reservation, () -> false));
  }

  private TreeJobContext asStep(String countPrefix, TreeJobContext step) {
    step.outerCounts = (name, delta) -> count(countPrefix.concat(name), delta);
    step.waiting = waiting;
    return step;
  }

  public JobCaller caller() {
    return caller;
  }

  /** The inode on which the job was started. The caller can reach it; nothing else is checked. */
  public InodeId directory() {
    return directory;
  }

  /** The bytes that the command sends. For one thread at a time. */
  public InputStream input() {
    return input;
  }

  /** See {@link TreeJobInput#offer}. */
  public boolean offerInput(ByteString message) {
    return input.offer(message);
  }

  /** The number of tasks that may run at once. */
  public int workers() {
    return workers;
  }

  public TaskGroup newGroup() {
    return new TaskGroup(this, spareWorkers);
  }

  boolean tryStartWorker(Runnable task) {
    tasks.register();
    boolean started =
        reservation.tryStartWorker(
            TASK_BYTES,
            () -> {
              try {
                task.run();
              } finally {
                tasks.arriveAndDeregister();
              }
            });
    if (!started) {
      tasks.arriveAndDeregister();
    }
    return started;
  }

  /** The job's part of the budget, which its steps share. */
  public JobReservation reservation() {
    return reservation;
  }

  /**
   * Accounts for heap that the job keeps until it ends or calls {@link #release}. If the budget has
   * no room, the job fails, and its tasks end at their next {@link #checkCancelled}.
   */
  public void hold(long bytes) {
    try {
      held.require(bytes);
    } catch (ErrorCodeException e) {
      fail(e);
    }
  }

  public void release(long bytes) {
    held.remove(bytes);
  }

  /** Reads the whole input as one message, which consists of paths. */
  public <T extends Message> T readInput(Parser<T> parser) throws IOException {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    byte[] piece = new byte[RESULT_PIECE_BYTES];
    for (int count = input.read(piece); count >= 0; count = input.read(piece)) {
      held.require((long) count * InputParser.COPIES);
      bytes.write(piece, 0, count);
    }
    return InputParser.parse(parser, bytes.toByteArray(), PATH_FIELD_BYTES, held::require);
  }

  /** Tells the command why the job is waiting; an empty reason ends the wait. */
  public void setWaiting(String reason) {
    waiting.set(reason);
  }

  /**
   * Returns the listener for this job's wait for a file's upload. Call {@link #setWaiting} after
   * it.
   */
  public UploadWaiter.Listener uploadListener(ByteString path) {
    return upload -> {
      checkCancelled();
      setWaiting(
          TerminalEscaper.escape(
              (path.isEmpty() ? "the file" : FileNameCodec.of(path)) + " " + upload.describe()));
    };
  }

  /** Adds to a counter that the command displays. */
  public void count(String name, long delta) {
    counts.computeIfAbsent(name, absent -> new LongAdder()).add(delta);
    ObjLongConsumer<String> outer = outerCounts;
    if (outer != null) {
      outer.accept(name, delta);
    }
  }

  /**
   * Reports an entry that the job leaves out.
   *
   * @param detail empty if the error code says everything
   */
  public void skip(ByteString path, ErrorCode code, String detail) {
    if (outerCounts != null) {
      fail(new TreeJobException(path, code, detail));
      return;
    }
    count(SKIPPED, 1);
    offer(shortened(new TreeJobException(path, code, detail).problem()));
  }

  @CanIgnoreReturnValue
  private boolean offer(TreeProblem report) {
    synchronized (unreported) {
      return unreported.size() < UNREPORTED_MAX
          && reportMemory.tryAdd(heapOf(report))
          && unreported.add(report);
    }
  }

  private static int heapOf(TreeProblem report) {
    return Math.min(INCLUDED_BYTES, REPORT_BYTES + report.getSerializedSize());
  }

  /**
   * Tells the user of a mount point that the job leaves out, without making the command fail. The
   * notices of a {@link #step} are dropped.
   *
   * @param path relative to the job's directory
   */
  public void notice(ByteString path, String detail) {
    notices.add(shortened(new TreeJobException(path, ErrorCode.EXDEV, detail).problem()));
  }

  /** Gives notice of all mount points below the job's directory that deny an access. */
  public void noticeMountPoints(Access needed) {
    caller.mountPoints().below(directory, needed).forEach(path -> notice(path, MountPoints.REASON));
  }

  /** Sends a report that must not be dropped. Blocks until the command has room for it. */
  public void report(TreeProblem problem) throws ErrorCodeException {
    try {
      TreeProblem report = shortened(problem);
      synchronized (unreported) {
        while (!offer(report)) {
          unreported.wait(100);
          checkCancelled();
        }
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new ErrorCodeException(ErrorCode.EINTR);
    }
  }

  /**
   * Sends a message of any size to the command, in pieces. Blocks like {@link #report}, and ends
   * the task if the job is cancelled. For one thread at a time.
   */
  public void sendResult(MessageLite result) throws ErrorCodeException {
    checkCancelled();
    ByteString left = result.toByteString();
    do {
      ByteString piece = left.substring(0, Math.min(left.size(), RESULT_PIECE_BYTES));
      left = left.substring(piece.size());
      report(TreeProblem.newBuilder().setResult(piece).setResultContinues(!left.isEmpty()).build());
    } while (!left.isEmpty());
  }

  private static TreeProblem shortened(TreeProblem problem) {
    ByteString path = problem.getPath();
    String detail = problem.getDetail();
    return problem.toBuilder()
        .setPath(path.substring(0, Math.min(path.size(), PATH_BYTES_MAX)))
        .setDetail(detail.substring(0, Math.min(detail.length(), PATH_BYTES_MAX / 2)))
        .build();
  }

  /**
   * Ends the calling task if the job is to stop. Call it between batches.
   *
   * @throws ErrorCodeException EINTR if the job was cancelled or any of its tasks has failed
   */
  public void checkCancelled() throws ErrorCodeException {
    if (isCancelled()) {
      throw new ErrorCodeException(ErrorCode.EINTR);
    }
  }

  /** Sleeps, and then ends the calling task if the job is to stop. */
  public void pause(Duration time) throws ErrorCodeException {
    try {
      TimeUnit.NANOSECONDS.sleep(time.toNanos());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new ErrorCodeException(ErrorCode.EINTR);
    }
    checkCancelled();
  }

  public boolean isCancelled() {
    if (!cancelled && isAbandoned.getAsBoolean()) {
      cancel();
    }
    return cancelled || failure.get() != null;
  }

  /** Makes the job stop after the batches that are in flight. */
  public void cancel() {
    cancelled = true;
  }

  public void fail(Throwable cause) {
    TreeJobException described;
    if (cause instanceof TreeJobException known) {
      described = known;
    } else if (cause instanceof ErrorCodeException status) {
      described = new TreeJobException(ByteString.EMPTY, status);
    } else if (cause instanceof IOException) {
      described =
          new TreeJobException(ByteString.EMPTY, ErrorCode.EIO, String.valueOf(cause.getMessage()));
    } else {
      if (failure.get() == null) {
        log.error("a tree job failed: internal error", cause);
      }
      described =
          new TreeJobException(
              ByteString.EMPTY, ErrorCode.INTERNAL, "internal error in the mount: see its log");
    }
    failure.compareAndSet(null, described);
  }

  public boolean isDone() {
    return done;
  }

  /** Returns the counters and the reason for waiting. Unlike {@link #status}, consumes nothing. */
  public TreeStatus.Builder progress() {
    String reason = reservation.isAdmitted() ? waiting.get() : reservation.waitReason();
    TreeStatus.Builder status = TreeStatus.newBuilder().setWaiting(reason);
    counts.forEach((name, count) -> status.putCounts(name, count.sum()));
    return status;
  }

  /** Returns the progress, and the skipped entries that no earlier call has returned. */
  public TreeStatus status() {
    synchronized (unreported) {
      unreported.notifyAll();
      return takeStatus();
    }
  }

  @GuardedBy("unreported")
  private TreeStatus takeStatus() {
    boolean ended = done;
    TreeStatus.Builder status = progress();
    for (int bytes = 0; bytes < STATUS_BYTES; ) {
      TreeProblem notice = notices.poll();
      if (notice != null) {
        status.addNotices(notice);
        bytes += CodedOutputStream.computeMessageSize(TreeStatus.NOTICES_FIELD_NUMBER, notice);
        continue;
      }
      TreeProblem next = unreported.poll();
      if (next == null) {
        TreeJobException failed = failure.get();
        if (ended && failed != null) {
          status.setFailure(shortened(failed.problem()));
        }
        return status.setDone(ended).build();
      }
      reportMemory.remove(heapOf(next));
      status.addSkipped(next);
      bytes += CodedOutputStream.computeMessageSize(TreeStatus.SKIPPED_FIELD_NUMBER, next);
    }
    return status.build();
  }
}
