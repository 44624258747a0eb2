package io.curvefs.cli.inspect;

import com.google.protobuf.ByteString;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.cli.tree.JobResults;
import io.curvefs.client.mount.MountTable;
import io.curvefs.client.mount.TreeJobHandle;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.tree.InodeInfoJob;
import io.curvefs.proto.DescribeInode;
import io.curvefs.proto.InodeFacts;
import io.curvefs.proto.TreeRequest;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/** Collects the report of {@code info} through a mount, with the user's own permissions. */
final class MountInodeQuery {
  private final MountTable.MountEntry mount;
  private final Path path;
  private final int piecesMax;
  private @Nullable InodeReport report;

  private MountInodeQuery(MountTable.MountEntry mount, Path path, int piecesMax) {
    this.mount = mount;
    this.path = path;
    this.piecesMax = piecesMax;
  }

  /** Describes a path that has no symbolic links before its last component. */
  static InodeReport run(MountTable.MountEntry mount, Path path, int piecesMax) throws IOException {
    DescribeInode.Builder describe = DescribeInode.newBuilder();
    if (!path.equals(mount.point())) {
      describe
          .setTop(TreeJobHandle.basicTicket(mount.point()))
          .setParent(TreeJobHandle.basicTicket(Objects.requireNonNull(path.getParent())));
    }
    TreeRequest request = TreeRequest.newBuilder().setThreads(1).setDescribeInode(describe).build();
    MountInodeQuery query = new MountInodeQuery(mount, path, piecesMax);
    try (ProgressLine bars = new ProgressLine()) {
      new JobResults<>(
              InodeFacts.parser(),
              query::receive,
              counts -> {
                Long searched = counts.get(InodeInfoJob.SEARCHED);
                if (searched != null) {
                  bars.showTask("searching names", searched, 0);
                }
              })
          .await(TreeJobHandle.startWithoutFollowing(path, request), path);
    }
    return Objects.requireNonNull(query.report);
  }

  private void receive(InodeFacts facts) {
    if (report == null) {
      report = new InodeReport(facts, paths(facts), piecesMax);
    } else {
      report.addChunks(facts);
    }
  }

  private List<String> paths(InodeFacts facts) {
    Set<String> paths = new TreeSet<>();
    paths.add(FileNameCodec.of(mount.inFileSystem(path)));
    for (ByteString relative : facts.getLinksList()) {
      Path link = mount.point().resolve(FileNameCodec.path(FileNameCodec.of(relative)));
      if (leadsTo(link, facts.getInode().getId())) {
        paths.add(FileNameCodec.of(mount.inFileSystem(link)));
      }
    }
    return List.copyOf(paths);
  }

  /** False if another mount covers the link, which the job cannot know. */
  private static boolean leadsTo(Path link, long inode) {
    try {
      return (Long) Files.getAttribute(link, "unix:ino", LinkOption.NOFOLLOW_LINKS) == inode;
    } catch (IOException e) {
      return false;
    }
  }
}
