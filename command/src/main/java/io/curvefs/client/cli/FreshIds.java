package io.curvefs.client.cli;

import io.curvefs.client.dump.DumpedObjects;
import io.curvefs.proto.CloseSessionRequest;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.OpenSessionRequest;
import io.curvefs.proto.Session;
import io.curvefs.time.WallClock;
import java.io.IOException;
import java.time.Instant;
import java.util.concurrent.TimeUnit;

/**
 * Sees to it that a cluster never gives a slice the id of one that a loaded file system has: its
 * objects would be overwritten. Ids are made of a session's id or of the time, and both only grow.
 */
final class FreshIds {
  /** Session ids run ahead of the clock where many mounts come at once. */
  private static final int SESSIONS_SKIPPED_MAX = 3600;

  private static final int WAIT_SECONDS_MAX = 60;

  /** By which the clocks of metaservers may be behind that of the coordinator's leader. */
  private static final int SKEW_SECONDS = 5;

  private FreshIds() {}

  /**
   * @param fileSystem just created, so that its time is that of the metaservers
   */
  static void require(AdminClient client, FileSystem fileSystem, DumpedObjects objects)
      throws IOException {
    WallClock created = fileSystem::getCreated;
    int lateSeconds = objects.leaderSecondsMax() + SKEW_SECONDS - created.idSeconds();
    if (objects.leaderSecondsMax() > 0 && lateSeconds > 0) {
      if (lateSeconds > WAIT_SECONDS_MAX) {
        throw ahead(objects.leaderSecondsMax());
      }
      Interruptible.pause(System.nanoTime() + TimeUnit.SECONDS.toNanos(lateSeconds));
    }
    for (int id = useSession(client, fileSystem);
        id < objects.sessionMax();
        id = useSession(client, fileSystem)) {
      if (objects.sessionMax() - id > SESSIONS_SKIPPED_MAX) {
        throw ahead(objects.sessionMax());
      }
    }
  }

  /** Returns its id: all later ones are higher. */
  private static int useSession(AdminClient client, FileSystem fileSystem) throws IOException {
    OpenSessionRequest.Builder open =
        OpenSessionRequest.newBuilder()
            .setFileSystem(fileSystem.getName())
            .setUuid(fileSystem.getUuid())
            .setSession(Session.newBuilder().setMountPoint(LoadCommand.SESSION));
    int id =
        client
            .ask(CoordinateRequest.newBuilder().setOpenSession(open), CommandTimeouts.LONG)
            .getSession();
    client.ask(
        CoordinateRequest.newBuilder()
            .setCloseSession(CloseSessionRequest.newBuilder().setSession(id)),
        CommandTimeouts.LONG);
    return id;
  }

  private static IOException ahead(int idSeconds) {
    return new IOException(
        ("object names in the dump contain times up to %s, which is in this cluster's"
                + " future, so new objects could reuse them: correct the metaservers' clocks, or"
                + " load after that time")
            .formatted(Instant.ofEpochSecond(WallClock.SECONDS_TO_2026 + idSeconds)));
  }
}
