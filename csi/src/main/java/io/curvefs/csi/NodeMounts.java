package io.curvefs.csi;

import io.curvefs.client.control.DeadMountException;
import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.mount.MountSupervisor;
import io.curvefs.client.process.CurvefsHome;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.csi.proto.Csi.NodeStageVolumeRequest;
import io.grpc.Status;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Validates the paths that the orchestrator passes, and inspects and changes the mounts at them.
 */
final class NodeMounts {
  private NodeMounts() {}

  static Path path(String text, String field) throws CsiException {
    CsiException.require(!text.isEmpty(), field);
    if (!text.startsWith("/") || text.indexOf(0) >= 0) {
      throw CsiException.invalid(field + " must be an absolute path");
    }
    return Path.of(text).normalize();
  }

  static Path stagingPath(NodeStageVolumeRequest request) throws CsiException {
    return path(request.getStagingTargetPath(), "staging_target_path");
  }

  /**
   * Returns whether this container has the supervisor or the worker of the mount at a staging path.
   * The processes of other containers are visible too, because the pod has {@code hostPID}.
   */
  static boolean runsHere(Path staging) {
    return ProcessHandle.allProcesses()
        .filter(MountTable::isSharedWith)
        .anyMatch(
            process -> {
              List<String> words = CurvefsHome.commandLine(process);
              return words.contains(FileNameCodec.of(staging))
                  && (MountSupervisor.isSupervisor(process)
                      || words.containsAll(List.of(CurvefsHome.MAIN_CLASS, "mount")));
            });
  }

  /**
   * Returns the mount of a volume's file system at a path, or null if nothing is mounted there.
   *
   * @param otherwise the status code to fail with if something else is mounted; that mount is never
   *     touched
   */
  static MountTable.@Nullable MountEntry at(
      Path path, CsiVolumeHandle handle, Status.Code otherwise) throws IOException {
    MountTable.MountEntry entry = MountTable.at(path).orElse(null);
    if (entry != null
        && !(entry.isCurveFs() && entry.source().endsWith("/" + handle.fileSystem()))) {
      throw new CsiException(
          otherwise, "%s is mounted on %s, not volume %s".formatted(entry.source(), path, handle));
    }
    return entry;
  }

  /**
   * Returns whether the mount's process is gone. A mount that responds with an error is alive and
   * may have dirty data.
   */
  static boolean isDead(MountTable.MountEntry mount) {
    try {
      MountControlClient.containing(mount.point()).pid();
      return false;
    } catch (IOException e) {
      return e instanceof DeadMountException;
    }
  }

  /** Lazily unmounts a dead mount, even if files are still open in it. */
  static void detach(MountTable.MountEntry mount) throws IOException {
    NodeCommandRunner.run("umount", "-i", "-c", "-l", mount.point());
  }

  /**
   * Detaches the kubelet's bind mounts for a pod's {@code subPath}s in a dead mount. The kubelet
   * cannot replace them, but creates missing ones when a container starts.
   *
   * @param published the mount at {@code POD/volumes/kubernetes.io~csi/VOLUME/mount}
   */
  static void detachSubPaths(MountTable.MountEntry published) throws IOException {
    Path subPaths = published.point().resolve("../../../../volume-subpaths").normalize();
    for (Path relative : MountTable.below(subPaths)) {
      MountTable.MountEntry entry = MountTable.at(subPaths.resolve(relative)).orElse(null);
      if (entry != null && entry.device().equals(published.device())) {
        detach(entry);
      }
    }
  }

  /** Bind-mounts a mount at another path, with all its flags. */
  static void bind(Path source, Path target, boolean readOnly) throws IOException {
    if (!readOnly) {
      NodeCommandRunner.run("mount", "-i", "--bind", source, target);
      return;
    }
    // Remount at a temporary path first: a remount does not propagate to other mount namespaces, so
    // the node would keep a writable copy.
    Path between = Files.createTempDirectory("curvefs-csi");
    try {
      bind(source, between, false);
      try {
        NodeCommandRunner.run("mount", "-i", "-o", "remount,bind,ro", between);
        bind(between, target, false);
      } finally {
        NodeCommandRunner.run("umount", "-i", "-c", "-l", between);
      }
    } finally {
      Files.delete(between);
    }
  }

  static boolean isReadOnly(MountTable.MountEntry mount) throws IOException {
    return NodeCommandRunner.run("findmnt", "-fno", "VFS-OPTIONS", "--mountpoint", mount.point())
        .startsWith("ro");
  }
}
