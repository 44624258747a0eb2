package io.curvefs.admin.dump;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.S3Prefix;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedBucket;
import io.curvefs.simulation.SimulatedCluster;
import io.curvefs.simulation.SimulatedMount;
import java.io.IOException;
import java.util.function.Consumer;

/** Runs the code of {@code curvefs recover} in a simulated process. */
public final class SimulatedRecoverCommand {
  private SimulatedRecoverCommand() {}

  /**
   * Recovers the scenario's file system from its newest backup.
   *
   * @param choice receives the name of that backup
   */
  public static void run(
      SimulatedCluster cluster, SimulatedProcess process, boolean force, Consumer<String> choice)
      throws IOException {
    String name = Scenario.FILE_SYSTEM;
    ObjectStore store = cluster.bucket().open(process);
    S3Prefix url = S3Prefix.parse("s3://" + SimulatedBucket.CONFIG.getBucket());
    BucketCatalog.Entry entry = BucketCatalog.read(process, store, url).find(name);
    BucketCatalog.Backup chosen = entry.backup(null);
    choice.accept(chosen.name());
    try (AdminClient client =
            new AdminClient(
                cluster.addresses(), ClientCredentials.none(), cluster.network().of(process));
        DumpSnapshotRowStore rows =
            new DumpSnapshotRowStore(
                entry.manifestOf(chosen).getFileSystem().getId(),
                SimulatedCluster.newTemporaryDirectory(cluster.simulation()))) {
      MetaOptions options = SimulatedMount.options(false, MetaOptions.DEFAULTS.operationMax());
      DumpLoader loader =
          new DumpLoader(
              () -> SimulatedMount.connect(cluster, name, process, options).meta(), client, name);
      new BucketRecovery(
              process,
              store,
              SimulatedBucket.CONFIG,
              entry,
              chosen,
              rows,
              new BucketRecovery.Options("", force, false, true))
          .run(loader);
    }
  }
}
