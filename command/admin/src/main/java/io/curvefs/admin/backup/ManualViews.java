package io.curvefs.admin.backup;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.CommandTimeouts;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.backup.MetadataSnapshot;
import io.curvefs.proto.BackupHold;
import io.curvefs.proto.Routing;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

/** Takes the consistent views of the backup and dump commands. */
public final class ManualViews {
  private ManualViews() {}

  /** Starts again after a split, because a view waits in vain for a retired group's leader. */
  public static MetadataSnapshot take(AdminClient client) throws IOException {
    while (true) {
      List<Routing> fetched = new ArrayList<>();
      MetadataSnapshot.RoutingReader routing =
          timeout -> {
            fetched.add(client.route("", timeout));
            return fetched.get(fetched.size() - 1);
          };
      try {
        return MetadataSnapshot.take(
            new MetadataSnapshot.Source(
                client.rpc(), client.leaders(), routing, ManualViews::addShutdownHook),
            BackupHold.Purpose.MANUAL);
      } catch (ErrorCodeException e) {
        if (fetched.isEmpty() || !hasMoreSplits(client, fetched.get(0).getSplitsCount())) {
          throw e;
        }
      }
    }
  }

  private static boolean hasMoreSplits(AdminClient client, int splits) {
    try {
      return client.route("", CommandTimeouts.SHORT_TIMEOUT).getSplitsCount() > splits;
    } catch (IOException e) {
      return false; // the first failure is the one to report
    }
  }

  private static Runnable addShutdownHook(Runnable task) {
    Thread hook = new Thread(task, "release-view");
    Runtime.getRuntime().addShutdownHook(hook);
    return () -> {
      try {
        Runtime.getRuntime().removeShutdownHook(hook);
      } catch (IllegalStateException e) {
        // the JVM is already shutting down
      }
    };
  }
}
