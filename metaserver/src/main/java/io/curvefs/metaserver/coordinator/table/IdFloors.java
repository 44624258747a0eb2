package io.curvefs.metaserver.coordinator.table;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CreateFileSystem;
import io.curvefs.proto.FileSystem;
import io.curvefs.runtime.time.WallClock;

/**
 * Keeps new ids above those of loaded or restored metadata, even if those are ahead of the clock.
 */
public final class IdFloors {
  /** Leaves a million session ids. */
  private static final int SESSION_FLOOR_MAX = (1 << 30) - (1 << 20);

  /** A loader waits this long for the clock, so that an ordinary load needs no floor. */
  private static final int WAITED_SECONDS_MAX = 30;

  private IdFloors() {}

  /**
   * Returns {@code OpenSession.id_min}.
   *
   * @param requested see {@code OpenSessionRequest.id_min}
   * @param now see {@link WallClock#idSeconds}
   */
  public static int session(CoordinatorTables tables, int requested, int now)
      throws ErrorCodeException {
    if (requested < 0 || requested > SESSION_FLOOR_MAX) {
      throw new ErrorCodeException(
          ErrorCode.BAD_REQUEST,
          "session ids from "
              + Integer.toUnsignedString(requested)
              + " on would leave too few ids");
    }
    int byClock = Math.min(now + tables.cluster().getSessionIdOffset(), SESSION_FLOOR_MAX);
    return Math.max(requested, byClock);
  }

  /** Returns a request's {@code id_min}, raised to the ids that a lost history has used. */
  public static int above(int requested, int used) {
    return requested < 0 ? requested : Math.max(requested, Math.min(used, SESSION_FLOOR_MAX));
  }

  /**
   * Returns the change that creates a file system.
   *
   * @param sliceSecondsMin see {@code CreateFsRequest.slice_seconds_min}
   */
  public static CoordinatorChange.Builder create(FileSystem wanted, int sliceSecondsMin, int now) {
    CoordinatorChange.Builder change =
        CoordinatorChange.newBuilder()
            .setCreateFileSystem(CreateFileSystem.newBuilder().setFileSystem(wanted));
    if (sliceSecondsMin > now + WAITED_SECONDS_MAX) {
      change
          .getCreateFileSystemBuilder()
          .getFileSystemBuilder()
          .setSliceSecondsMin(sliceSecondsMin);
    }
    return change;
  }
}
