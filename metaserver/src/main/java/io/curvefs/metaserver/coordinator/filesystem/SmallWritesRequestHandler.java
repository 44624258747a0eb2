package io.curvefs.metaserver.coordinator.filesystem;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.metaserver.coordinator.table.FormatVersionGate;
import io.curvefs.metaserver.coordinator.table.SmallWritesChanges;
import io.curvefs.metaserver.store.UnownedBucketMarker;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CoordinatorOutcome.Kind;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.HeartbeatRequest;
import io.curvefs.proto.Session;
import io.curvefs.proto.SetBucketRequest;
import io.curvefs.proto.SetSessionSupport;
import io.curvefs.proto.SetSmallWrites;
import io.curvefs.proto.SetSmallWritesRequest;
import io.curvefs.slice.SmallWritesStates;
import java.util.concurrent.CompletableFuture;

/**
 * Switches small writes on and off, and delays the requests that need all data in the bucket. Those
 * fail with BUSY until the backlog is uploaded, which clients of every release retry. Non-blocking.
 */
public record SmallWritesRequestHandler(Coordinator coordinator, SmallWritesJob job) {
  static CoordinatorChange.Builder raising(
      CoordinatorChange.Builder change, CoordinatorTables tables) throws ErrorCodeException {
    return FormatVersionGate.VERSION_7.raising(change, tables, "small writes can be switched on");
  }

  public CompletableFuture<CoordinateReply> set(
      LeaderTerm term, CoordinatorTables tables, SetSmallWritesRequest request)
      throws ErrorCodeException {
    FileSystem fileSystem = tables.requireFileSystem(request.getFileSystem());
    if (request.getEnabled() == fileSystem.getSmallWrites().getEnabled()) {
      return CompletableFuture.completedFuture(confirm(fileSystem));
    }
    CoordinatorChange.Builder change =
        CoordinatorChange.newBuilder()
            .setSetSmallWrites(
                SetSmallWrites.newBuilder()
                    .setFileSystem(fileSystem.getId())
                    .setEnabled(request.getEnabled()));
    return coordinator.propose(
        term,
        request.getEnabled() ? raising(change, tables) : change,
        outcome -> {
          if (outcome.getKind() == Kind.WRONG_STATE) {
            throw new ErrorCodeException(
                ErrorCode.WRONG_STATE,
                fileSystem.hasVolumeStorage()
                    ? "small writes apply only to file systems in a bucket"
                    : "small writes cannot be combined with server-side encryption, because"
                        + " the metaservers would store file data unencrypted");
          }
          job.wake();
          return confirm(coordinator.tables().requireFileSystem(fileSystem.getName()));
        });
  }

  private CoordinateReply confirm(FileSystem fileSystem) throws ErrorCodeException {
    if (!fileSystem.getSmallWrites().getEnabled() && !SmallWritesStates.isDrained(fileSystem)) {
      throw busy(fileSystem, "small writes are off, but");
    }
    return CoordinateReply.getDefaultInstance();
  }

  /** Requires all data to be in the bucket before a file system releases its objects. */
  public void requireDrainedForRelease(CoordinatorTables tables, SetBucketRequest request)
      throws ErrorCodeException {
    FileSystem fileSystem = tables.fileSystem(request.getFileSystem());
    if (fileSystem != null
        && UnownedBucketMarker.parse(request.getBucket()) != null
        && tables.sessionsOf(fileSystem.getId()).isEmpty() // otherwise the release fails anyway
        && !SmallWritesStates.isDrained(fileSystem)) {
      job.suspend(fileSystem);
      throw busy(fileSystem, "the objects cannot be released while");
    }
  }

  /** Checks a session before it is proposed, so that waiting clients cause no log entries. */
  public void requireAdmissible(FileSystem fileSystem, boolean inlineBlocks)
      throws ErrorCodeException {
    if (!SmallWritesChanges.admits(fileSystem, inlineBlocks)) {
      throw suspendForOlderClient(fileSystem);
    }
  }

  /** Starts a drain, and returns the error that makes the client retry. */
  public ErrorCodeException suspendForOlderClient(FileSystem fileSystem) {
    job.suspend(fileSystem);
    return busy(fileSystem, "this older version of curvefs cannot connect while");
  }

  private ErrorCodeException busy(FileSystem fileSystem, String start) {
    return new ErrorCodeException(
        ErrorCode.BUSY,
        "%s the metaservers are still uploading small writes of '%s' to its bucket%s: see 'curvefs cluster', and try again"
            .formatted(
                start,
                fileSystem.getName(),
                job.problem(fileSystem).map(problem -> " (" + problem + ")").orElse("")));
  }

  /**
   * Records whether a session's current worker can read inline blocks. A worker serves nothing
   * before its first heartbeat succeeds, so a downgraded one waits here for the drain.
   */
  public CompletableFuture<?> recordWorker(
      LeaderTerm term, CoordinatorTables tables, HeartbeatRequest heartbeat)
      throws ErrorCodeException {
    boolean inlineBlocks = heartbeat.getWorker().getInlineBlocks();
    Session session = tables.session(heartbeat.getSession());
    FileSystem fileSystem =
        session == null || session.getInlineBlocks() == inlineBlocks
            ? null
            : tables.fileSystem(session.getFileSystem());
    if (fileSystem == null || !fileSystem.hasSmallWrites()) {
      return CompletableFuture.completedFuture(null);
    }
    requireAdmissible(fileSystem, inlineBlocks);
    return coordinator.change(
        term,
        CoordinatorChange.newBuilder()
            .setSetSessionSupport(
                SetSessionSupport.newBuilder()
                    .setSession(heartbeat.getSession())
                    .setInlineBlocks(inlineBlocks)),
        outcome ->
            outcome.getKind() == Kind.NOT_DRAINED
                ? suspendForOlderClient(fileSystem)
                : new ErrorCodeException(ErrorCode.SESSION_EXPIRED));
  }
}
