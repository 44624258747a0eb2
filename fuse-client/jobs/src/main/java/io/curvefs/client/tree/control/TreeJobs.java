package io.curvefs.client.tree.control;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.protobuf.ByteString;
import com.google.protobuf.DiscardUnknownFieldsParser;
import com.google.protobuf.InvalidProtocolBufferException;
import io.curvefs.client.caller.TreeServices;
import io.curvefs.client.control.TreeProtocol;
import io.curvefs.client.control.VisibleSources;
import io.curvefs.client.job.JobBudget;
import io.curvefs.client.job.JobMessages;
import io.curvefs.client.job.JobReservation;
import io.curvefs.client.job.JobScheduler;
import io.curvefs.client.job.JobScheduler.JobQueue;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.DeleterScope;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.state.HandoverParticipant;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.TreeJobException;
import io.curvefs.client.tree.clone.CloneJob;
import io.curvefs.client.tree.compact.CompactionStorage;
import io.curvefs.client.tree.compact.MaterializeJob;
import io.curvefs.client.tree.copy.CopyJob;
import io.curvefs.client.tree.copy.TreeComparisonJob;
import io.curvefs.client.tree.diff.SnapshotDiffJob;
import io.curvefs.client.tree.importing.ImportJob;
import io.curvefs.client.tree.importing.OpenSourceImportJob;
import io.curvefs.client.tree.importing.SourceCheckJob;
import io.curvefs.client.tree.inspect.InodeInfoJob;
import io.curvefs.client.tree.inspect.QuotaLookupJob;
import io.curvefs.client.tree.inspect.SummaryJob;
import io.curvefs.client.tree.remove.RemoveJob;
import io.curvefs.client.tree.restore.RollbackJob;
import io.curvefs.client.tree.restore.SnapshotRestoreJob;
import io.curvefs.client.tree.snapshot.SnapshotCreateJob;
import io.curvefs.client.tree.snapshot.SnapshotDeleteJob;
import io.curvefs.client.tree.snapshot.SnapshotLayout;
import io.curvefs.client.tree.snapshot.SnapshotSearchJob;
import io.curvefs.client.tree.snapshot.SnapshotSpaceJob;
import io.curvefs.client.tree.trash.TrashEmptyJob;
import io.curvefs.client.tree.trash.TrashListJob;
import io.curvefs.client.tree.trash.TrashRestoreJob;
import io.curvefs.client.tree.trash.TrashRetentionJob;
import io.curvefs.client.tree.trash.TrashUsageJob;
import io.curvefs.client.tree.writeback.ChooseWritebackJob;
import io.curvefs.client.tree.writeback.RestoreAfterLossJob;
import io.curvefs.client.tree.writeback.ResumeJob;
import io.curvefs.client.tree.writeback.UploadsJob;
import io.curvefs.client.vfs.ControlXattrs;
import io.curvefs.client.vfs.ControlXattrs.CallerCredentials;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.s3.SourcePolicy;
import io.curvefs.proto.Deleter;
import io.curvefs.proto.Inode;
import io.curvefs.proto.MountJob;
import io.curvefs.proto.TreeProblem;
import io.curvefs.proto.TreeRequest;
import io.curvefs.proto.TreeStatus;
import io.curvefs.runtime.time.ProgressClock;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.io.IOException;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.IntPredicate;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the tree jobs of a mount, which commands control through {@link TreeProtocol}. Thread-safe.
 */
public final class TreeJobs implements ControlXattrs, HandoverParticipant, AutoCloseable {

  private static final Logger log = LoggerFactory.getLogger(TreeJobs.class);
  private static final String ADMIN_TICKET_PREFIX = "admin-";
  private static final int JOBS_MAX = 512;
  private static final JobQueue QUEUE = new JobQueue("tree", JOBS_MAX);

  /** Waits for uploads can take hours, so other commands do not queue behind them. */
  private static final JobQueue WAIT_QUEUE = new JobQueue("wait", JOBS_MAX);

  /** A warmup gets its number even while its user's other commands wait for the budget. */
  private static final JobQueue SUBMIT_QUEUE = new JobQueue("submit", JOBS_MAX);

  /**
   * A waiting job holds nothing of the budget, so a longer request starts at once or is refused.
   */
  private static final int WAITING_REQUEST_BYTES_MAX = 1 << 10;

  /** The most heap that a byte of a request takes when it is parsed. */
  private static final int REQUEST_EXPANSION = 32;

