package io.curvefs.client.tree.snapshot;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.MountPoints;
import io.curvefs.client.caller.MountPoints.Access;
import io.curvefs.client.caller.TreeServices;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.bulk.TreeView;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.TreeJobException;
import io.curvefs.client.tree.clone.CloneCounts;
import io.curvefs.client.tree.clone.CloneDirectory;
import io.curvefs.client.tree.clone.CloneMode;
import io.curvefs.client.tree.clone.TreeClone;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeContents;
import io.curvefs.proto.SnapshotInfo;
import io.curvefs.proto.SnapshotTree;
import io.curvefs.proto.TreeProblem;
import io.curvefs.proto.TreeStatus;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Creates a snapshot: clones a consistent view of a tree under a staging name, and publishes it if
 * the view's hold has protected the objects throughout. A failed job removes its partial tree.
 * Fails with EEXIST if the name is taken.
 */
public final class SnapshotCreateJob implements TreeJob {
  private static final Logger log = LoggerFactory.getLogger(SnapshotCreateJob.class);
  private static final int ATTEMPTS_MAX = 5;

  private final NamespaceClient namespace;
  private final MetaClient meta;
  private final TreeServices mount;
  private final SnapshotTree request;
  private final @Nullable InodeId givenTree;

  /** Takes a snapshot of a tree in the job's directory, and places it by {@link SnapshotLayout}. */
  public SnapshotCreateJob(TreeServices mount, SnapshotTree request) {
    this(mount, request, null);
  }

  /** Takes a snapshot of any tree, and places it directly in the job's directory. */
  public SnapshotCreateJob(TreeServices mount, InodeId tree, ByteString name) {
    this(mount, SnapshotTree.newBuilder().setName(name).build(), tree);
  }

  private SnapshotCreateJob(TreeServices mount, SnapshotTree request, @Nullable InodeId givenTree) {
    this.namespace = mount.namespace();
    this.meta = mount.meta();
    this.mount = mount;
    this.request = request;
    this.givenTree = givenTree;
  }

  @Override
  public void run(TreeJobContext job) throws IOException {
    check(job);
    SnapshotDirectory snapshots =
        givenTree != null
            ? new SnapshotDirectory(namespace, meta, mount, job.caller(), job.directory())
            : SnapshotDirectory.findOrCreate(
                namespace, meta, mount, job.caller(), job.directory(), request.getSource());
    snapshots.removeAbandoned(job);
    for (int attempt = 1; !tryCreate(job, snapshots); attempt++) {
      if (attempt == ATTEMPTS_MAX) {
        throw new ErrorCodeException(
            ErrorCode.EAGAIN,
            "gave up after "
                + ATTEMPTS_MAX
                + " attempts, because metaservers were lost, replicas were moved, the directory was replaced"
                + " or write-back files were truncated before their upload:"
                + " check 'curvefs cluster', and try again");
      }
      job.count(SnapshotCounts.RESTARTS, 1);
    }
    job.count(SnapshotCounts.PUBLISHED, 1);
    if (request.getKeep() > 0) {
      deleteOldest(job, snapshots);
    }
  }

  /** Rejects a request before it has created anything. */
  private void check(TreeJobContext job) throws ErrorCodeException {
    FileSystem fileSystem = meta.fileSystem();
    if (fileSystem.hasVolumeStorage()) {
      throw new ErrorCodeException(
          ErrorCode.EOPNOTSUPP,
          "'"
              + fileSystem.getName()
              + "' is on volumes, where files cannot share blocks: snapshots need a file system in a bucket");
    }
    SnapshotLayout.requireValidName(request.getName());
    if (!job.caller().may(namespace.freshAttributes(job.directory()), JobCaller.SEARCH)) {
      throw new ErrorCodeException(ErrorCode.EACCES);
    }
    SnapshotLayout.requireNoMount(job.caller(), job.directory(), request.getSource(), Access.READ);
    Attributes tree = namespace.freshAttributes(resolve(job));
    if (!tree.isDirectory()) {
      throw new ErrorCodeException(
          ErrorCode.ENOTDIR, "not a directory: copy a single file with 'curvefs clone'");
    }
    if (tree.isInSnapshot()) {
      throw new ErrorCodeException(ErrorCode.EINVAL, "already part of a snapshot");
    }
    if (!job.caller().may(tree, JobCaller.READ)) {
      throw new ErrorCodeException(ErrorCode.EACCES);
    }
  }

  private InodeId resolve(TreeJobContext job) throws ErrorCodeException {
    if (givenTree != null) {
      return givenTree;
    }
    return request.getSource().isEmpty()
        ? job.directory()
        : namespace.fetchChild(job.directory(), request.getSource());
  }

