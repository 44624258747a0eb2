package io.curvefs.client.quickstart;

import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.WRITE;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Where everything of one quickstart lies.
 *
 * @param data directory of servers, caches and logs
 * @param mount directory where the file system appears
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
   * Where a person wants it, else where it was the last time, else in the home directory.
   *
   * @throws IOException when what an earlier run left cannot be read
   */
  public static QuickstartPaths of(@Nullable Path data, @Nullable Path mount) throws IOException {
    Path chosen = data == null ? dataDefault() : data.toAbsolutePath().normalize();
    Optional<Settings> remembered = Settings.remembered(chosen);
    if (mount != null) {
      return new QuickstartPaths(chosen, mount);
    }
    return new QuickstartPaths(
        chosen, remembered.map(Settings::mount).orElse(homeDirectory().resolve("curvefs")));
  }

  private static Path dataDefault() {
    return homeDirectory().resolve(".curvefs-quickstart");
  }

  private static Path homeDirectory() {
    return Path.of(System.getProperty("user.home"));
  }

  /** How to say to another command that this data directory is meant; empty for the usual one. */
  String dataOption() {
    return data.equals(dataDefault().toAbsolutePath().normalize()) ? "" : " --data " + data;
  }

  /** Both travel in mount options, which know no quotes. */
  private static Path plain(String option, Path path) {
    Path absolute = path.toAbsolutePath().normalize();
    if (absolute.toString().matches(".*[\\s,*?\\[\\\\].*")) {
      throw new IllegalArgumentException(
          option + " " + absolute + ": the path must not contain spaces, commas or wildcards");
    }
    return absolute;
  }

  /** One command at a time works on a data directory: until it closes what is returned. */
  FileChannel takeTurn() throws IOException {
    FileChannel channel =
        FileChannel.open(Files.createDirectories(run()).resolve("lock"), CREATE, WRITE);
    if (channel.tryLock() == null) {
      channel.close();
      throw new IOException(
          "another 'curvefs quickstart' or 'curvefs stop' is running on "
              + data
              + ": try again when it has finished");
    }
    return channel;
  }

  /** Objects of the S3 store. */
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

  /** Process ids. */
  Path run() {
    return data.resolve("run");
  }

  Path pid(String process) {
    return run().resolve(process + ".pid");
  }

  /** Names the mount point if a quickstart has made it. */
  Path madeMountPoint() {
    return run().resolve("mount.made");
  }

  Path settings() {
    return data.resolve("quickstart.properties");
  }
}