  /** Two for a listing, and those of its S3 client. */
  private static final int SOURCE_THREADS = 4;

  private static final int ECANCELED = 125;
  private static final int TICKETS_MAX = 10_000;

  /** A job whose command has not been heard from for this long is cancelled. */
  private static final Duration POLL_TIMEOUT = Duration.ofSeconds(30);

  private static final Duration STOP_TIMEOUT = Duration.ofSeconds(10);

  /** How long after its last call a command may still fetch a result before an upgrade. */
  private static final Duration RESULT_TIMEOUT = Duration.ofSeconds(5);

  private final boolean readOnly;
  private final boolean acls;
  private final JobBudget budget;
  private final JobScheduler<String, RunningJob> jobs;
  private final Cache<String, InodeId> tickets;

  /** Stops while the mount is paused, because no command can reach it then. */
  private final ProgressClock clock;

  private final ScheduledExecutorService timer =
      Executors.newSingleThreadScheduledExecutor(new DefaultThreadFactory("tree-clock", true));
  private volatile @Nullable ServedMount served;

  /** Creates the job that submits a warmup, while the caller's request is pending. */
  @FunctionalInterface
  public interface WarmupSubmitter {
    TreeJob newJob(CallerCredentials caller, InodeId directory) throws ErrorCodeException;
  }

  private record ServedMount(
      Vfs vfs,
      SourcePolicy sources,
      CallerMounts mounts,
      WarmupSubmitter warmups,
      @Nullable CompactionStorage storage) {
    MetaClient meta() {
      return vfs.trees().meta();
    }

    NamespaceClient namespace() {
      return vfs.trees().namespace();
    }
  }

  private final class RunningJob {
    final CallerProcess caller;
    final TreeJobContext context;

    /** Whether the command starts the job again in the next worker. */
    final boolean isRestartable;

    final TreeJobDescription description;

    /** Not empty once the job was cancelled by another command than its own. */
    volatile String cancellation = "";

    volatile boolean hasFailed;

    private final TreeJob job;
    volatile long lastPoll = clock.nanos();
    private volatile long nextCheck = System.nanoTime();

    RunningJob(CallerProcess caller, InodeId directory, TreeRequest request, TreeJob job) {
      this.caller = caller;
      this.isRestartable =
          request.getFindUploads().getWait()
              || request.hasResumeAfterLoss()
              || request.hasPreviewResume();
      this.context =
          new TreeJobContext(
              caller.credentials(),
              directory,
              request.getThreads(),
              newReservation(caller.credentials().uid(), request),
              this::isAbandoned);
      this.description = TreeJobDescription.of(caller, directory, request);
      this.job = job;
    }

    void run() {
      try {
        context.run(job);
      } catch (TreeJobException e) {
        hasFailed = true;
        log.info("a tree job of user {} ended: {}", caller.credentials().uid(), e.getMessage());
      }
    }

    /** Reads /proc at most ten times a second. */
    boolean isAbandoned() {
      long now = System.nanoTime();
      if (now - nextCheck < 0) {
        return false;
      }
      nextCheck = now + TimeUnit.MILLISECONDS.toNanos(100);
      return clock.nanos() - lastPoll > POLL_TIMEOUT.toNanos() || caller.hasExited();
    }
  }

  /**
   * Creates the registry, which rejects jobs until {@link #serve} is called.
   *
   * @param acls whether the mount enforces ACLs
   */
  public TreeJobs(boolean readOnly, boolean acls, JobBudget budget) {
    this(readOnly, acls, budget, new ProgressClock(System::nanoTime));
  }

  TreeJobs(boolean readOnly, boolean acls, JobBudget budget, ProgressClock clock) {
    this.readOnly = readOnly;
    this.acls = acls;
    this.budget = budget;
    this.jobs =
        new JobScheduler<>(budget, JOBS_MAX, job -> job.context.reservation(), RunningJob::run);
    this.clock = clock;
    this.tickets =
        Caffeine.newBuilder()
            .maximumSize(TICKETS_MAX)
            .ticker(clock::nanos)
            .expireAfterWrite(POLL_TIMEOUT)
            .build();
  }

  /** Whether getting or setting an attribute is a request to this class. */
  public static boolean serves(String name, boolean sets) {
    return name.startsWith(TREE_PREFIX) || (!sets && name.equals(TREE_ADMIN_TICKET));
  }

