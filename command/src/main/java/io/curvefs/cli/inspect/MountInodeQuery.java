package io.curvefs.cli.inspect;

import io.curvefs.cli.tree.JobResults;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.proto.DescribeInode;
import io.curvefs.proto.InodeFacts;
import io.curvefs.proto.TreeRequest;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/** Collects the report of {@code info} through a mount, with the user's own permissions. */
final class MountInodeQuery {
  private final String pathInFileSystem;
  private final int piecesMax;
  private @Nullable InodeReport report;

  private MountInodeQuery(String pathInFileSystem, int piecesMax) {
    this.pathInFileSystem = pathInFileSystem;
    this.piecesMax = piecesMax;
  }

  /** Describes a path that has no symbolic links before its last component. */
  static InodeReport run(MountTable.MountEntry mount, Path path, int piecesMax) throws IOException {
    TreeRequest request =
        TreeRequest.newBuilder()
            .setThreads(1)
            .setDescribeInode(DescribeInode.getDefaultInstance())
            .build();
    MountInodeQuery query =
        new MountInodeQuery(FileNameCodec.of(mount.inFileSystem(path)), piecesMax);
    new JobResults<>(InodeFacts.parser(), query::receive, counts -> {})
        .await(TreeJobHandle.startWithoutFollowing(path, request), path);
    return Objects.requireNonNull(query.report);
  }

  private void receive(InodeFacts facts) {
    if (report == null) {
      report = new InodeReport(facts, List.of(pathInFileSystem), piecesMax);
    } else {
      report.addChunks(facts);
    }
  }
}