  /** Returns false if the job must start again with a new view. */
  private boolean tryCreate(TreeJobContext job, SnapshotDirectory snapshots) throws IOException {
    job.checkCancelled();
    try (StagingName staging = snapshots.stage(request.getName())) {
      if (givenTree == null && !snapshots.hide()) {
        job.count(SnapshotCounts.LISTED, 1);
      }
      TreeJobContext attempt = job.step("", snapshots.id());
      InodeId tree = resolve(job);
      try {
        SnapshotInfo.Builder info = SnapshotInfo.newBuilder();
        attempt.run(step -> snapshots.publish(staging, build(job, step, tree, staging, info)));
        info.getOmittedList()
            .forEach(
                path ->
                    job.notice(FileNameCodec.join(request.getSource(), path), MountPoints.REASON));
        return true;
      } catch (TreeJobException e) {
        discard(job, snapshots, staging);
        if (e.problem().getErrno() != ErrorCode.VIEW_LOST.code()) {
          throw e;
        }
        log.info("restarting a snapshot: {}", e.getMessage());
        attempt.status().getCountsMap().forEach((name, count) -> job.count(name, -count));
        return false;
      }
    }
  }

  /** Clones a new view of the tree. On return, the copies' own references protect the objects. */
  private SnapshotInfo build(
      TreeJobContext job,
      TreeJobContext step,
      InodeId tree,
      StagingName staging,
      SnapshotInfo.Builder info)
      throws IOException {
    step.setWaiting("this mount is flushing its writes");
    Map<InodeId, String> unflushed = mount.drainAll();
    step.checkCancelled();
    TreeView.awaitMappedWriters(meta, step::checkCancelled, step::setWaiting);
    try (TreeView view = TreeView.open(meta, step::checkCancelled, step::setWaiting)) {
      step.setWaiting("");
      List<InodeContents> found = view.contents(List.of(tree), true);
      // Otherwise the view may show a tree that was already moved aside and partly removed.
      if (!resolve(job).equals(tree)) {
        throw new ErrorCodeException(ErrorCode.VIEW_LOST, "the directory was replaced");
      }
      if (found.isEmpty() || found.get(0).getInode().getNlink() == 0) {
        throw new ErrorCodeException(ErrorCode.ENOENT);
      }
      step.count(SnapshotCounts.PAUSE_MILLIS, view.pause().toMillis());
      step.count(CloneCounts.FOUND, 1);
      SnapshotLimits limits = new SnapshotLimits(namespace, meta, job.caller(), step.directory());
      limits.admit(found.get(0).getInode());
      CloneMode mode =
          new SnapshotCloneMode(
              view,
              namespace.forSnapshotJob(),
              mount,
              step,
              ownSnapshots(step),
              limits,
              unflushed,
              info);
      InodeId top = mode.makeDirectory(step.directory(), staging.name(), found.get(0).getInode());
      new TreeClone(mode, step, top)
          .fill(found.get(0), new CloneDirectory(top, ByteString.EMPTY, false), 0);
      view.finish();
      step.checkCancelled(); // also fails if an entry was skipped
      TreeStatus totals = step.status();
      info.setName(request.getName())
          .setTime(view.time())
          .setCreator(job.caller().uid())
          .setFiles(totals.getCountsOrDefault(CloneCounts.FILES, 0))
          .setDirectories(totals.getCountsOrDefault(CloneCounts.DIRECTORIES, 0))
          .setBytes(totals.getCountsOrDefault(CloneCounts.BYTES, 0));
      return limits.charge(top, info.build());
    }
  }

  /** A given tree is the root of a volume, whose pods keep their snapshots inside it. */
  private InodeId ownSnapshots(TreeJobContext step) throws ErrorCodeException {
    InodeId inside =
        givenTree == null
            ? null
            : namespace.fetchChildOrNull(givenTree, SnapshotLayout.directoryName(ByteString.EMPTY));
    return inside == null ? step.directory() : inside;
  }

  /** Does not throw, so that the command reports the original failure. */
  private static void discard(
      TreeJobContext job, SnapshotDirectory snapshots, StagingName staging) {
    try {
      snapshots.discard(job, staging);
    } catch (IOException e) {
      log.warn(
          "cannot remove the partial snapshot {}; the next snapshot of the tree removes it: {}",
          staging.name().toStringUtf8(),
          e.getMessage());
    }
  }

  /** Reports each snapshot that it deletes, and skips those that the caller may not delete. */
  private void deleteOldest(TreeJobContext job, SnapshotDirectory snapshots) throws IOException {
    List<Inode> all = snapshots.list();
    String own = SnapshotLayout.seriesOf(request.getName());
    List<Inode> series =
        all.stream()
            .filter(
                top -> SnapshotLayout.seriesOf(SnapshotLayout.infoOf(top).getName()).equals(own))
            .toList();
    job.count(SnapshotCounts.OTHER_SERIES, all.size() - series.size());
    for (Inode top : series.subList(0, Math.max(0, series.size() - request.getKeep()))) {
      ByteString name = SnapshotLayout.infoOf(top).getName();
      ErrorCodeException denial = snapshots.deletionDenial(top);
      if (denial != null) {
        job.skip(name, denial.errorCode(), String.valueOf(denial.getMessage()));
      } else if (!name.equals(request.getName()) && snapshots.delete(job, name)) {
        job.report(
            TreeProblem.newBuilder()
                .setKind(TreeProblem.Kind.SNAPSHOT_DELETED)
                .setPath(name)
                .build());
      }
    }
  }
}
