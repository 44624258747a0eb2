package io.curvefs.tools.quickstart;

import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.WRITE;

import io.curvefs.runtime.io.HomeDirectory;
import io.curvefs.runtime.io.LocalFiles;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * The files and directories of one quickstart.
 *
 * @param data the directory for server data, caches and logs
 * @param mount the mount point
 */
public record QuickstartPaths(Path data, Path mount) {
  public QuickstartPaths {
    data = plain("--data", data);
    mount = plain("--mount", mount);
    if (data.startsWith(mount) || mount.startsWith(data)) {
      throw new IllegalArgumentException(
          "--data " + data + " and --mount " + mount + " must not contain each other");
    }
  }

  /**
   * Uses the given paths, falling back to those of the last run and then to defaults in the home
   * directory.
   *
   * @throws IOException if the settings of an earlier run cannot be read
   */
  public static QuickstartPaths of(@Nullable Path data, @Nullable Path mount) throws IOException {
    Path chosen = data == null ? dataDefault() : dataDirectory(data);
    Optional<QuickstartSettings> remembered = QuickstartSettings.load(chosen);
    if (mount != null) {
      return new QuickstartPaths(chosen, mount);
    }
    return new QuickstartPaths(
        chosen,
        remembered
            .map(QuickstartSettings::mount)
            .orElse(HomeDirectory.current().resolve("curvefs")));
  }

  /** Releases up to 0.6 dropped {@code link/..} from the path, and their data stays in use. */
  private static Path dataDirectory(Path given) throws IOException {
    Path earlier = given.toAbsolutePath().normalize();
    return QuickstartSettings.load(earlier).isPresent() ? earlier : LocalFiles.absolute(given);
  }

  private static Path dataDefault() {
    return HomeDirectory.locate(".curvefs-quickstart");
  }

  /**
   * Returns the option that selects this data directory in another command; empty for the default
   * directory.
   */
  String dataOption() {
    return data.equals(dataDefault().toAbsolutePath().normalize()) ? "" : " --data " + data;
  }

  /** Validates a path. Both paths are passed in mount options, which do not support quoting. */
  private static Path plain(String option, Path path) {
    Path absolute = LocalFiles.absolute(path);
    if (absolute.toString().matches(".*[\\s,*?\\[\\\\].*")) {
      throw new IllegalArgumentException(
          option + " " + absolute + ": the path must not contain spaces, commas or wildcards");
    }
    return absolute;
  }

  /** Locks the data directory against other commands until the returned channel is closed. */
  FileChannel lock() throws IOException {
    LocalFiles.createPrivateDirectory(run());
    FileChannel channel = FileChannel.open(run().resolve("lock"), CREATE, WRITE);
    if (channel.tryLock() == null) {
      channel.close();
      throw new IOException(
          "another 'curvefs quickstart' or 'curvefs stop' is running on "
              + data
              + ": try again when it has finished");
    }
    return channel;
  }

  /** Returns the data directory of the S3 store. */
  Path s3() {
    return data.resolve("s3");
  }

  Path metaserver() {
    return data.resolve("metaserver");
  }

  Path cache() {
    return data.resolve("cache");
  }

  Path logs() {
    return data.resolve("logs");
  }

  Path log(String process) {
    return logs().resolve(process + ".log");
  }

  /** Returns the directory for PID files. */
  Path run() {
    return data.resolve("run");
  }

  Path pid(String process) {
    return run().resolve(process + ".pid");
  }

  /** Returns the file that records the mount point if quickstart created it. */
  Path mountPointRecord() {
    return run().resolve("mount.made");
  }

  /** Returns all that a quickstart creates in the data directory, the settings file last. */
  List<Path> owned() {
    return List.of(s3(), metaserver(), cache(), logs(), run(), storeKeys(), settings());
  }

  /** Returns the file with the {@link StoreKeys}. */
  Path storeKeys() {
    return data.resolve("s3-keys");
  }

  Path settings() {
    return data.resolve("quickstart.properties");
  }
}
