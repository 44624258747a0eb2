package io.curvefs.client.tree.snapshot;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.MountPoints.Access;
import io.curvefs.client.meta.bulk.BatchClient;
import io.curvefs.client.meta.bulk.DirectoryPager;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.tree.TaskGroup;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.copy.CopyRules;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.TreeProblem;
import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/**
 * Reports the published snapshots below the job's directory, in no particular order. Enters only
 * directories that the caller may list and search, and reports the others as skipped.
 */
public record SnapshotSearchJob(NamespaceClient namespace, Listener listener) implements TreeJob {
  /** The count of visited directories. */
  public static final String DIRECTORIES = "directories";

  /** The link count of a directory without subdirectories. */
  private static final int LEAF_LINKS = 2;

  /** Receives the top directory of each snapshot, from several threads. */
  @FunctionalInterface
  public interface Listener {
    void found(TreeJobContext job, ByteString path, Inode top) throws IOException;
  }

  /** Reports the snapshots to the job's command. */
  public SnapshotSearchJob(NamespaceClient namespace) {
    this(
        namespace,
        (job, path, top) ->
            job.report(
                TreeProblem.newBuilder()
                    .setPath(path)
                    .setSnapshot(SnapshotLayout.infoOf(top))
                    .build()));
  }

  @Override
  public void run(TreeJobContext job) throws IOException {
    Inode top = namespace.remover().inodes(List.of(job.directory())).get(job.directory().value());
    if (top == null) {
      throw new ErrorCodeException(ErrorCode.ENOENT);
    }
    job.noticeMountPoints(Access.READ);
    search(job, top, ByteString.EMPTY);
  }

  private void search(TreeJobContext job, Inode directory, ByteString path) throws IOException {
    job.count(DIRECTORIES, 1);
    if (directory.getExtras().hasSnapshot()) {
      return;
    }
    if (!job.caller().may(directory, JobCaller.READ | JobCaller.SEARCH)) {
      if (directory.getNlink() > LEAF_LINKS) {
        job.skip(path, ErrorCode.EACCES, "no permission to list the directory");
      }
      return;
    }
    if (path.size() > CopyRules.PATH_BYTES_MAX) {
      job.skip(path, ErrorCode.ENAMETOOLONG, "");
      return;
    }
    TaskGroup tasks = job.newGroup();
    InodeId id = new InodeId(directory.getId());
    DirectoryPager pager =
        DirectoryPager.endingIfRemoved(
            after -> namespace.batches().names(id, after, BatchClient.ENTRIES));
    while (directory.getNlink() > LEAF_LINKS && pager.hasNext()) {
      job.checkCancelled();
      Map<InodeId, ByteString> names = new HashMap<>();
      for (DirectoryEntry entry : pager.next().getEntriesList()) {
        if (entry.getDentry().getType() == FileType.DIRECTORY
            && !job.caller().mountPoints().denies(id, entry.getName(), Access.READ)) {
          names.put(new InodeId(entry.getDentry().getChild()), entry.getName());
        }
      }
      for (Inode child : namespace.remover().inodes(names.keySet()).values()) {
        ByteString name = Objects.requireNonNull(names.get(new InodeId(child.getId())));
        ByteString below = FileNameCodec.join(path, name);
        if (SnapshotLayout.infoOf(child).getName().equals(name)) {
          listener.found(job, below, child);
        } else {
          tasks.run(() -> search(job, child, below));
        }
      }
    }
    tasks.join();
  }
}
