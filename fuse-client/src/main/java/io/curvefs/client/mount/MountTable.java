package io.curvefs.client.mount;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import io.curvefs.client.text.RawText;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.Stream;

/** What is mounted where, as /proc/self/mountinfo tells; see proc(5). */
public final class MountTable {
  private static final Path MOUNT_INFO = Path.of("/proc/self/mountinfo");
  private static final String TYPE = "fuse.curvefs";

  /** As Linux itself; see path_resolution(7). */
  private static final int LINKS_MAX = 40;

  private MountTable() {}

  /**
   * One mount.
   *
   * @param point where
   * @param type of the file system
   * @param source what its process called itself
   * @param device of the file system: the same at all places where it is mounted
   * @param root the directory of it that is seen there; another than / by a bind mount only
   */
  public record Entry(Path point, String type, String source, String device, String root) {
    public boolean isCurveFs() {
      return type.equals(TYPE);
    }

    /** Whether it is the same mount; the number of a device may soon be that of another one. */
    boolean isSame(Entry other) {
      return device.equals(other.device) && type.equals(other.type) && source.equals(other.source);
    }

    private boolean isWhole() {
      return root.equals("/");
    }

    private int depth() {
      return point.getNameCount();
    }
  }

  /** The topmost mount exactly at a directory, to which links may lead. */
  public static Optional<Entry> at(Path directory) throws IOException {
    List<Entry> entries = entries();
    return find(
        directory,
        wanted ->
            entries.stream()
                .filter(entry -> entry.point.equals(wanted))
                .reduce((below, above) -> above));
  }

  /** The CurveFS mount that a path lies in, or leads into by links. */
  public static Optional<Entry> containing(Path path) throws IOException {
    List<Entry> entries = entries();
    return find(
        path,
        wanted ->
            entries.stream()
                .filter(entry -> wanted.startsWith(entry.point))
                .reduce((one, next) -> next.depth() >= one.depth() ? next : one)
                .filter(Entry::isCurveFs));
  }

  /**
   * Links are followed one by one, and only where a path is not found as it is: the root of a mount
   * whose process is dead cannot be looked at.
   */
  private static Optional<Entry> find(Path path, Function<Path, Optional<Entry>> look) {
    Path at = path.toAbsolutePath().normalize();
    Optional<Entry> found = look.apply(at);
    try {
      for (int links = 0; links < LINKS_MAX && found.isEmpty(); links++) {
        Path parent = at.getParent();
        if (parent == null) {
          break;
        }
        Path real = parent.toRealPath().resolve(at.getFileName()).normalize();
        found = look.apply(real);
        if (found.isPresent() || !Files.isSymbolicLink(real)) {
          break;
        }
        at = real.resolveSibling(Files.readSymbolicLink(real));
      }
    } catch (IOException e) {
      return Optional.empty(); // there is no such directory, or it does not answer
    }
    return found;
  }

  /** Every CurveFS mount once, wherever else it is bound to. */
  public static List<Entry> all() throws IOException {
    Map<Path, Entry> topmost = new LinkedHashMap<>();
    entries().forEach(entry -> topmost.put(entry.point, entry));
    Map<String, Entry> first = new LinkedHashMap<>();
    topmost.values().stream()
        .filter(entry -> entry.isCurveFs() && entry.isWhole())
        .forEach(entry -> first.putIfAbsent(entry.device, entry));
    return List.copyOf(first.values());
  }

  /**
   * Where questions to a mount's process are asked: it answers at its root only, which a bind mount
   * of another directory does not show.
   *
   * @throws IOException when the root is not to be seen from here: one line that says so
   */
  static Entry whole(Entry entry) throws IOException {
    if (entry.isWhole()) {
      return entry;
    }
    String what =
        entry.point + " is a bind mount of " + entry.root + " in a CurveFS mount: run the command ";
    for (Entry other : all()) {
      if (other.device.equals(entry.device)) {
        throw new IOException(what + "at " + other.point);
      }
    }
    throw new IOException(
        what + "where the whole file system is mounted, possibly outside this container");
  }

  /**
   * Where a file system is still mounted that was just unmounted.
   *
   * @param process that sees it there, perhaps in a container
   */
  public record Other(Path point, ProcessHandle process) {}

  /** Empty: nowhere, as far as other processes may be looked at. */
  public static Optional<Other> elsewhere(Entry gone) {
    return Stream.concat(Stream.of(ProcessHandle.current()), ProcessHandle.allProcesses())
        .flatMap(
            process ->
                entriesOf(process).stream()
                    .filter(entry -> entry.isSame(gone))
                    .map(entry -> new Other(entry.point, process)))
        .findFirst();
  }

  private static List<Entry> entriesOf(ProcessHandle process) {
    try {
      return entries(Path.of("/proc", "" + process.pid(), "mountinfo"));
    } catch (IOException e) {
      return List.of(); // it has ended, or is another user's
    }
  }

  private static List<Entry> entries() throws IOException {
    return entries(MOUNT_INFO);
  }

  static List<Entry> entries(Path mountInfo) throws IOException {
    return Stream.of(Files.readString(mountInfo, ISO_8859_1).split("\n"))
        .filter(line -> !line.isEmpty()) // a process in a chroot may see no mount
        .map(MountTable::parse)
        .toList();
  }

  private static Entry parse(String line) {
    String[] halves = line.split(" - ", 2);
    String[] place = halves[0].split(" ");
    String[] what = halves[1].split(" ");
    return new Entry(
        RawText.path(unescape(place[4])), what[0], unescape(what[1]), place[2], unescape(place[3]));
  }

  /**
   * Blanks, tabs, newlines and backslashes are written as three octal digits.
   *
   * @param text whose characters stand for bytes: names may be of any
   */
  private static String unescape(String text) {
    StringBuilder plain = new StringBuilder();
    for (int i = 0; i < text.length(); i++) {
      char c = text.charAt(i);
      if (c == '\\' && i + 3 < text.length()) {
        plain.append((char) Integer.parseInt(text.substring(i + 1, i + 4), 8));
        i += 3;
      } else {
        plain.append(c);
      }
    }
    return RawText.of(plain.toString().getBytes(ISO_8859_1));
  }
}
