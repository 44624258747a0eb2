package io.curvefs.csi;

import io.grpc.Status;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The ID of a CSI volume, {@code [LABEL:]FSNAME/PATH}. It contains no metaserver address, and its
 * path can neither escape upward nor terminate a mount option.
 *
 * @param label distinguishes volumes that share a directory; empty if none
 * @param names the path components from the file system's root; empty for the root
 */
record CsiVolumeHandle(String label, String fileSystem, List<String> names) {
  /** The label of the volumes that the driver creates and may delete. */
  static final String DYNAMIC = "dynamic";

  /** The CSI specification's size limit for strings. */
  static final int BYTES_MAX = 128;

  private static final Pattern WORD = Pattern.compile("[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?");
  private static final Pattern FORM = Pattern.compile("(?:([^:/]+):)?([^:/]+)/(.*)");
  private static final Pattern NAME = Pattern.compile("(?!\\.\\.?$)[^/,\\p{Cc}]+");
  private static final Pattern PLAIN = Pattern.compile("[A-Za-z0-9][A-Za-z0-9._-]{0,47}");
  private static final int KEPT_CHARACTERS = 15;

  CsiVolumeHandle {
    names = List.copyOf(names);
    if (!WORD.matcher(fileSystem).matches()
        || !(label.isEmpty() || WORD.matcher(label).matches())) {
      throw new IllegalArgumentException(
          "file system names and labels may contain only a-z, 0-9 and '-'");
    }
    if (!names.stream().allMatch(name -> NAME.matcher(name).matches())) {
      throw new IllegalArgumentException(
          "a path cannot contain '.', '..', commas or control characters");
    }
    if (label.equals(DYNAMIC) && names.isEmpty()) {
      throw new IllegalArgumentException("the root directory cannot be a dynamic volume");
    }
  }

  /**
   * Parses a volume ID.
   *
   * @throws CsiException INVALID_ARGUMENT if it is empty; NOT_FOUND if it is malformed
   */
  static CsiVolumeHandle parse(String id) throws CsiException {
    CsiException.require(!id.isEmpty(), "volume_id");
    Matcher parts = FORM.matcher(id);
    String why = "use FSNAME/PATH, or FSNAME/ for a whole file system";
    if (parts.matches()) {
      try {
        return new CsiVolumeHandle(
            Objects.requireNonNullElse(parts.group(1), ""), parts.group(2), split(parts.group(3)));
      } catch (IllegalArgumentException e) {
        why = e.getMessage();
      }
    }
    throw new CsiException(Status.Code.NOT_FOUND, "'" + id + "' is not a valid volume ID: " + why);
  }

  /** Returns null if the ID is empty or malformed. */
  static @Nullable CsiVolumeHandle tryParse(String id) {
    try {
      return parse(id);
    } catch (CsiException e) {
      return null;
    }
  }

  /**
   * Returns the handle of the dynamic volume for a name chosen by the orchestrator.
   *
   * @param directory the volume's parent directory
   */
  static CsiVolumeHandle dynamic(String fileSystem, String directory, String name)
      throws CsiException {
    List<String> names = new ArrayList<>(split(directory));
    names.add(directoryName(name));
    CsiVolumeHandle handle;
    try {
      handle = new CsiVolumeHandle(DYNAMIC, fileSystem, names);
    } catch (IllegalArgumentException e) {
      throw CsiException.invalid("parameters fileSystem and directory: " + e.getMessage());
    }
    if (handle.isTooLong()) {
      throw CsiException.invalid(
          "the id "
              + handle
              + " would be longer than "
              + BYTES_MAX
              + " bytes: choose a shorter directory");
    }
    return handle;
  }

  /** Returns the file name for a name chosen by the orchestrator. */
  static String directoryName(String name) {
    return PLAIN.matcher(name).matches() ? name : shortened(name);
  }

  private static List<String> split(String path) {
    return Stream.of(path.split("/")).filter(name -> !name.isEmpty()).toList();
  }

  /**
   * Derives a file name from any text: a prefix of the text and a hash, in a form that cannot
   * collide with a plain name.
   */
  static String shortened(String text) {
    return hashed(text, text);
  }

  /** Returns the name used for the volume's files on a node. */
  String fileName() {
    return hashed(names.isEmpty() ? fileSystem : names.get(names.size() - 1), toString());
  }

  /** Returns the start of the hint, a plus sign and a hash of the text. */
  static String hashed(String hint, String text) {
    String plain = hint.replaceAll("[^A-Za-z0-9]", "-").replaceFirst("^-+", "");
    String hash =
        UUID.nameUUIDFromBytes(text.getBytes(StandardCharsets.UTF_8)).toString().replace("-", "");
    return plain.substring(0, Math.min(plain.length(), KEPT_CHARACTERS)) + "+" + hash;
  }

  boolean isTooLong() {
    return toString().getBytes(StandardCharsets.UTF_8).length > BYTES_MAX;
  }

  boolean isDynamic() {
    return label.equals(DYNAMIC);
  }

  /** Returns the path from the file system's root, with a leading slash. */
  String path() {
    return "/" + String.join("/", names);
  }

  /** Returns the path without its last component and slash. */
  String parentPath() {
    return path().substring(0, path().lastIndexOf('/'));
  }

  @Override
  public String toString() {
    return (label.isEmpty() ? "" : label + ":") + fileSystem + path();
  }
}
