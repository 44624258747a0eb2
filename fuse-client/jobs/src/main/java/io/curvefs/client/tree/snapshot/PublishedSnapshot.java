package io.curvefs.client.tree.snapshot;

import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.tree.TaskGroup;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Inode;
import java.io.IOException;
import java.util.List;

/**
 * A snapshot that a job reads. A deletion first unpublishes it, so the job has seen all of it if it
 * is still published afterwards.
 */
public record PublishedSnapshot(NamespaceClient namespace, Inode top) {
  public static PublishedSnapshot of(NamespaceClient namespace, InodeId id)
      throws ErrorCodeException {
    Inode top = namespace.remover().inodes(List.of(id)).get(id.value());
    if (top == null || !SnapshotDirectory.isPublished(namespace, top)) {
      throw new ErrorCodeException(ErrorCode.ENOENT, "the snapshot does not exist");
    }
    return new PublishedSnapshot(namespace, top);
  }

  /** Runs a task, and fails if the snapshot was deleted meanwhile. */
  public void read(TaskGroup.Task task) throws IOException {
    try {
      task.run();
    } finally {
      requirePublished(); // a deletion also explains the task's own failure
    }
  }

  private void requirePublished() throws ErrorCodeException {
    if (!SnapshotDirectory.isPublished(namespace, top)) {
      throw new ErrorCodeException(
          ErrorCode.ENOENT,
          "snapshot '"
              + SnapshotLayout.infoOf(top).getName().toStringUtf8()
              + "' was deleted while it was being read");
    }
  }
}
