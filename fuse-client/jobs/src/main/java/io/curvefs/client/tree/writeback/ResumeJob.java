package io.curvefs.client.tree.writeback;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.MountPoints;
import io.curvefs.client.caller.TreeServices;
import io.curvefs.client.meta.locks.DirectoryJobLock;
import io.curvefs.client.meta.trash.TrashClient;
import io.curvefs.client.meta.trash.TrashEntryIterator;
import io.curvefs.client.text.CheckpointNames;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.ResumeAfterLoss;
import io.curvefs.proto.ResumeEvent;
import io.curvefs.proto.ResumePlan;
import io.curvefs.proto.SetXattr;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Returns a directory to its newest complete checkpoint. Not thread-safe.
 *
 * <p>Invariants: only the holder of the directory's lock changes it. A plan is stored before its
 * first change and removed after its last, so any later job completes it. The lost marks hold the
 * trash until all that the caller has removed since has a name again, so a wrong plan loses
 * nothing.
 */
public final class ResumeJob {
  /** Users can neither see nor set it. */
  private static final ByteString PLAN_XATTR = ByteString.copyFromUtf8("trusted.curvefs.resume");

  private static final int PLAN_BYTES_MAX = 64 << 10;

  /** Another round follows only if a host was lost or has returned during the previous one. */
  private static final int ROUNDS_MAX = 10;

  private static final Duration LOCK_PAUSE = Duration.ofMillis(500);

  private final TreeServices mount;
  private final TreeJobContext job;
  private final CallerTree tree;
  private final PendingUploadScan scan;
  private final boolean allowsEmpty;

  public ResumeJob(TreeServices mount, TreeJobContext job, ResumeAfterLoss request) {
    this.mount = mount;
    this.job = job;
    this.tree = new CallerTree(mount, job);
    this.scan = new PendingUploadScan(mount, job, MountPoints.Access.WRITE);
    this.allowsEmpty = request.getAllowEmpty();
  }

  public void run() throws IOException {
    tree.requireDirectory();
    // A scan can miss the files that another job is moving, so the plan is read after it too.
    while (storedPlan() != null || !awaitLostFiles().isEmpty() || storedPlan() != null) {
      tree.require(tree.top().inode(), JobCaller.WRITE | JobCaller.SEARCH);
      try (DirectoryJobLock lock =
          DirectoryJobLock.tryAcquire(mount.namespace().locks(), job.directory())) {
        if (lock != null) {
          resume(lock);
          return;
        }
      }
      job.pause(LOCK_PAUSE);
    }
  }

  /** Reports what {@link #run} would do. */
  public void preview() throws IOException {
    tree.requireDirectory();
    ResumePlan plan = storedPlan();
    List<PendingUpload> lost = awaitLostFiles();
    if (plan == null && !lost.isEmpty()) {
      plan = needsPlan(lost, false) ? plan(lost) : ResumePlan.getDefaultInstance();
    }
    if (plan == null) {
      return;
    }
    for (ResumePlan.Change change : plan.getChangesList()) {
      EntryVersion holder = tree.find(change.getPath());
      if (holder != null && holder.inode().getId() == change.getAside()) {
        String parent = holder.path().substring(1, holder.path().lastIndexOf('/') + 1);
        ByteString target = EntryVersion.bytes(parent + CheckpointNames.LOST_DIRECTORY);
        tree.send(ResumeEvent.newBuilder().setPath(change.getPath()).setMovedTo(target));
      }
      if (change.getRestored() != 0) {
        tree.send(ResumeEvent.newBuilder().setPath(change.getPath()).setRestored(true));
      }
    }
    heldEntries(lost).preview(plan);
    for (PendingUpload log : lost.stream().filter(ResumeJob::isLog).toList()) {
      tree.send(tree.describe(log));
    }
  }

  private List<PendingUpload> awaitLostFiles() throws IOException {
    InterruptedOverwrites overwrites =
        new InterruptedOverwrites(mount.namespace(), mount.meta(), job);
    scan.onOpenOverwrite(overwrites::add);
    List<PendingUpload> lost = new UploadsJob(mount, job).awaitAll(scan);
    return Stream.concat(lost.stream(), overwrites.await().stream()).toList();
  }

