package io.curvefs.client.caller;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/**
 * The directory entries on which a job's caller has other mounts. A walk asks before it follows an
 * entry, as the kernel does, so a job that starts on a mount point is not restricted by it.
 * Immutable.
 */
public final class MountPoints {
  public static final MountPoints NONE = new MountPoints(Map.of());

  /** Why a job leaves out an entry. */
  public static final String REASON = "another file system is mounted there";

  /** What a mount leaves of the entry under it, in increasing order. */
  public enum Access {
    /** The mount shows something else. */
    NONE,
    /** The entry is bound onto itself, read-only. */
    READ,
    /** The entry is bound onto itself, so it only cannot be removed or replaced. */
    WRITE,
    /** The entry is no mount point. */
    ALL
  }

  /**
   * A name in a directory. Warmups store it as JSON.
   *
   * @param name has one character per byte
   */
  public record Entry(long directory, String name) {
    public static Entry of(InodeId directory, ByteString name) {
      return new Entry(directory.value(), name.toString(ISO_8859_1));
    }
  }

  private final Map<List<Entry>, Access> paths;
  private final Map<Entry, Access> entries = new HashMap<>();

  /**
   * Creates the set.
   *
   * @param paths for each mount point, the entries that lead to it, ending with its own
   */
  public MountPoints(Map<List<Entry>, Access> paths) {
    this.paths = Map.copyOf(paths);
    paths.forEach(
        (path, access) -> entries.merge(path.get(path.size() - 1), access, MountPoints::least));
  }

  /** Reverses {@link #covered}. */
  public static MountPoints covering(List<Entry> covered) {
    return new MountPoints(
        covered.stream().collect(Collectors.toMap(List::of, entry -> Access.NONE)));
  }

  public static Access least(Access one, Access other) {
    return one.compareTo(other) <= 0 ? one : other;
  }

  public boolean isEmpty() {
    return entries.isEmpty();
  }

  /** Whether a mount on an entry denies this access to it and to everything below it. */
  public boolean denies(InodeId directory, ByteString name, Access needed) {
    return !isEmpty()
        && entries.getOrDefault(Entry.of(directory, name), Access.ALL).compareTo(needed) < 0;
  }

  /** Whether an entry is a mount point, or a directory above one. */
  public boolean isAtOrBelow(InodeId directory, ByteString name) {
    Entry entry = Entry.of(directory, name);
    return paths.keySet().stream().anyMatch(path -> path.contains(entry));
  }

  /** Returns the entries that the caller cannot read. */
  public List<Entry> covered() {
    return entries.keySet().stream().filter(entry -> entries.get(entry) == Access.NONE).toList();
  }

  /** Returns the mount points below a directory that deny an access, as sorted relative paths. */
  public List<ByteString> below(InodeId directory, Access needed) {
    List<ByteString> found = new ArrayList<>();
    paths.forEach(
        (path, access) -> {
          String relative =
              path.stream()
                  .dropWhile(entry -> entry.directory != directory.value())
                  .map(Entry::name)
                  .collect(Collectors.joining("/"));
          if (!relative.isEmpty() && access.compareTo(needed) < 0) {
            found.add(ByteString.copyFrom(relative, ISO_8859_1));
          }
        });
    found.sort(ByteString.unsignedLexicographicalComparator());
    return found;
  }
}
