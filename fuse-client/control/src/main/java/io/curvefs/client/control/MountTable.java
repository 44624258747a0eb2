package io.curvefs.client.control;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.MountInfoLine;
import io.curvefs.runtime.io.LocalFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.Stream;

/** Reads the mount table from /proc/self/mountinfo; see proc(5). */
public final class MountTable {
  private static final Path MOUNT_INFO = Path.of("/proc/self/mountinfo");
  public static final String TYPE = "fuse.curvefs";

  private MountTable() {}

  /**
   * One entry of the mount table.
   *
   * @param point the mount point
   * @param type the file system type
   * @param source the source name set by the mount process
   * @param device the file system's device number, which is the same wherever it is mounted
   * @param root the directory of the file system that is visible at the mount point; differs from /
   *     only for a bind mount
   */
  public record MountEntry(Path point, String type, String source, String device, String root) {
    public boolean isCurveFs() {
      return type.equals(TYPE);
    }

    /**
     * Whether both entries are the same mount. The device number alone is not enough, because it is
     * soon reused.
     */
    public boolean isSame(MountEntry other) {
      return device.equals(other.device) && type.equals(other.type) && source.equals(other.source);
    }

    /** False for a bind mount of a subdirectory. */
    public boolean isRootMount() {
      return root.equals("/");
    }

    /** Translates a path below the mount point to the path from the mount's root. */
    public Path inFileSystem(Path path) {
      Path top = FileNameCodec.path(root);
      return path.equals(point) ? top : top.resolve(path.subpath(depth(), path.getNameCount()));
    }

    private int depth() {
      return point.getNameCount();
    }
  }

  /** Returns the topmost mount exactly at a directory, following symbolic links. */
  public static Optional<MountEntry> at(Path directory) throws IOException {
    List<MountEntry> entries = entries();
    return find(
        directory,
        wanted ->
            entries.stream()
                .filter(entry -> entry.point.equals(wanted))
                .reduce((below, above) -> above));
  }

  /** Returns the CurveFS mount that contains a path, following symbolic links. */
  public static Optional<MountEntry> containing(Path path) throws IOException {
    return containing(entries(), path);
  }

  /** Like {@link #containing(Path)}, in a table that was read once for many paths. */
  public static Optional<MountEntry> containing(List<MountEntry> entries, Path path) {
    return find(path, wanted -> innermost(entries, wanted).filter(MountEntry::isCurveFs));
  }

  /** Returns the mount of any type that contains a path without symbolic links. */
  static Optional<MountEntry> innermost(List<MountEntry> entries, Path real) {
    return entries.stream()
        .filter(entry -> real.startsWith(entry.point))
        .reduce((one, next) -> next.depth() >= one.depth() ? next : one);
  }

  /**
   * Finds the entry for a path. Follows links one at a time, and only if the path does not match as
   * it is, because stat fails on the root of a dead mount.
   */
  private static Optional<MountEntry> find(
      Path path, Function<Path, Optional<MountEntry>> matcher) {
    Path at = LocalFiles.absolute(path);
    Optional<MountEntry> found = matcher.apply(at);
    try {
      for (int links = 0; links < LocalFiles.LINKS_MAX && found.isEmpty(); links++) {
        Path parent = at.getParent();
        if (parent == null) {
          break;
        }
        Path real = parent.toRealPath().resolve(at.getFileName()).normalize();
        found = matcher.apply(real);
        if (found.isPresent() || !Files.isSymbolicLink(real)) {
          break;
        }
        at = real.resolveSibling(Files.readSymbolicLink(real));
      }
    } catch (IOException e) {
      return Optional.empty(); // the directory does not exist or is inaccessible
    }
    return found;
  }

  /** Returns the mount points of any type below a real path, relative to it. */
  public static List<Path> below(Path directory) throws IOException {
    return entries().stream()
        .map(MountEntry::point)
        .filter(point -> point.startsWith(directory) && !point.equals(directory))
        .map(directory::relativize)
        .distinct()
        .toList();
  }

