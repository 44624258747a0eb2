package io.curvefs.client.tree.control;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.MountPoints;
import io.curvefs.client.caller.MountPoints.Access;
import io.curvefs.client.caller.MountPoints.Entry;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.MountInfoLine;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.TreeRequest;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Resolves a caller's mount table to directory entries. It asks the metaservers and never the
 * kernel, so it may run while the caller's request is pending. Thread-safe.
 *
 * <p>A request does not say through which bind mount it came, so a mount point in any of them
 * counts for all.
 */
public final class CallerMounts {
  /** Bounds the lookups, because a user with a mount namespace of their own can add mounts. */
  private static final int LOOKUPS_MAX = 4096;

  private static final int ATTEMPTS_MAX = 3;

  private final NamespaceClient namespace;
  private final InodeId root;

  /** Null while the kernel has not mounted the file system. */
  private volatile @Nullable String device;

  /** Reads a caller's current mount table. */
  @FunctionalInterface
  interface TableReader {
    List<MountInfoLine> read() throws ErrorCodeException;
  }

  public CallerMounts(NamespaceClient namespace, InodeId root) {
    this.namespace = namespace;
    this.root = root;
  }

  /** Sets the device number of the mount. Call it before the first request. */
  public void setDevice(String number) {
    device = number;
  }

  /** Whether the caller has the mount's root, rather than only bind mounts of its parts. */
  public boolean hasWholeMount(CallerProcess caller) throws ErrorCodeException {
    return caller.visibleMounts().stream()
        .anyMatch(mount -> mount.device().equals(device) && mount.root().equals("/"));
  }

  /**
   * Returns a caller's mount points; none if its process is not visible. Call it while the caller's
   * request is pending.
   */
  public MountPoints of(CallerProcess caller) throws ErrorCodeException {
    return caller.isVisible() && device != null ? of(caller::mounts) : MountPoints.NONE;
  }

  /** Reads the table again after the lookups, because a rename changes the paths in it. */
  MountPoints of(TableReader table) throws ErrorCodeException {
    Map<ByteString, Access> paths = paths(table.read());
    if (paths.isEmpty()) {
      return MountPoints.NONE;
    }
    for (int attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      PathResolver resolver = new PathResolver();
      for (Map.Entry<ByteString, Access> path : paths.entrySet()) {
        resolver.add(root, path.getKey(), path.getValue());
      }
      Map<ByteString, Access> latest = paths(table.read());
      if (latest.equals(paths)) {
        return new MountPoints(resolver.found);
      }
      paths = latest;
    }
    throw new ErrorCodeException(ErrorCode.EBUSY, "your mount points keep changing: try again");
  }

  /**
   * Returns the mount points that a command has listed, for a caller whose process is not visible.
   *
   * @param source the inode that a clone copies
   */
  MountPoints listedIn(TreeRequest request, InodeId directory, @Nullable InodeId source)
      throws ErrorCodeException {
    List<ByteString> paths = new ArrayList<>(request.getMountPointsList());
    // The lists of particular jobs add the mount points in other bind mounts of the tree.
    paths.addAll(request.getRemove().getMountPointsList());
    paths.addAll(request.getImportObjects().getMountPointsList());
    paths.addAll(request.getImportMovedObjects().getMountPointsList());
    paths.addAll(request.getImportOpenSource().getTree().getMountPointsList());
    paths.addAll(request.getRestoreTrash().getMountPointsList());
    ByteString tree = request.getRollBack().getSource().concat(ByteString.copyFromUtf8("/"));
    request.getRollBack().getMountPointsList().forEach(path -> paths.add(tree.concat(path)));
    PathResolver resolver = new PathResolver();
    for (ByteString path : paths) {
      resolver.add(directory, path, Access.NONE);
    }
    if (source != null) {
      for (ByteString path : request.getClone().getMountPointsList()) {
        resolver.add(source, path, Access.NONE);
      }
    }
    return new MountPoints(resolver.found);
  }

  /** Returns the mount points in this file system, by their paths from the mount's root. */
  private Map<ByteString, Access> paths(List<MountInfoLine> table) throws ErrorCodeException {
    Map<String, MountInfoLine> ours = new HashMap<>();
    Map<List<String>, MountInfoLine> byPlace = new HashMap<>();
    for (MountInfoLine mount : table) {
      byPlace.put(List.of(mount.parent(), mount.point()), mount);
      if (mount.device().equals(device)) {
        ours.put(mount.id(), mount);
      }
    }
    if (ours.isEmpty()) {
      throw new ErrorCodeException(
          ErrorCode.EPERM,
          "the mount is not in this process's mount table, as after a chroot into it or a lazy"
              + " unmount: bind-mount the directory, and run the command there");
    }
    Map<ByteString, Access> paths = new HashMap<>();
    for (MountInfoLine mount : table) {
      MountInfoLine parent = ours.get(mount.parent());
      String above = parent == null ? "" : withSlash(parent.point());
      if (parent != null && mount.point().startsWith(above) && !mount.point().equals(above)) {
        String path = withSlash(parent.root()) + mount.point().substring(above.length());
        MountInfoLine top = topmost(mount, byPlace);
        boolean showsSame = top.device().equals(device) && top.root().equals(path);
        Access access = !showsSame ? Access.NONE : top.isReadOnly() ? Access.READ : Access.WRITE;
        paths.merge(ByteString.copyFrom(FileNameCodec.bytes(path)), access, MountPoints::least);
      }
    }
    return paths;
  }

  private static String withSlash(String directory) {
    return directory.endsWith("/") ? directory : directory + "/";
  }

  /** Returns the visible one of the mounts that are stacked on a mount point. */
  private static MountInfoLine topmost(
      MountInfoLine mount, Map<List<String>, MountInfoLine> byPlace) {
    MountInfoLine top = mount;
    for (MountInfoLine next = mount;
        next != null;
        next = byPlace.remove(List.of(top.id(), top.point()))) {
      top = next;
    }
    return top;
  }

  /** Looks up each directory once. */
  private final class PathResolver {
    final Map<List<Entry>, Access> found = new HashMap<>();
    private final Map<Entry, Optional<InodeId>> children = new HashMap<>();

    /** Ignores a path that another host has removed, as the kernel will. */
    void add(InodeId start, ByteString path, Access access) throws ErrorCodeException {
      List<Entry> entries = new ArrayList<>();
      InodeId at = start;
      for (ByteString name : FileNameCodec.names(path)) {
        entries.add(Entry.of(at, name));
        at = child(at, name).orElse(null);
        if (at == null) {
          return;
        }
      }
      if (!entries.isEmpty()) {
        found.merge(entries, access, MountPoints::least);
      }
    }

    private Optional<InodeId> child(InodeId directory, ByteString name) throws ErrorCodeException {
      Optional<InodeId> child = children.get(Entry.of(directory, name));
      if (child != null) {
        return child;
      }
      if (children.size() == LOOKUPS_MAX) {
        throw new ErrorCodeException(
            ErrorCode.E2BIG, "too many mount points in this file system: unmount some of them");
      }
      try {
        child = Optional.of(namespace.fetchChild(directory, name));
      } catch (ErrorCodeException e) {
        child =
            switch (e.errorCode()) {
              case ENOENT, ENOTDIR, ESTALE -> Optional.empty();
              default -> throw e;
            };
      }
      children.put(Entry.of(directory, name), child);
      return child;
    }
  }
}