  /** Serves a VFS that the kernel has not mounted. */
  public void serve(Vfs vfs, SourcePolicy sources) {
    serve(
        vfs,
        sources,
        new CallerMounts(vfs.trees().namespace(), InodeId.ROOT),
        (caller, directory) -> {
          throw new ErrorCodeException(ErrorCode.EOPNOTSUPP);
        },
        null);
  }

  public void serve(
      Vfs vfs,
      SourcePolicy sources,
      CallerMounts mounts,
      WarmupSubmitter warmups,
      @Nullable CompactionStorage storage) {
    timer.scheduleWithFixedDelay(clock::recordProgress, 0, 1, TimeUnit.SECONDS);
    timer.scheduleWithFixedDelay(this::releaseAbandoned, 1, 1, TimeUnit.SECONDS);
    served = new ServedMount(vfs, sources, mounts, warmups, storage);
    vfs.state().register(this);
  }

  /** Returns what a job needs to run one task at a time. */
  private JobReservation newReservation(int uid, TreeRequest request) {
    boolean hasSource = request.hasCopy() || request.hasCompare() || request.hasImportOpenSource();
    int tasks = hasSource ? 2 : 1; // one is for the source
    long bytes =
        TreeJobContext.IDLE_BYTES
            + (long) tasks * TreeJobContext.TASK_BYTES
            + (long) REQUEST_EXPANSION * request.getSerializedSize();
    boolean readsSource = request.hasImportOpenSource() || request.hasCheckSource();
    return budget.newReservation(uid, bytes, readsSource ? 1 + SOURCE_THREADS : 1);
  }

  /**
   * Frees the budget of the jobs whose result no command will fetch. A command that is only slow,
   * as behind a pager, keeps its result unless another job is queued.
   */
  private void releaseAbandoned() {
    for (RunningJob job : jobs.all()) {
      endIfCancelledInQueue(job);
      if (job.context.isDone()
          && job.isAbandoned()
          && (job.hasFailed || job.caller.hasExited() || budget.waitingCount() > 0)) {
        job.context.abandon();
        job.context.reservation().close();
      }
    }
  }

  private void endIfCancelledInQueue(RunningJob job) {
    if (!job.context.reservation().isAdmitted() && job.context.isCancelled() && jobs.dequeue(job)) {
      job.context.abandon();
    }
  }

  private void forget(RunningJob job) {
    jobs.all().remove(job);
    job.context.reservation().close();
  }

