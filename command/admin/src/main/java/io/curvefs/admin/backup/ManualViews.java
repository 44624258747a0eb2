package io.curvefs.admin.backup;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.metaserver.backup.MetadataSnapshot;
import io.curvefs.proto.BackupHold;
import java.io.IOException;

/** Takes the consistent views of the backup and dump commands. */
public final class ManualViews {
  private ManualViews() {}

  public static MetadataSnapshot take(AdminClient client) throws IOException {
    return MetadataSnapshot.take(
        new MetadataSnapshot.Source(
            client.rpc(),
            client.leaders(),
            timeout -> client.route("", timeout),
            ManualViews::addShutdownHook),
        BackupHold.Purpose.MANUAL);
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
