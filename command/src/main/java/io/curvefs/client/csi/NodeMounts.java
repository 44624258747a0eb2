package io.curvefs.client.csi;

import io.curvefs.client.mount.DeadMountException;
import io.curvefs.client.mount.MountHandle;
import io.curvefs.client.mount.MountTable;
import io.grpc.Status;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/** The paths that the orchestrator names, and what is mounted at them. */
final class NodeMounts {
  private NodeMounts() {}

  static Path path(String text, String field) throws CsiRefusal {
    CsiRefusal.require(!text.isEmpty(), field);
    if (!text.startsWith("/") || text.indexOf(0) >= 0) {
      throw CsiRefusal.invalid(field + " must be an absolute path");
    }
    return Path.of(text).normalize();
  }

  /**
   * The mount of a volume's file system at a path; null: nothing is mounted there.
   *
   * @param otherwise the code for when something else is, which is never touched
   */
  static MountTable.@Nullable Entry at(Path path, VolumeHandle handle, Status.Code otherwise)
      throws IOException {
    MountTable.Entry entry = MountTable.at(path).orElse(null);
    if (entry != null
        && !(entry.isCurveFs() && entry.source().endsWith("/" + handle.fileSystem()))) {
      throw new CsiRefusal(
          otherwise, "%s is mounted on %s, not volume %s".formatted(entry.source(), path, handle));
    }
    return entry;
  }

  /** A mount that answers with an error has a process, which may have bytes to write. */
  static boolean isDead(MountTable.Entry mount) {
    try {
      MountHandle.containing(mount.point()).pid();
      return false;
    } catch (IOException e) {
      return e instanceof DeadMountException;
    }
  }

  /** Takes a dead mount out of the tree, whoever still holds files of it. */
  static void detach(MountTable.Entry mount) throws IOException {
    NodePrograms.run("umount", "-i", "-c", "-l", mount.point());
  }

  /** Shows a mount at another place too, with all its flags. */
  static void bind(Path source, Path target, boolean readOnly) throws IOException {
    if (!readOnly) {
      NodePrograms.run("mount", "-i", "--bind", source, target);
      return;
    }
    // A remount is not propagated to other namespaces: the node would keep a writable copy.
    Path between = Files.createTempDirectory("curvefs-csi");
    try {
      bind(source, between, false);
      try {
        NodePrograms.run("mount", "-i", "-o", "remount,bind,ro", between);
        bind(between, target, false);
      } finally {
        NodePrograms.run("umount", "-i", "-c", "-l", between);
      }
    } finally {
      Files.delete(between);
    }
  }

  static boolean isReadOnly(MountTable.Entry mount) throws IOException {
    return NodePrograms.run("findmnt", "-fno", "VFS-OPTIONS", "--mountpoint", mount.point())
        .startsWith("ro");
  }
}
