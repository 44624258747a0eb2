package io.curvefs.client.control;

import com.google.protobuf.ByteString;
import io.curvefs.client.control.warmup.HostEntry;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.runtime.io.LocalFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Follows a command's paths, through symbolic links and bind mounts, until they enter one mount.
 * The mount resolves the rest, so a list costs no system call for each file. Paths are encoded by
 * {@link FileNameCodec}. Not thread-safe.
 */
final class HostPathResolver {
  private static final int CACHED_MAX = 10_000;
  private static final int ALIASES_MAX = 64;
  private static final String DOT_DOT = "/../";

  private final MountTable.MountEntry mount;
  private final List<MountTable.MountEntry> table;
  private final String mountPrefix;
  private final String workingDirectory = FileNameCodec.of(Path.of("").toAbsolutePath());
  private final Map<String, HostEntry> entries = new LinkedHashMap<>();

  /** The results for the directories of a list, whose lines share them. */
  private final Map<String, Optional<String>> directories = new HashMap<>();

  /** The directories that paths ending in ".." lead to. */
  private final Map<String, String> parents = new HashMap<>();

  HostPathResolver(MountTable.MountEntry mount, List<MountTable.MountEntry> table) {
    this.mount = mount;
    this.table = table;
    this.mountPrefix = normalized(FileNameCodec.of(mount.point()));
  }

  /** Returns the path from the mount point, starting with '/'; null if it does not lead there. */
  @Nullable String inMount(String given) {
    int nameAt = given.lastIndexOf('/') + 1;
    String name = given.substring(nameAt);
    if (name.isEmpty() || name.equals(".") || name.equals("..")) {
      return follow(given);
    }
    String directory =
        cached(directories, given.substring(0, nameAt), path -> Optional.ofNullable(follow(path)))
            .orElse(null);
    return directory == null
        ? follow(given)
        : (directory.equals("/") ? "" : directory) + "/" + name;
  }

  private @Nullable String follow(String given) {
    return follow(given.startsWith("/") ? given : workingDirectory + "/" + given, 0);
  }

  private @Nullable String follow(String absolute, int links) {
    String path = normalized(withoutDotDot(absolute + "/"));
    if (path.startsWith(mountPrefix)) {
      return withoutLastSlash(path.substring(mountPrefix.length() - 1));
    }
    for (int end = path.indexOf('/', 1); end > 0; end = path.indexOf('/', end + 1)) {
      HostEntry entry = lookUp(path.substring(0, end));
      switch (entry.kind()) {
        case DIRECTORY -> {}
        case OTHER -> {
          return null;
        }
        case MOUNT -> {
          return withoutLastSlash(
              normalized(FileNameCodec.of(entry.target()) + path.substring(end)));
        }
        case LINK -> {
          String target = FileNameCodec.of(entry.target()) + path.substring(end);
          String start =
              target.startsWith("/") ? "" : path.substring(0, path.lastIndexOf('/', end - 1) + 1);
          return links < LocalFiles.LINKS_MAX ? follow(start + target, links + 1) : null;
        }
      }
    }
    return null;
  }

  private String withoutDotDot(String path) {
    int last = path.lastIndexOf(DOT_DOT);
    if (last < 0) {
      return path;
    }
    int end = last + DOT_DOT.length() - 1;
    return cached(
            parents,
            path.substring(0, end),
            head -> FileNameCodec.of(LocalFiles.absolute(FileNameCodec.path(head))))
        + path.substring(end);
  }

  /** Drops "." and repeated slashes. The result starts and ends with a slash. */
  private static String normalized(String path) {
    StringBuilder result = new StringBuilder("/");
    for (String name : path.split("/", -1)) {
      if (!name.isEmpty() && !name.equals(".")) {
        result.append(name).append('/');
      }
    }
    return result.toString();
  }

  private static String withoutLastSlash(String path) {
    return path.substring(0, Math.max(1, path.length() - 1));
  }

  private static <V> V cached(Map<String, V> cache, String path, Function<String, V> load) {
    if (cache.size() >= CACHED_MAX) {
      cache.clear();
    }
    return cache.computeIfAbsent(path, load);
  }

  /** Returns the entry at an absolute path whose directory has no symbolic links. */
  HostEntry lookUp(String path) {
    return cached(entries, path, this::examine);
  }

  private HostEntry examine(String text) {
    Path path = FileNameCodec.path(text);
    Optional<Path> inside =
        MountTable.innermost(table, path)
            .filter(mount::isSame)
            .map(view -> view.inFileSystem(path))
            .filter(found -> found.startsWith(FileNameCodec.path(mount.root())));
    if (inside.isPresent()) {
      String below = FileNameCodec.of(inside.get()).substring(mount.root().length());
      return entry(text, HostEntry.Kind.MOUNT, normalized(below));
    }
    try {
      return entry(text, HostEntry.Kind.LINK, FileNameCodec.of(Files.readSymbolicLink(path)));
    } catch (IOException e) {
      return entry(
          text, Files.isDirectory(path) ? HostEntry.Kind.DIRECTORY : HostEntry.Kind.OTHER, "");
    }
  }

  private static HostEntry entry(String path, HostEntry.Kind kind, String target) {
    return new HostEntry(
        ByteString.copyFrom(FileNameCodec.bytes(path)),
        kind,
        ByteString.copyFrom(FileNameCodec.bytes(target)));
  }

  /** Returns the ways into the mount that paths have taken so far, and its bind mounts. */
  List<HostEntry> knownAliases() {
    table.stream()
        .filter(mount::isSame)
        .limit(ALIASES_MAX)
        .forEach(view -> inMount(FileNameCodec.of(view.point())));
    return entries.values().stream()
        .filter(entry -> entry.kind() != HostEntry.Kind.OTHER)
        .limit(ALIASES_MAX)
        .toList();
  }
}