  /** Adds the lost files in the trash, as several saves may be lost in a row. */
  private List<PendingUpload> withRemoved(List<PendingUpload> lost) throws IOException {
    List<PendingUpload> all = new ArrayList<>(lost);
    scan.runOnRemoved(all::add);
    return all;
  }

  /**
   * Whether a file has only lost its end, and is of use without it. The marks of a program that
   * does not use O_APPEND do not show that.
   */
  private static boolean isLog(PendingUpload file) {
    List<String> path = file.names();
    String name = path.get(path.size() - 1);
    if (CheckpointNames.isLost(name)) {
      return false; // it was moved because its former name was not that of a log
    }
    boolean isInStep =
        (CheckpointNames.stepIndex(path) >= 0 || CheckpointNames.isStep(name))
            && !CheckpointNames.isUnrelated(name);
    return file.lost().stream().allMatch(PendingWrite::getAppended)
        ? !isInStep && !CheckpointNames.isSavedState(name)
        : CheckpointNames.isLog(name) && file.inode().getAllocated() >= file.inode().getLength();
  }

  private static boolean mustMove(PendingUpload file) {
    return !isLog(file) && !file.names().contains(CheckpointNames.LOST_DIRECTORY);
  }

  /** A lost file holds what its owner has removed, and users see only their own trash. */
  private boolean seesHeldEntries(PendingUpload file) {
    return file.inode().getUid() == job.caller().uid() || job.caller().overridesPermissions();
  }

  /** The lost files in the trash outlast their plan, so they call for one only once. */
  private boolean needsPlan(List<PendingUpload> lost, boolean hasRunPlan) throws IOException {
    boolean isFirst = !hasRunPlan && lost.stream().allMatch(ResumeJob::isLog);
    return (isFirst ? withRemoved(lost) : lost).stream().anyMatch(ResumeJob::mustMove);
  }

  private void resume(DirectoryJobLock lock) throws IOException {
    for (int round = 0; round < ROUNDS_MAX; round++) {
      ResumePlan plan = storedPlan();
      if (plan != null) {
        DirectoryHistory history = new DirectoryHistory(tree, scan.trash(), List.of());
        new ResumePlanExecutor(tree, history, lock).run(plan);
        lock.requireHeld();
        mount.namespace().removeXattr(job.directory(), PLAN_XATTR);
      }
      List<PendingUpload> lost = awaitLostFiles();
      if (!needsPlan(lost, plan != null)) {
        endLoss(lost, lock);
        return;
      }
      plan = plan(lost);
      if (plan == null) {
        return;
      }
      // If the files are still lost, nothing was purged while the planner read the trash.
      List<PendingUpload> marked = lost.stream().filter(PendingUpload::isPending).toList();
      if (scan.refresh(marked).stream().filter(PendingUpload::isLost).count() == marked.size()) {
        lock.requireHeld();
        SetXattr.Builder store = SetXattr.newBuilder().setInode(job.directory().value());
        mount.namespace().setXattr(store.setName(PLAN_XATTR).setValue(plan.toByteString()));
      }
    }
    throw new ErrorCodeException(
        ErrorCode.EBUSY,
        "the lost files keep changing: stop the job that writes here, and try again");
  }

