package io.curvefs.cli.dump;

import io.curvefs.cli.support.AdminClient;
import io.curvefs.cli.support.CommandTimeouts;
import io.curvefs.cli.support.InterruptibleRunner;
import io.curvefs.proto.CloseSessionRequest;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.OpenSessionRequest;
import io.curvefs.proto.Session;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.time.Instant;
import java.util.concurrent.TimeUnit;

/**
 * Ensures that the cluster never reuses a slice ID of a loaded file system, which would overwrite
 * its objects. Slice IDs derive from a session ID or from the time, and both only increase.
 */
final class SliceIdReuseGuard {
  /** Session IDs run ahead of the clock when many mounts start at once. */
  private static final int SESSIONS_SKIPPED_MAX = 3600;

  private static final int WAIT_SECONDS_MAX = 60;

  /** How far a metaserver's clock may lag behind that of the coordinator's leader. */
  private static final int SKEW_SECONDS = 5;

  private SliceIdReuseGuard() {}

  /**
   * Waits or skips session IDs until new slice IDs exceed those in the dump.
   *
   * @param fileSystem must be newly created, so that its creation time is the metaservers' current
   *     time
   */
  static void require(AdminClient client, FileSystem fileSystem, DumpObjectReferences objects)
      throws IOException {
    WallClock created = fileSystem::getCreated;
    int lateSeconds = objects.leaderSecondsMax() + SKEW_SECONDS - created.idSeconds();
    if (objects.leaderSecondsMax() > 0 && lateSeconds > 0) {
      if (lateSeconds > WAIT_SECONDS_MAX) {
        throw futureIdError(objects.leaderSecondsMax());
      }
      InterruptibleRunner.sleepUntil(System.nanoTime() + TimeUnit.SECONDS.toNanos(lateSeconds));
    }
    for (int id = useSession(client, fileSystem);
        id < objects.sessionMax();
        id = useSession(client, fileSystem)) {
      if (objects.sessionMax() - id > SESSIONS_SKIPPED_MAX) {
        throw futureIdError(objects.sessionMax());
      }
    }
  }

  /** Opens and closes a session, and returns its ID. All later session IDs are higher. */
  private static int useSession(AdminClient client, FileSystem fileSystem) throws IOException {
    OpenSessionRequest.Builder open =
        OpenSessionRequest.newBuilder()
            .setFileSystem(fileSystem.getName())
            .setUuid(fileSystem.getUuid())
            .setSession(Session.newBuilder().setMountPoint(LoadDumpCommand.SESSION));
    int id =
        client
            .callCoordinator(
                CoordinateRequest.newBuilder().setOpenSession(open), CommandTimeouts.LONG)
            .getSession();
    client.callCoordinator(
        CoordinateRequest.newBuilder()
            .setCloseSession(CloseSessionRequest.newBuilder().setSession(id)),
        CommandTimeouts.LONG);
    return id;
  }

  private static IOException futureIdError(int idSeconds) {
    return new IOException(
        ("object names in the dump contain times up to %s, which is in this cluster's"
                + " future, so new objects could reuse them: correct the metaservers' clocks, or"
                + " load after that time")
            .formatted(Instant.ofEpochSecond(WallClock.SECONDS_TO_2026 + idSeconds)));
  }
}
