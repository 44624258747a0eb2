package io.curvefs.client.tree.trash;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.trash.TrashClient;
import io.curvefs.client.trash.TrashPathFinder;
import io.curvefs.client.trash.TrashPurger;
import io.curvefs.client.trash.TrashScope;
import io.curvefs.client.trash.TrashTotals;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ObjectHolds;
import io.curvefs.proto.SpaceReturn;
import io.curvefs.proto.TrashSelection;
import io.curvefs.slice.HoldStates;
import java.io.IOException;
import java.util.Map;
import java.util.function.Consumer;

/**
 * Permanently deletes what the caller both owned and deleted. Its result is a {@code SpaceReturn}.
 */
public record TrashEmptyJob(NamespaceClient namespace, MetaClient meta, TrashSelection selection)
    implements TreeJob {
  /** The prefix of the counts of what was deleted; see {@link #totals}. */
  public static final String PURGED = "";

  /** The prefix of the counts of what write-back holds. */
  public static final String HELD = "held_";

  /** Reads the counts with a prefix. */
  public static TrashTotals totals(Map<String, Long> counts, String prefix) {
    return new TrashTotals(
        counts.getOrDefault(prefix + TrashRestoreJob.FILES, 0L),
        counts.getOrDefault(prefix + TrashRestoreJob.DIRECTORIES, 0L),
        counts.getOrDefault(prefix + TrashRestoreJob.BYTES, 0L));
  }

  /** Returns what delays the return of a file system's deleted data. */
  public static SpaceReturn spaceReturn(FileSystem fileSystem) {
    ObjectHolds holds = fileSystem.getHolds();
    SpaceReturn.Builder facts =
        SpaceReturn.newBuilder()
            .setSalvaged(HoldStates.salvage(holds).isPresent())
            .setSuspended(HoldStates.suspendsCollection(holds))
            .setBackupIntervalSeconds(fileSystem.getBackupIntervalSeconds())
            .setQuarantineSeconds(fileSystem.getVolumeStorage().getQuarantineSeconds());
    HoldStates.heldUntil(holds).ifPresent(end -> facts.setHeldUntilMillis(end.toEpochMilli()));
    return facts.build();
  }

  @Override
  public void run(TreeJobContext job) throws IOException {
    run(
        job,
        TrashListJob.finder(namespace, meta, job, selection, TrashScope.Claim.DELETED_AND_OWNED),
        false);
    job.sendResult(spaceReturn(meta.latestFileSystem()));
  }

  /**
   * Purges what a finder sees.
   *
   * @param force also what write-back holds, which needs a token
   */
  public void run(TreeJobContext job, TrashPathFinder finder, boolean force) throws IOException {
    long until = selection.hasUntilMillis() ? selection.getUntilMillis() : Long.MAX_VALUE;
    TrashPurger purger = new TrashPurger(new TrashClient(meta), until, force);
    TrashTotals[] counted = {TrashTotals.NONE};
    Consumer<TrashTotals> progress =
        purged -> {
          count(job, PURGED, counted[0], purged);
          counted[0] = purged;
        };
    for (ByteString path : selection.getPathsList()) {
      purger.addAll(finder, path, progress);
    }
    progress.accept(purger.finish());
    count(job, HELD, TrashTotals.NONE, purger.held());
  }

  private static void count(
      TreeJobContext job, String prefix, TrashTotals before, TrashTotals now) {
    job.count(prefix + TrashRestoreJob.FILES, now.files() - before.files());
    job.count(prefix + TrashRestoreJob.DIRECTORIES, now.directories() - before.directories());
    job.count(prefix + TrashRestoreJob.BYTES, now.bytes() - before.bytes());
  }
}