  /** Returns null, after it has reported why, if no checkpoint would be left or it cannot tell. */
  private @Nullable ResumePlan plan(List<PendingUpload> lost) throws IOException {
    List<PendingUpload> files = withRemoved(lost).stream().filter(ResumeJob::mustMove).toList();
    DirectoryHistory history = new DirectoryHistory(tree, scan.trash(), files);
    ResumePlan.Builder builder = ResumePlan.newBuilder().setUid(job.caller().uid());
    List<ResumeEvent.Builder> obstacles = new ArrayList<>();
    new ResumePlanner(history, tree.top(), files).plan(builder, obstacles, false);
    ResumePlan plan = builder.build();
    obstacles.removeIf(obstacle -> allowsEmpty && obstacle.getReason().isEmpty());
    for (PendingUpload file : files) {
      if (!seesHeldEntries(file)) {
        String reason =
            "only user %s or root can see what it replaced: resume as one of them"
                .formatted(Integer.toUnsignedString(file.inode().getUid()));
        obstacles.add(
            ResumeEvent.newBuilder().setPath(file.path()).setIrreplaceable(true).setReason(reason));
      }
    }
    if (!obstacles.isEmpty()) {
      if (obstacles.stream().allMatch(obstacle -> obstacle.getReason().isEmpty())) {
        List<ByteString> paths = obstacles.stream().map(ResumeEvent.Builder::getPath).toList();
        new KeptEntrySearch(history, scan.trash(), plan, paths)
            .run()
            .ifPresent(obstacles.get(0)::setKept);
      }
      for (ResumeEvent.Builder obstacle : obstacles) {
        tree.send(obstacle);
      }
      return null;
    }
    if (plan.getChangesList().stream().allMatch(change -> change.getRestored() == 0)) {
      requireNoPredecessorOutside(files);
    }
    if (plan.getSerializedSize() > PLAN_BYTES_MAX) {
      throw new ErrorCodeException(
          ErrorCode.E2BIG,
          "too many entries (%d) have changed since the loss: use 'curvefs writeback restore', and give each step its own directory"
              .formatted(plan.getChangesCount()));
    }
    return plan;
  }

  /**
   * Fails if the job's directory seems to be one step: a sibling with the same files was removed
   * during their upload. Ending the marks would let the trash purge that sibling.
   */
  private void requireNoPredecessorOutside(List<PendingUpload> lost) throws IOException {
    PendingUpload file =
        lost.stream()
            .filter(each -> CheckpointNames.stepIndex(each.names()) < 0)
            .findFirst()
            .orElse(null);
    if (file == null || job.directory().equals(InodeId.ROOT)) {
      return;
    }
    TrashClient trash = new TrashClient(mount.meta());
    long sinceMillis = file.lostMillis() - trash.clockSkewMillis();
    ByteString name = EntryVersion.bytes(file.names().get(0));
    TrashEntryIterator siblings = trash.names(new InodeId(tree.top().inode().getParent()));
    for (List<Inode> same = siblings.next(); !same.isEmpty(); same = siblings.next()) {
      job.checkCancelled();
      Inode sibling = same.get(0);
      if (sibling.getType() == FileType.DIRECTORY
          && job.caller().owns(sibling.getUid())
          && sibling.getTrashed().getTime() >= sinceMillis
          && !trash.named(new InodeId(sibling.getId()), name).isEmpty()) {
        throw new ErrorCodeException(
            ErrorCode.EINVAL,
            "this directory seems to be a single checkpoint, and the previous one is in the trash: run the command on its parent, or give up the lost files with 'curvefs writeback discard'");
      }
    }
  }

  private @Nullable ResumePlan storedPlan() throws IOException {
    try {
      return ResumePlan.parseFrom(mount.namespace().batches().xattr(job.directory(), PLAN_XATTR));
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENODATA) {
        throw e;
      }
      return null;
    }
  }

  private HeldEntries heldEntries(List<PendingUpload> lost) throws IOException {
    List<PendingUpload> all = withRemoved(lost);
    DirectoryHistory history = new DirectoryHistory(tree, scan.trash(), all);
    return new HeldEntries(tree, scan.trash(), history, history.sinceMillis(all));
  }

  /** Otherwise the trash would keep the job's later checkpoints, and its snapshots would fail. */
  private void endLoss(List<PendingUpload> lost, DirectoryJobLock lock) throws IOException {
    long heldSinceMillis = heldEntries(lost).keep(lock);
    List<PendingUpload> others = lost.stream().filter(file -> !isLog(file)).toList();
    if (heldSinceMillis == DirectoryHistory.NEVER) {
      LostFileDiscarder discarder = new LostFileDiscarder(tree, false);
      scan.runOnRemoved(file -> discarder.run(List.of(file)));
      discarder.run(others.stream().filter(this::seesHeldEntries).toList());
    }
    // A log stays lost only if its mark is all that holds an entry.
    boolean isHeld =
        others.stream().anyMatch(file -> file.isPending() && file.lostMillis() <= heldSinceMillis);
    if (isHeld || heldSinceMillis == DirectoryHistory.NEVER) {
      new LostFileDiscarder(tree, true).run(lost.stream().filter(ResumeJob::isLog).toList());
    }
  }
}
