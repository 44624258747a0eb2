package io.curvefs.tools.quickstart;

import io.curvefs.client.control.MountTable;
import io.curvefs.id.ServerId;
import io.curvefs.localcluster.LocalClusterArguments;
import io.curvefs.runtime.rpc.HostPort;
import java.io.IOException;
import java.io.Reader;
import java.io.Writer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.Optional;
import java.util.Properties;

/**
 * The settings chosen on the first run of a quickstart. The servers and the file system also store
 * the ports, so they never change for a data directory; only the mount point can.
 *
 * @param s3Port the port of the S3 store
 * @param metaPort the port of the metaserver; Raft uses the next one
 * @param mount the most recent mount point
 */
public record QuickstartSettings(int s3Port, int metaPort, Path mount) {
  private static final String S3_PORT = "s3.port";
  private static final String META_PORT = "metaserver.port";
  private static final String MOUNT = "mount";

  /** Loads the settings that an earlier run saved in a data directory. */
  public static Optional<QuickstartSettings> load(Path data) throws IOException {
    Path file = data.resolve("quickstart.properties");
    if (!Files.exists(file)) {
      return Optional.empty();
    }
    Properties values = new Properties();
    try (Reader reader = Files.newBufferedReader(file)) {
      values.load(reader);
    }
    try {
      return Optional.of(
          new QuickstartSettings(
              Integer.parseInt(values.getProperty(S3_PORT, "")),
              Integer.parseInt(values.getProperty(META_PORT, "")),
              Path.of(values.getProperty(MOUNT, ""))));
    } catch (IllegalArgumentException e) {
      throw new IOException(file + " is damaged: delete " + data + " and start over", e);
    }
  }

  void save(QuickstartPaths paths) throws IOException {
    Properties values = new Properties();
    values.setProperty(S3_PORT, Integer.toString(s3Port));
    values.setProperty(META_PORT, Integer.toString(metaPort));
    values.setProperty(MOUNT, mount.toString());
    Path temporary = paths.settings().resolveSibling("quickstart.properties.new");
    try (Writer writer = Files.newBufferedWriter(temporary)) {
      values.store(writer, "curvefs quickstart");
    }
    Files.move(temporary, paths.settings(), StandardCopyOption.ATOMIC_MOVE);
  }

  QuickstartSettings mountedAt(Path newMount) {
    return new QuickstartSettings(s3Port, metaPort, newMount);
  }

  List<HostPort> metaservers() {
    return List.of(new HostPort("127.0.0.1", metaPort));
  }

  String source() {
    return LocalClusterArguments.address(metaPort) + "/" + FILE_SYSTEM;
  }

  boolean isMounted(Path directory) throws IOException {
    return MountTable.at(directory)
        .filter(entry -> entry.isCurveFs() && entry.source().equals(source()))
        .isPresent();
  }

  String endpoint() {
    return LocalClusterArguments.endpoint(s3Port);
  }

  static final String FILE_SYSTEM = "quickstart";
  static final String BUCKET = "curvefs-data";
  static final ServerId SERVER = new ServerId(1);
}
