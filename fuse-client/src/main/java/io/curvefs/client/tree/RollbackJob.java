package io.curvefs.client.tree;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.client.tree.RollbackPlan.DirectoryChanges;
import io.curvefs.id.InodeId;
import io.curvefs.proto.RollBackTree;
import io.curvefs.proto.SnapshotTree;
import java.io.IOException;
import java.util.List;

/**
 * Makes a live tree equal to a snapshot. Invariant: the tree changes only after all replacements
 * are complete and its present state is saved, and each name then changes atomically. A rollback
 * keeps no state, so running it again after a crash finds and applies the remaining changes.
 */
record RollbackJob(TreeServices mount, InodeId snapshot, RollBackTree request) implements TreeJob {
  private static final long PLAN_BYTES_MAX = Runtime.getRuntime().maxMemory() / 4;

  @Override
  public void run(TreeJobContext job) throws IOException {
    NamespaceClient namespace = mount.namespace();
    PublishedSnapshot source = PublishedSnapshot.of(namespace, snapshot);
    ByteString name = request.getSource();
    SnapshotDirectory snapshots =
        SnapshotDirectory.findOrCreate(
            namespace, mount.vfs().trees(), job.caller(), job.directory(), name);
    snapshots.stage(request.getSaveAs()).close(); // checks that the caller may write there
    InodeId tree = name.isEmpty() ? job.directory() : namespace.fetchChild(job.directory(), name);
    RestoreStaging.removeAbandoned(mount, job, snapshots.id());

    RollbackPlan plan =
        new RollbackPlan(job.caller(), request.getMountPointsList(), PLAN_BYTES_MAX);
    source.read(
        () -> job.step("", tree).run(step -> new TreeDiff(mount, step, plan).run(snapshot, tree)));
    List<DirectoryChanges> directories = plan.directories();
    if (directories.isEmpty()) {
      return;
    }
    plan.requireQuotas(namespace.meta().quotas());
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
      staging.requireIntact();
      job.checkCancelled();
      job.count(RestoreCounts.APPLIED, 0);
      job.uncancellableStep("", job.caller(), tree).run(rollback::apply);
    }
  }
}
