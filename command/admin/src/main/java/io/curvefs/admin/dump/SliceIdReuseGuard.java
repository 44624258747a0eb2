package io.curvefs.admin.dump;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.CommandTimeouts;
import io.curvefs.proto.CloseSessionRequest;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.OpenSessionRequest;
import io.curvefs.proto.Session;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;

/**
 * Ensures that the cluster never reuses a slice ID of a loaded file system, which would overwrite
 * its objects. Slice IDs derive from a session ID or from the time, and both only increase. The
 * coordinator raises its lower bounds for both. The loader waits if the clock is only seconds
 * behind.
 */
final class SliceIdReuseGuard {

  private static final int WAIT_SECONDS_MAX = 60;

  /** How far a metaserver's clock may lag behind that of the coordinator's leader. */
  private static final int SKEW_SECONDS = 5;

  private SliceIdReuseGuard() {}

  /** Returns {@code CreateFsRequest.slice_seconds_min}. */
  static int sliceSecondsMin(DumpObjectReferences objects) {
    return objects.leaderSecondsMax() == 0 ? 0 : objects.leaderSecondsMax() + SKEW_SECONDS;
  }

  /**
   * Returns once new slice IDs exceed those in the dump.
   *
   * @param fileSystem must be newly created, so that its creation time is the metaservers' current
   *     time
   */
  static void require(AdminClient client, FileSystem fileSystem, DumpObjectReferences objects)
      throws IOException {
    WallClock created = fileSystem::getCreated;
    int lateSeconds = sliceSecondsMin(objects) - created.idSeconds();
    if (fileSystem.getSliceSecondsMin() == 0 && lateSeconds > 0) {
      if (lateSeconds > WAIT_SECONDS_MAX) {
        throw futureIdError(objects.leaderSecondsMax());
      }
      client.pause(Duration.ofSeconds(lateSeconds));
    }
    raiseSessionIds(client, fileSystem, objects.sessionMax());
  }

  /** Opens and closes a session with at least this ID. All later session IDs are higher. */
  private static void raiseSessionIds(AdminClient client, FileSystem fileSystem, int idMin)
      throws IOException {
    OpenSessionRequest.Builder open =
        OpenSessionRequest.newBuilder()
            .setFileSystem(fileSystem.getName())
            .setUuid(fileSystem.getUuid())
            .setIdMin(idMin)
            .setInlineBlocks(true)
            .setSession(
                Session.newBuilder()
                    .setMountPoint(DumpLoader.SESSION)
                    .setBucketOptions(true)
                    .setFollowsSplits(true));
    int id =
        client
            .callCoordinator(
                CoordinateRequest.newBuilder().setOpenSession(open), CommandTimeouts.LONG)
            .getSession();
    client.callCoordinator(
        CoordinateRequest.newBuilder()
            .setCloseSession(CloseSessionRequest.newBuilder().setSession(id)),
        CommandTimeouts.LONG);
  }

  private static IOException futureIdError(int idSeconds) {
    return new IOException(
        ("object names in the dump contain times up to %s, which is in this cluster's"
                + " future, so new objects could reuse them: load after that time")
            .formatted(Instant.ofEpochSecond(WallClock.SECONDS_TO_2026 + idSeconds)));
  }
}
