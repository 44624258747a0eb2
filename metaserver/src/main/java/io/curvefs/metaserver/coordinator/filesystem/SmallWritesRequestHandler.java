package io.curvefs.metaserver.coordinator.filesystem;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.metaserver.store.UnownedBucketMarker;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CoordinatorOutcome.Kind;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Session;
import io.curvefs.proto.SetBucketRequest;
import io.curvefs.proto.SetSessionSupport;
import io.curvefs.proto.SetSmallWrites;
import io.curvefs.proto.SetSmallWritesRequest;
import io.curvefs.slice.SmallWritesStates;
import java.util.concurrent.CompletableFuture;

/**
 * Switches small writes on and off, and delays the requests that need all data in the bucket. Those
 * fail with BUSY until the backlog is uploaded. Non-blocking.
 */
public record SmallWritesRequestHandler(Coordinator coordinator, SmallWritesJob job) {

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
        change,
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
   * For 0.9, whose coordinator does not record that a session can read inline blocks before they
   * are switched on.
   */
  public CompletableFuture<?> recordSupport(LeaderTerm term, CoordinatorTables tables, int id) {
    Session session = tables.session(id);
    FileSystem fileSystem =
        session == null || session.getInlineBlocks()
            ? null
            : tables.fileSystem(session.getFileSystem());
    if (fileSystem == null || !fileSystem.hasSmallWrites()) {
      return CompletableFuture.completedFuture(null);
    }
    return coordinator.propose(
        term,
        CoordinatorChange.newBuilder()
            .setSetSessionSupport(
                SetSessionSupport.newBuilder().setSession(id).setInlineBlocks(true)));
  }
}
