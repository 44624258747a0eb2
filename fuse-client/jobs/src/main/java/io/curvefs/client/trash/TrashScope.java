package io.curvefs.client.trash;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Deleter;
import java.util.List;

/**
 * The part of the trash that one request may see.
 *
 * @param top the directory at which paths start, which the caller can reach
 * @param mountPoints paths below {@code top} that other mounts cover
 * @param claim the caller's relation to the entries
 */
public record TrashScope(
    InodeId top,
    JobCaller caller,
    List<ByteString> mountPoints,
    Cancellation cancellation,
    Claim claim) {
  /** The scope of a token. Only it includes entries whose former path is unknown. */
  public static final TrashScope ALL =
      new TrashScope(InodeId.ROOT, JobCaller.ROOT, List.of(), () -> {});

  /** What makes an entry the caller's. Root needs none of them. */
  public enum Claim {
    /** For listing: an owner may learn who deleted a file. */
    DELETED_OR_OWNED,
    /** For restoring: an owner could otherwise undo an administrator's deletion. */
    DELETED,
    /** For purging: nobody takes away what another user could restore, or has lost. */
    DELETED_AND_OWNED
  }

  /** Creates the scope of what the caller deleted. */
  public TrashScope(
      InodeId top, JobCaller caller, List<ByteString> mountPoints, Cancellation cancellation) {
    this(top, caller, mountPoints, cancellation, Claim.DELETED);
  }

  /** Ends a search that is no longer wanted, by throwing. */
  @FunctionalInterface
  public interface Cancellation {
    void check() throws ErrorCodeException;
  }

  /** Whether the caller may see an entry of a directory that it may search. */
  boolean includes(TrashEntry entry) {
    Deleter deleter = entry.inode().getTrashed().getDeleter();
    boolean deleted = deleter.hasUid() && deleter.getUid() == caller.uid();
    boolean owned = entry.inode().getUid() == caller.uid();
    boolean isRoot = caller.overridesPermissions();
    boolean isClaimed =
        switch (claim) {
          case DELETED_OR_OWNED -> deleted || owned || isRoot;
          case DELETED -> deleted || isRoot;
          // The trash also protects from root in a container.
          case DELETED_AND_OWNED -> (deleted && owned) || (isRoot && caller.isAdmin());
        };
    return isClaimed && !isMountPoint(entry.path());
  }

  /** Whether another mount is at a path, which starts with a slash. */
  boolean isMountPoint(ByteString path) {
    return mountPoints.contains(path.substring(1));
  }
}
