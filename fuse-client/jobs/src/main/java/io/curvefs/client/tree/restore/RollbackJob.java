package io.curvefs.client.tree.restore;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.MountPoints.Access;
import io.curvefs.client.caller.TreeServices;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.diff.TreeDiff;
import io.curvefs.client.tree.restore.RollbackPlan.DirectoryChanges;
import io.curvefs.client.tree.snapshot.PublishedSnapshot;
import io.curvefs.client.tree.snapshot.SnapshotCreateJob;
import io.curvefs.client.tree.snapshot.SnapshotDirectory;
import io.curvefs.client.tree.snapshot.SnapshotLayout;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.RollBackTree;
import io.curvefs.proto.SnapshotTree;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BiConsumer;

/**
 * Makes a live tree equal to a snapshot. Invariant: the tree changes only after all replacements
 * are complete and its present state is saved, and a replaced entry is deleted only after it has
 * left the tree and was found in the saved state. A rollback keeps no state, so running it again
 * after a crash finds and applies the remaining changes.
 *
 * <p>Before the first exchange, the staging directory is renamed to {@code NAME.replaced}, which no
 * cleanup removes. From then on the job ignores cancellation.
 */
public record RollbackJob(TreeServices mount, InodeId snapshot, RollBackTree request)
    implements TreeJob {
  private static final int INCLUDED_BYTES = 64 << 10;

  @Override
  public void run(TreeJobContext job) throws IOException {
    NamespaceClient namespace = mount.namespace();
    PublishedSnapshot source = PublishedSnapshot.of(namespace, snapshot);
    ByteString name = request.getSource();
    SnapshotDirectory snapshots =
        SnapshotDirectory.findOrCreate(
            namespace, mount.meta(), mount, job.caller(), job.directory(), name);
    if (source.top().getParent() != snapshots.id().value()) {
      throw new ErrorCodeException(
          ErrorCode.EINVAL, "the snapshot belongs to another tree: restore it to a new directory");
    }
    snapshots.stage(request.getSaveAs()).close(); // checks that the caller may write there
    SnapshotLayout.requireNoMount(job.caller(), job.directory(), name, Access.WRITE);
    InodeId tree = name.isEmpty() ? job.directory() : namespace.fetchChild(job.directory(), name);
    RestoreStaging.removeAbandoned(mount, job, snapshots.id());

    RollbackPlan plan = new RollbackPlan(job.caller(), job.reservation().allowance(INCLUDED_BYTES));
    source.read(
        () -> job.step("", tree).run(step -> new TreeDiff(mount, step, plan).run(snapshot, tree)));
    plan.reportSkipped(job, name);
    List<DirectoryChanges> directories = plan.directories();
    if (directories.isEmpty()) {
      return;
    }
    plan.requireQuotas(new QuotaClient(mount.meta()));
    for (DirectoryChanges directory : directories) {
      job.count(
          RestoreCounts.CHANGES,
          directory.entries().size() + (directory.attributesDiffer() ? 1L : 0L));
    }

    try (RestoreStaging staging = new RestoreStaging(mount, job, snapshots.id())) {
      InodeId staged = staging.create();
      StagedRollback rollback = new StagedRollback(mount, directories);
      int group = job.caller().groupIn(namespace.freshAttributes(tree));
      source.read(() -> job.step("", staged).run(step -> rollback.prepare(step, group)));
      // Last, so that it also has what was written during the preparation.
      SnapshotTree save =
          SnapshotTree.newBuilder().setSource(name).setName(request.getSaveAs()).build();
      job.step(RestoreCounts.SAVE, job.directory()).run(new SnapshotCreateJob(mount, save));
      job.checkCancelled();
      ByteString replaced =
          request.getSaveAs().concat(ByteString.copyFromUtf8(SnapshotLayout.REPLACED_SUFFIX));
      staging.keepAs(replaced);
      job.count(RestoreCounts.APPLIED, 0);
      job.uncancellableStep("", job.caller(), tree).run(rollback::apply);
      if (isAllSaved(job, rollback, snapshots.id())) {
        staging.release(replaced);
      } else {
        job.count(RestoreCounts.KEPT, 1);
      }
    }
  }

  /** Reports the entries that were written between the automatic snapshot and their replacement. */
  private boolean isAllSaved(TreeJobContext job, StagedRollback rollback, InodeId snapshots) {
    AtomicBoolean isSaved = new AtomicBoolean(true);
    BiConsumer<ByteString, ByteString> report =
        (path, kept) -> {
          isSaved.set(false);
          job.skip(
              path,
              ErrorCode.EBUSY,
              "changed during the rollback, and kept as " + kept.toStringUtf8());
        };
    try {
      InodeId saved = mount.namespace().fetchChild(snapshots, request.getSaveAs());
      job.uncancellableStep(RestoreCounts.CHECK, job.caller(), saved)
          .run(step -> rollback.findUnsaved(step, saved, report));
      return isSaved.get();
    } catch (IOException e) {
      job.skip(
          ByteString.EMPTY, ErrorCode.EIO, "cannot check the replaced entries: " + e.getMessage());
      return false;
    }
  }
}
