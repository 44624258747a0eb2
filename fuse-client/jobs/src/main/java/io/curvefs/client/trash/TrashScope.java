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
 */
public record TrashScope(
    InodeId top, JobCaller caller, List<ByteString> mountPoints, Cancellation cancellation) {
  /** The scope of a token. Only it includes entries whose former path is unknown. */
  public static final TrashScope ALL =
      new TrashScope(InodeId.ROOT, JobCaller.ROOT, List.of(), () -> {});

  /** Ends a search that is no longer wanted, by throwing. */
  @FunctionalInterface
  public interface Cancellation {
    void check() throws ErrorCodeException;
  }

  /** Whether the caller may see an entry of a directory that it may search. */
  boolean includes(TrashEntry entry) {
    Deleter deleter = entry.inode().getTrashed().getDeleter();
    boolean isOwn = deleter.hasUid() && deleter.getUid() == caller.uid();
    return (isOwn || caller.overridesPermissions()) && !isMountPoint(entry.path());
  }

  /** Whether another mount is at a path, which starts with a slash. */
  boolean isMountPoint(ByteString path) {
    return mountPoints.contains(path.substring(1));
  }
}
