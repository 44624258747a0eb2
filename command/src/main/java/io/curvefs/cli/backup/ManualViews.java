package io.curvefs.cli.backup;

import io.curvefs.cli.support.AdminClient;
import io.curvefs.metaserver.backup.MetadataSnapshot;
import io.curvefs.proto.BackupHold;
import java.io.IOException;

/** Takes the consistent views of the backup and dump commands. */
public final class ManualViews {
  private ManualViews() {}

  public static MetadataSnapshot take(AdminClient client) throws IOException {
    return MetadataSnapshot.take(
        new MetadataSnapshot.Source(
            client.rpc(), client.leaders(), timeout -> client.route("", timeout)),
        BackupHold.Purpose.MANUAL);
  }
}
