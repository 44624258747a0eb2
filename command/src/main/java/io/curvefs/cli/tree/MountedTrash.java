package io.curvefs.cli.tree;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedOutputStream;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.control.MountTable.MountEntry;
import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.proto.ListTrashTree;
import io.curvefs.proto.TrashListing;
import io.curvefs.proto.TrashSelection;
import io.curvefs.proto.TreeProblem;
import io.curvefs.proto.TreeRequest;
import io.curvefs.proto.TreeStatus;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/**
 * The trash at some paths in one mount, which need not exist.
 *
 * @param top the mount point. The jobs start there, because a deleted directory may have had the
 *     path of any directory below it
 * @param directory the deepest existing directory above all paths
 */
public record MountedTrash(Path top, Path directory, TrashSelection selection) {
  /** With one more path, a request still fits in the 64 KiB of an extended attribute. */
  private static final int REQUEST_BYTES = 56 << 10;

  /**
   * Resolves the paths.
   *
   * @param to the directory to restore into, or null
   * @param filters the other fields of the selection
   */
  public static MountedTrash of(List<String> paths, @Nullable String to, TrashSelection filters)
      throws IOException {
    List<Path> entries = new ArrayList<>();
    for (String path : paths) {
      entries.add(resolve(path));
    }
    Path target = to == null ? null : FileNameCodec.path(to).toRealPath();
    MountEntry mount = mountOf(entries.get(0));
    Path start = target == null ? entries.get(0) : target;
    requireIn(mount, start);
    for (Path entry : entries) {
      requireIn(mount, entry);
      while (!start.equals(mount.point()) && !isDirectoryAbove(start, entry)) {
        start = start.resolve("..").normalize();
      }
    }
    TrashSelection.Builder selection = filters.toBuilder();
    for (Path entry : entries) {
      selection.addPaths(below(mount.point(), entry));
    }
    if (target != null) {
      selection.setTo(below(mount.point(), target));
    }
    for (Path point : MountTable.mountPointsBelow(mount, start)) {
      Path belowTop = mount.point().relativize(start.resolve(point));
      selection.addMountPoints(FileNameCodec.byteString(belowTop));
    }
    return new MountedTrash(mount.point(), start, selection.build());
  }

  private static boolean isDirectoryAbove(Path directory, Path entry) {
    return entry.startsWith(directory)
        && !entry.equals(directory)
        && Files.isDirectory(directory, LinkOption.NOFOLLOW_LINKS);
  }

  /** Returns the part of a path below a directory, with a leading slash; empty if there is none. */
  private static ByteString below(Path directory, Path path) {
    return path.equals(directory)
        ? ByteString.EMPTY
        : FileNameCodec.byteString(path).substring(FileNameCodec.bytes(directory).length);
  }

  /**
   * Follows the symbolic links in the existing part of a path. A link at its end is followed only
   * before a slash or outside a mount, because a deleted entry may have had that name.
   */
  private static Path resolve(String text) throws IOException {
    Path path = FileNameCodec.path(text).toAbsolutePath();
    Path parent = path.getParent();
    if (parent == null || text.matches("(?s)(.*/)?\\.{0,2}")) {
      return real(path);
    }
    Path directory = real(parent);
    return MountTable.containing(directory).isPresent()
        ? directory.resolve(path.getFileName())
        : real(path);
  }

  private static Path real(Path path) throws IOException {
    try {
      return path.toRealPath();
    } catch (FileSystemException e) {
      Path parent = path.getParent();
      if (parent == null || e instanceof AccessDeniedException) {
        throw e;
      }
      return real(parent).resolve(path.getFileName()).normalize();
    }
  }

  private static MountEntry mountOf(Path path) throws IOException {
    Optional<MountEntry> mount = MountTable.containing(path);
    if (mount.isEmpty()) {
      throw new IOException(
          FileNameCodec.of(path)
              + " is not in a CurveFS mount: give a path in a mount, or the name of a file system"
              + " and then a path within it");
    }
    return mount.get();
  }

  private static void requireIn(MountEntry mount, Path path) throws IOException {
    if (!mountOf(path).equals(mount)) {
      throw new IOException(
          "%s is not in the mount at %s: all paths and --to must be in one mount"
              .formatted(FileNameCodec.of(path), FileNameCodec.of(mount.point())));
    }
  }

  /** Returns the absolute path of a path that a job has reported. */
  public String pathOf(ByteString reported) {
    return FileNameCodec.of(top) + FileNameCodec.of(reported);
  }

  /** Whether a path that a job has reported exists. */
  public boolean exists(ByteString reported) {
    return Files.exists(FileNameCodec.path(pathOf(reported)), LinkOption.NOFOLLOW_LINKS);
  }

  /** Lists the trash: each line with its absolute path. */
  public void list(BiConsumer<String, TrashListing> lines) throws IOException {
    TreeRequest.Builder request =
        TreeRequest.newBuilder().setThreads(1).setListTrash(ListTrashTree.getDefaultInstance());
    try (TreeJobHandle job = TreeJobHandle.start(top, request.build())) {
      job.send(selection.toByteArray(), 0, selection.getSerializedSize());
      job.endInput();
      requireSuccess(
          new JobReport() {
            @Override
            protected void received(TreeProblem line) {
              lines.accept(pathOf(line.getPath()), line.getTrash());
            }
          }.await(job));
    }
  }

  /** Splits the paths, in their order, into parts that each fit in the request of one job. */
  public List<MountedTrash> parts() {
    List<MountedTrash> parts = new ArrayList<>();
    TrashSelection common = selection.toBuilder().clearPaths().build();
    for (int next = 0; next < selection.getPathsCount(); ) {
      TrashSelection.Builder part = common.toBuilder();
      int bytes = common.getSerializedSize();
      do {
        ByteString path = selection.getPaths(next++);
        part.addPaths(path);
        bytes += CodedOutputStream.computeBytesSize(TrashSelection.PATHS_FIELD_NUMBER, path);
      } while (next < selection.getPathsCount() && bytes < REQUEST_BYTES);
      parts.add(new MountedTrash(top, directory, part.build()));
    }
    return parts;
  }

  /** Restores one of the {@link #parts}. */
  public void restore(JobReport report) throws IOException {
    TreeRequest.Builder request = TreeRequest.newBuilder().setThreads(1).setRestoreTrash(selection);
    requireSuccess(report.run(TreeJobHandle.start(top, request.build())));
  }

  /** Empties the trash at the paths, which must fit in one request. */
  public void empty(JobReport report) throws IOException {
    TreeRequest.Builder request = TreeRequest.newBuilder().setThreads(1).setEmptyTrash(selection);
    requireSuccess(report.run(TreeJobHandle.start(top, request.build())));
  }

  private void requireSuccess(TreeStatus last) throws IOException {
    if (last.hasFailure()) {
      throw new IOException(
          pathOf(selection.getPaths(0)) + ": " + TreeJobHandle.reason(last.getFailure()));
    }
  }
}