  /** Whether anything is mounted at an absolute path. Follows no symbolic links. */
  public static boolean isMountPoint(Path path) throws IOException {
    return entries().stream().anyMatch(entry -> entry.point.equals(path));
  }

  /**
   * Returns the mount points at or below an entry of a mount, including those that are mounted on
   * another bind mount of it, as paths relative to the entry's directory.
   *
   * @param entry an absolute path without symbolic links in its directory
   */
  public static List<Path> mountPointsIn(MountEntry mount, Path entry) throws IOException {
    Path tree = mount.inFileSystem(entry);
    return mountPoints(mount, tree, tree.getNameCount() - 1);
  }

  /** Like {@link #mountPointsIn}, for those below a directory, and relative to it. */
  public static List<Path> mountPointsBelow(MountEntry mount, Path directory) throws IOException {
    Path tree = mount.inFileSystem(directory);
    return mountPoints(mount, tree, tree.getNameCount());
  }

  private static List<Path> mountPoints(MountEntry mount, Path tree, int droppedNames)
      throws IOException {
    List<MountEntry> entries = entries();
    return entries.stream()
        .filter(mount::isSame)
        .flatMap(
            view ->
                entries.stream()
                    .map(MountEntry::point)
                    .filter(point -> point.startsWith(view.point) && !point.equals(view.point))
                    .map(view::inFileSystem))
        .filter(point -> point.startsWith(tree) && point.getNameCount() > droppedNames)
        .map(point -> point.subpath(droppedNames, point.getNameCount()))
        .distinct()
        .toList();
  }

  /**
   * Returns each CurveFS mount once or, if its root is not visible, each of its bind-mounted
   * subdirectories.
   */
  public static List<MountEntry> all() throws IOException {
    Map<Path, MountEntry> topmost = new LinkedHashMap<>();
    entries().forEach(entry -> topmost.put(entry.point, entry));
    Map<String, MountEntry> first = new LinkedHashMap<>();
    topmost.values().stream()
        .filter(MountEntry::isCurveFs)
        .forEach(entry -> first.putIfAbsent(entry.device + entry.root, entry));
    return first.values().stream()
        .filter(entry -> entry.isRootMount() || !first.containsKey(entry.device + "/"))
        .toList();
  }

  /**
   * Another place where a file system that was just unmounted is still mounted.
   *
   * @param process a process that sees the mount there, possibly in a container
   */
  public record RemainingMount(Path point, ProcessHandle process) {}

  /**
   * Finds another mount of the same file system. Empty if no process that can be inspected has one.
   */
  public static Optional<RemainingMount> elsewhere(MountEntry unmounted) {
    return Stream.concat(Stream.of(ProcessHandle.current()), ProcessHandle.allProcesses())
        .flatMap(
            process ->
                entriesOf(process).stream()
                    .filter(entry -> entry.isSame(unmounted))
                    .map(entry -> new RemainingMount(entry.point, process)))
        .findFirst();
  }

  /**
   * Returns whether a process is in this process's mount namespace. False if it has exited or
   * belongs to another user.
   */
  public static boolean isSharedWith(ProcessHandle process) {
    try {
      return Files.readSymbolicLink(Path.of("/proc/" + process.pid() + "/ns/mnt"))
          .equals(Files.readSymbolicLink(Path.of("/proc/self/ns/mnt")));
    } catch (IOException e) {
      return false;
    }
  }

  private static List<MountEntry> entriesOf(ProcessHandle process) {
    try {
      return entries(Path.of("/proc", "" + process.pid(), "mountinfo"));
    } catch (IOException e) {
      return List.of(); // the process has exited or belongs to another user
    }
  }

  public static List<MountEntry> entries() throws IOException {
    return entries(MOUNT_INFO);
  }

  static List<MountEntry> entries(Path mountInfo) throws IOException {
    return MountInfoLine.parseAll(Files.readString(mountInfo, ISO_8859_1)).stream()
        .map(
            line ->
                new MountEntry(
                    FileNameCodec.path(line.point()),
                    line.type(),
                    line.source(),
                    line.device(),
                    line.root()))
        .toList();
  }
}
