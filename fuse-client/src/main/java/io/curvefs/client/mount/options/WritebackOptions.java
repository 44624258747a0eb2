package io.curvefs.client.mount.options;

import io.curvefs.proto.WritebackMode;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;

/**
 * The options for write-back, which keeps written data on this host until it is uploaded.
 *
 * @param mode the files whose close and fsync return once the data is in the journal; data left by
 *     an earlier mount is uploaded in every mode
 * @param directories the parent directories of the journals; not empty
 * @param bytesMax the size limit of all journals together; see {@link #followsDisk}
 * @param deadline how long uploads may make no progress before writers are throttled
 * @param register the directory in which this host registers its journals; see {@code
 *     JournalRegistry}
 */
public record WritebackOptions(
    WritebackMode mode, List<Path> directories, long bytesMax, Duration deadline, Path register) {
  public WritebackOptions {
    if (bytesMax != MountOptions.AUTO
        && bytesMax < MountOptionCatalog.WRITEBACK_SIZE.minimumValue()) {
      throw new IllegalArgumentException(
          "option writeback_size must be at least "
              + MountOptionCatalog.WRITEBACK_SIZE.minimumText());
    }
  }

  /**
   * Extracts the write-back options from the given mount options.
   *
   * @param cacheDirectories the directories that contain the journals by default
   * @param state the state directory of the host or mounting user, which no option changes
   * @throws IllegalArgumentException if an option is invalid; the message names it
   */
  static WritebackOptions from(Map<String, String> given, List<Path> cacheDirectories, Path state) {
    return new WritebackOptions(
        modeIn(given),
        MountOptionCatalog.WRITEBACK_DIR.isSetIn(given)
            ? List.of(MountOptionCatalog.WRITEBACK_DIR.valueIn(given))
            : defaultDirectories(cacheDirectories),
        MountOptionCatalog.WRITEBACK_SIZE.isSetIn(given)
            ? MountOptionCatalog.WRITEBACK_SIZE.valueIn(given)
            : MountOptions.AUTO,
        MountOptionCatalog.WRITEBACK_DEADLINE.valueIn(given),
        state.resolve("journals"));
  }

  /** The later ones are named after the first, because mounts may share all but the first. */
  private static List<Path> defaultDirectories(List<Path> caches) {
    String later = "writeback-" + HexFormat.of().toHexDigits(caches.get(0).toString().hashCode());
    return IntStream.range(0, caches.size())
        .mapToObj(i -> caches.get(i).resolve(i == 0 ? "writeback" : later))
        .toList();
  }

  /** Whether no size is given, so that the limit follows the free space of the disk. */
  public boolean followsDisk() {
    return bytesMax == MountOptions.AUTO;
  }

  static WritebackMode modeIn(Map<String, String> given) {
    boolean isAllowed = MountOptions.isOn(MountOptionCatalog.ALLOW_WRITEBACK, given);
    if (MountOptions.isOn(MountOptionCatalog.WRITEBACK, given)) {
      return WritebackMode.WRITEBACK_ALL;
    }
    return isAllowed ? WritebackMode.WRITEBACK_OPT_IN : WritebackMode.WRITEBACK_NONE;
  }

  /** Whether the mount has a journal for new data. */
  public boolean enabled() {
    return mode != WritebackMode.WRITEBACK_NONE;
  }

  /** The name of the option that selects an {@linkplain #enabled enabled} mode. */
  public static String optionOf(WritebackMode mode) {
    return (mode == WritebackMode.WRITEBACK_OPT_IN
            ? MountOptionCatalog.ALLOW_WRITEBACK
            : MountOptionCatalog.WRITEBACK)
        .name();
  }

  /** Returns the first directory, which is fixed for the life of a mount. */
  public Path directory() {
    return directories.get(0);
  }

  public List<Path> journalDirectories(String fileSystemUuid) {
    return directories.stream().map(parent -> parent.resolve(fileSystemUuid)).toList();
  }
}
