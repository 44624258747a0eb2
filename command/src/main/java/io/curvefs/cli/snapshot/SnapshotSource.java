package io.curvefs.cli.snapshot;

import com.google.protobuf.ByteString;
import io.curvefs.cli.tree.ProcessStatus;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.tree.snapshot.SnapshotDirectory;
import io.curvefs.client.tree.snapshot.SnapshotLayout;
import io.curvefs.error.ErrorCodeException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Objects;

/**
 * The tree that a command names, which need not exist any more.
 *
 * @param parent the directory in which jobs are started
 * @param name the tree's name in {@code parent}; empty if {@code parent} is the tree and the root
 *     of its mount
 */
record SnapshotSource(MountTable.MountEntry mount, Path parent, ByteString name) {
  private static final int STICKY = 01000;

  /** Resolves a DIR argument, following symbolic links. */
  static SnapshotSource of(String argument) throws IOException {
    if (argument.isEmpty()) {
      throw new IOException("the path is empty");
    }
    Path tree = FileNameCodec.path(argument).toAbsolutePath();
    try {
      tree = tree.toRealPath();
    } catch (NoSuchFileException e) {
      tree = Objects.requireNonNull(tree.getParent()).toRealPath().resolve(tree.getFileName());
    }
    boolean isRoot =
        tree.getParent() == null || (Files.exists(tree) && MountTable.isMountPoint(tree));
    Path parent = isRoot ? tree : Objects.requireNonNull(tree.getParent());
    return new SnapshotSource(
        MountTable.containing(parent)
            .orElseThrow(() -> new IOException(argument + " is not in a CurveFS mount")),
        parent,
        isRoot ? ByteString.EMPTY : FileNameCodec.byteString(FileNameCodec.of(tree.getFileName())));
  }

  /** Like {@link #of}, but also accepts the directory that holds the snapshots. */
  static SnapshotSource ofTreeOrSnapshots(String argument) throws IOException {
    SnapshotSource given = of(argument);
    ByteString suffix = FileNameCodec.byteString(SnapshotLayout.SUFFIX);
    return given.name.endsWith(suffix) && !Files.exists(given.snapshots())
        ? new SnapshotSource(
            given.mount, given.parent, given.name.substring(0, given.name.size() - suffix.size()))
        : given;
  }

  Path tree() {
    return name.isEmpty() ? parent : parent.resolve(FileNameCodec.path(FileNameCodec.of(name)));
  }

  /** Returns the directory that holds the snapshots. */
  Path snapshots() {
    return parent.resolve(FileNameCodec.path(FileNameCodec.of(name) + SnapshotLayout.SUFFIX));
  }

  /**
   * Applies {@link SnapshotDirectory#requireTrustedOwner} for a job that is given only a snapshot,
   * and so cannot tell by which name the user has found it.
   */
  void requireTrustedSnapshots() throws IOException {
    if (((int) Files.getAttribute(parent, "unix:mode") & STICKY) == 0
        || !Files.exists(snapshots(), LinkOption.NOFOLLOW_LINKS)) {
      return;
    }
    int caller = ProcessStatus.uid();
    boolean hasTree = Files.exists(tree(), LinkOption.NOFOLLOW_LINKS);
    if (hasTree || caller != 0) { // root restores a deleted tree with its former owners
      SnapshotDirectory.requireTrustedOwner(
          name, owner(snapshots()), owner(parent), hasTree ? owner(tree()) : caller, caller);
    }
  }

  private static int owner(Path path) throws IOException {
    return (int) Files.getAttribute(path, "unix:uid", LinkOption.NOFOLLOW_LINKS);
  }

  Path existingSnapshot(String snapshotName) throws IOException {
    Path top = snapshot(snapshotName);
    if (!TreeJobHandle.snapshotInfo(top).getName().equals(FileNameCodec.byteString(snapshotName))) {
      throw new IOException(
          "%s has no snapshot '%s': see 'curvefs snapshot list'"
              .formatted(FileNameCodec.of(tree()), snapshotName));
    }
    return top;
  }

  /** Returns the ticket with which a request names a snapshot. */
  String ticket(String snapshotName) throws IOException {
    return TreeJobHandle.basicTicket(existingSnapshot(snapshotName));
  }

  Path snapshot(String snapshotName) throws ErrorCodeException {
    SnapshotLayout.requireValidName(FileNameCodec.byteString(snapshotName));
    return snapshots().resolve(FileNameCodec.path(snapshotName));
  }
}