  /** Gives short jobs time to end before an upgrade. */
  @Override
  public void flushAhead() {
    long deadline = System.nanoTime() + STOP_TIMEOUT.toNanos();
    while (hasActiveJobs() && System.nanoTime() - deadline < 0) {
      LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(20));
    }
  }

  /** Jobs cannot be handed over, so they prevent an upgrade. */
  @Override
  public void prepare() throws IOException {
    List<MountJob> active = activeJobs();
    if (!active.isEmpty()) {
      throw new IOException(TreeJobDescription.upgradeRefusal(active));
    }
  }

  boolean hasActiveJobs() {
    return !activeJobs().isEmpty();
  }

  /** Returns the jobs that cannot be restarted, and run or have a result yet to be fetched. */
  private List<MountJob> activeJobs() {
    long recently = clock.nanos() - RESULT_TIMEOUT.toNanos();
    return jobs.all().stream()
        .filter(job -> !job.isRestartable)
        .filter(job -> !job.context.isDone() || job.lastPoll - recently > 0)
        .map(job -> job.description.job())
        .toList();
  }

  /** Returns the unfinished jobs of the users with these uids. */
  public List<TreeJobDescription> list(IntPredicate users) {
    return jobs.all().stream()
        .filter(job -> !job.context.isDone() && users.test(job.caller.credentials().uid()))
        .map(job -> job.description.with(job.context.progress()))
        .toList();
  }

  /**
   * Cancels a job of one of these users, and returns false if they have no such job.
   *
   * @param id as in {@link #list}
   * @param uid of the user who cancels it
   */
  public boolean cancel(String id, IntPredicate users, int uid) {
    for (RunningJob job : jobs.all()) {
      if (job.description.job().getId().equals(id) && users.test(job.caller.credentials().uid())) {
        job.cancellation = JobMessages.cancelledBy(uid);
        job.context.cancel();
        return true;
      }
    }
    return false;
  }

  /** Only copies and imports get the VFS, because they add data to files. */
  private TreeJob create(
      ServedMount from, CallerCredentials caller, InodeId directory, TreeRequest request)
      throws ErrorCodeException {
    Vfs vfs = from.vfs;
    SourcePolicy sources = from.sources;
    TreeServices mount = vfs.trees();
    return switch (request.getKindCase()) {
      case CLONE -> new CloneJob(mount, redeem(request.getClone().getSource()), request.getClone());
      case REMOVE -> new RemoveJob(mount.namespace(), request.getRemove(), mount::removed);
      case CREATE_SNAPSHOT -> new SnapshotCreateJob(mount, request.getCreateSnapshot());
      case DELETE_SNAPSHOT -> new SnapshotDeleteJob(mount, request.getDeleteSnapshot());
      case COPY -> job -> new CopyJob(job, vfs, request.getCopy()).run();
      case COMPARE -> job -> new TreeComparisonJob(job, vfs, request.getCompare()).run();
      case IMPORT_OBJECTS -> new ImportJob(vfs, request.getImportObjects());
      case IMPORT_MOVED_OBJECTS -> new ImportJob(vfs, request.getImportMovedObjects());
      case LIST_TRASH -> new TrashListJob(mount.namespace(), mount.meta());
      case RESTORE_TRASH -> new TrashRestoreJob(mount, request.getRestoreTrash());
      case EMPTY_TRASH ->
          new TrashEmptyJob(mount.namespace(), mount.meta(), request.getEmptyTrash());
      case CHOOSE_TRASH_RETENTION ->
          new TrashRetentionJob(mount, request.getChooseTrashRetention());
      case FIND_TRASH_RETENTION -> new TrashRetentionJob(mount, null);
      case SUMMARIZE_TRASH -> new TrashUsageJob(mount.namespace(), mount.meta());
      case IMPORT_OPEN_SOURCE ->
          new OpenSourceImportJob(vfs, sources, request.getImportOpenSource());
      case CHECK_SOURCE -> new SourceCheckJob(mount.meta(), sources, request.getCheckSource());
      case DIFF_SNAPSHOT ->
          new SnapshotDiffJob(mount, redeem(request.getDiffSnapshot().getSnapshot()));
      case RESTORE_SNAPSHOT ->
          new SnapshotRestoreJob(
              mount,
              redeem(request.getRestoreSnapshot().getSnapshot()),
              request.getRestoreSnapshot().getName());
      case ROLL_BACK ->
          new RollbackJob(
              mount, redeem(request.getRollBack().getSnapshot()), request.getRollBack());
      case SEARCH_SNAPSHOTS -> new SnapshotSearchJob(mount.namespace());
      case SUMMARIZE -> new SummaryJob(mount.meta(), request.getSummarize());
      case SUMMARIZE_UNREAD -> new SummaryJob(mount.meta(), request.getSummarizeUnread());
      case MEASURE_SNAPSHOT -> new SnapshotSpaceJob(mount.meta());
      case MATERIALIZE -> new MaterializeJob(mount, from.storage, request.getMaterialize());
      case DESCRIBE_INODE -> new InodeInfoJob(mount.meta());
      case FIND_QUOTA -> new QuotaLookupJob(mount.meta());
      case CHOOSE_WRITEBACK ->
          new ChooseWritebackJob(
              mount, vfs.writebackMode(), request.getChooseWriteback().getEnabled());
      case FIND_UPLOADS ->
          request.getFindUploads().getWait()
              ? job -> new UploadsJob(mount, job).await()
              : job -> new UploadsJob(mount, job).list(vfs.writebackMode());
      case RESTORE_AFTER_LOSS -> job -> new RestoreAfterLossJob(mount, job).run();
      case DISCARD_UPLOADS ->
          job -> new UploadsJob(mount, job).discard(request.getDiscardUploads().getKeepNames());
      case RESUME_AFTER_LOSS ->
          job -> new ResumeJob(mount, job, request.getResumeAfterLoss()).run();
      case PREVIEW_RESUME -> job -> new ResumeJob(mount, job, request.getPreviewResume()).preview();
      case FIND_OWN_LOSSES -> job -> new UploadsJob(mount, job).listOwnLosses();
      case SUBMIT_WARMUP -> from.warmups.newJob(caller, directory);
      case KIND_NOT_SET -> throw new ErrorCodeException(ErrorCode.EOPNOTSUPP);
    };
  }

  private InodeId redeem(String ticket) throws ErrorCodeException {
    InodeId inode = tickets.asMap().remove(ticket);
    if (inode == null) {
      throw new ErrorCodeException(ErrorCode.EINVAL);
    }
    return inode;
  }

  @Override
  public @Nullable ByteString get(CallerCredentials caller, InodeId inode, String name)
      throws ErrorCodeException {
    boolean isAdmin = name.equals(TREE_ADMIN_TICKET);
    if (isAdmin || name.equals(TreeProtocol.TICKET) || name.equals(TreeProtocol.BASIC_TICKET)) {
      ServedMount mount = served;
      boolean rightsUnknown = caller.thread() == 0 && name.equals(TreeProtocol.TICKET);
      if (mount == null || rightsUnknown) {
        throw new ErrorCodeException(ErrorCode.EOPNOTSUPP); // the command clones file by file
      }
      String ticket = (isAdmin ? ADMIN_TICKET_PREFIX : "") + UUID.randomUUID();
      tickets.put(ticket, inode);
      return ByteString.copyFromUtf8(ticket);
    }
    if (name.equals(TreeProtocol.SNAPSHOT)) {
      Inode top = mount().namespace().remover().inodes(List.of(inode)).get(inode.value());
      return top == null ? ByteString.EMPTY : SnapshotLayout.infoOf(top).toByteString();
    }
    if (name.startsWith(TreeProtocol.LOCATIONS)) {
      return new VisibleSources(caller.uid(), caller::isInGroup)
          .overlapping(
              mount().meta().latestFileSystem(), name.substring(TreeProtocol.LOCATIONS.length()))
          .toByteString();
    }
    if (name.startsWith(TreeProtocol.START_READING)) {
      NamedValue request = NamedValue.parse(name.substring(TreeProtocol.START_READING.length()));
      // The caller may have come through a read-only bind mount of a writable mount.
      start(caller, inode, request.id(), request.value(), false);
      return ByteString.EMPTY;
    }
    if (name.startsWith(TreeProtocol.INPUT)) {
      NamedValue input = NamedValue.parse(name.substring(TreeProtocol.INPUT.length()));
      offerInput(caller, input.id(), input.value());
      return ByteString.EMPTY;
    }
    if (name.startsWith(TreeProtocol.CANCEL)) {
      find(caller, name.substring(TreeProtocol.CANCEL.length())).context.cancel();
      return ByteString.EMPTY;
    }
    if (!name.startsWith(TreeProtocol.STATUS)) {
      return null;
    }
    RunningJob job = find(caller, name.substring(TreeProtocol.STATUS.length()));
    endIfCancelledInQueue(job);
    TreeStatus status = job.context.status();
    if (status.getDone()) {
      forget(job);
    }
    if (status.getFailure().getErrno() == ErrorCode.EINTR.code() && !job.cancellation.isEmpty()) {
      // Commands take EINTR for their own cancellation, and would not print the reason.
      TreeProblem.Builder cancelled =
          TreeProblem.newBuilder().setErrno(ECANCELED).setDetail(job.cancellation);
      return status.toBuilder().setFailure(cancelled).build().toByteString();
    }
    return status.toByteString();
  }

  private ServedMount mount() throws ErrorCodeException {
    ServedMount mount = served;
    if (mount == null) {
      throw new ErrorCodeException(ErrorCode.EBUSY);
    }
    return mount;
  }

  /** Never waits for a job, because the kernel holds the inode's lock during the call. */
  @Override
  public boolean set(CallerCredentials caller, InodeId inode, String name, ByteString value)
      throws ErrorCodeException {
    if (name.startsWith(TreeProtocol.START)) {
      start(caller, inode, name.substring(TreeProtocol.START.length()), value, !readOnly);
    } else if (name.startsWith(TreeProtocol.CANCEL)) {
      find(caller, name.substring(TreeProtocol.CANCEL.length())).context.cancel();
    } else if (name.startsWith(TreeProtocol.INPUT)) {
      offerInput(caller, name.substring(TreeProtocol.INPUT.length()), value);
    } else {
      return false;
    }
    return true;
  }

  private void offerInput(CallerCredentials caller, String id, ByteString value)
      throws ErrorCodeException {
    TreeJobContext job = find(caller, id).context;
    if (job.isDone()) {
      throw new ErrorCodeException(ErrorCode.EBADF);
    }
    if (!job.offerInput(value)) {
      throw new ErrorCodeException(ErrorCode.EBUSY); // the kernel turns EAGAIN into EOPNOTSUPP
    }
  }

  private RunningJob find(CallerCredentials caller, String id) throws ErrorCodeException {
    RunningJob job = jobs.get(id);
    if (job == null || job.caller.credentials().uid() != caller.uid()) {
      throw new ErrorCodeException(ErrorCode.EBADF);
    }
    job.lastPoll = clock.nanos();
    return job;
  }

  /** A job's id and a value, both from the name of an attribute that is read. */
  private record NamedValue(String id, ByteString value) {
    static NamedValue parse(String text) throws ErrorCodeException {
      int dot = text.indexOf('.');
      if (dot < 0) {
        throw new ErrorCodeException(ErrorCode.EINVAL);
      }
      try {
        byte[] value = Base64.getDecoder().decode(text.substring(dot + 1));
        return new NamedValue(text.substring(0, dot), ByteString.copyFrom(value));
      } catch (IllegalArgumentException e) {
        throw new ErrorCodeException(ErrorCode.EINVAL);
      }
    }
  }

  private void start(
      CallerCredentials caller, InodeId directory, String id, ByteString value, boolean mayWrite)
      throws ErrorCodeException {
    TreeRequest request;
    try {
      request = DiscardUnknownFieldsParser.wrap(TreeRequest.parser()).parseFrom(value);
    } catch (InvalidProtocolBufferException e) {
      throw new ErrorCodeException(ErrorCode.EINVAL);
    }
    if (!caller.isKnown() && !request.hasSubmitWarmup()) {
      throw new ErrorCodeException(TreeProtocol.UNKNOWN_CALLER);
    }
    if (!mayWrite && !TreeProtocol.isReadOnly(request)) {
      throw new ErrorCodeException(ErrorCode.EROFS);
    }
    if (request.getThreads() < 1 || request.getThreads() > TreeProtocol.THREADS_MAX) {
      throw new ErrorCodeException(ErrorCode.EINVAL);
    }
    jobs.all().stream()
        .filter(job -> job.context.isDone() && job.isAbandoned())
        .forEach(this::forget);
    ServedMount mount = served;
    if (mount == null || !jobs.hasRoomFor(caller.uid())) {
      throw new ErrorCodeException(ErrorCode.EBUSY);
    }
    if (mount.meta().state().currentRequest().isResent()) {
      throw new ErrorCodeException(ErrorCode.EBADF); // the job may have died with an earlier worker
    }
    boolean isAdmin = id.startsWith(ADMIN_TICKET_PREFIX);
    if (isAdmin && tickets.asMap().remove(id) == null) {
      throw new ErrorCodeException(ErrorCode.EBADF); // an earlier worker may have issued it
    }
    CallerProcess process = CallerProcess.of(caller, isAdmin, acls);
    InodeId source = tickets.getIfPresent(request.getClone().getSource());
    TreeJob created = create(mount, caller, directory, request);
    try {
      process =
          process.with(
              process.isVisible()
                  ? mount.mounts.of(process)
                  : mount.mounts.listedIn(request, directory, source));
    } catch (ErrorCodeException e) {
      created = job -> job.fail(e); // an errno alone would not tell the user what to do
    }
    TreeJob work = created;
    Deleter deleter =
        TreeProtocol.isReadOnly(request) ? Deleter.getDefaultInstance() : caller.asDeleter();
    RunningJob job =
        new RunningJob(
            process,
            directory,
            request,
            context -> DeleterScope.run(deleter, () -> work.run(context)));
    JobReservation reservation = job.context.reservation();
    try {
      if (value.size() > WAITING_REQUEST_BYTES_MAX && !reservation.tryAdmit(true)) {
        throw new ErrorCodeException(ErrorCode.EBUSY);
      }
      jobs.submit(id, job, queueOf(request));
    } catch (ErrorCodeException e) {
      reservation.close();
      throw e;
    }
  }

  private static JobQueue queueOf(TreeRequest request) {
    if (request.hasSubmitWarmup()) {
      return SUBMIT_QUEUE;
    }
    return request.getFindUploads().getWait() ? WAIT_QUEUE : QUEUE;
  }

  /** Cancels all jobs, and waits for their batches in flight. */
  @Override
  public void close() {
    served = null;
    timer.shutdownNow();
    jobs.stop(job -> job.context.cancel());
    jobs.awaitStopped(STOP_TIMEOUT); // each batch ends with its request's timeout
  }
}
