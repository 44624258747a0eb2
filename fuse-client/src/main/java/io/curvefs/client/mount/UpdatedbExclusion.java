package io.curvefs.client.mount;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import io.curvefs.client.control.MountTable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.UUID;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Adds CurveFS to the file system types that updatedb(8) skips. Otherwise every host walks the
 * whole file system each night. Mounts that start together write the same text, so they need no
 * lock.
 */
final class UpdatedbExclusion {
  private static final Logger log = LoggerFactory.getLogger(UpdatedbExclusion.class);
  private static final int FILE_BYTES_MAX = 1 << 20;
  private static final Pattern DEFINITION =
      Pattern.compile("(?md)^[ \t]*PRUNEFS[ \t]*=[ \t]*\"([^\"\n]*)\"");
  private static final Pattern MENTION = Pattern.compile("(?md)^[^#\n]*PRUNEFS");

  private UpdatedbExclusion() {}

  static Path file() {
    return Path.of(System.getenv().getOrDefault("CURVEFS_UPDATEDB_CONF", "/etc/updatedb.conf"));
  }

  /**
   * Edits an updatedb.conf(5), if it exists and this process is root or may write it. Only logs a
   * failure, such as a read-only /etc.
   */
  static void addTo(Path configuration) {
    if (!Files.isRegularFile(configuration)) {
      return;
    }
    try {
      if (!Files.isWritable(configuration)
          && (int) Files.getAttribute(Path.of("/proc/self"), "unix:uid") != 0) {
        return;
      }
      Path file = configuration.toRealPath();
      if (Files.size(file) > FILE_BYTES_MAX) {
        throw new IOException("the file is too large");
      }
      String before = Files.readString(file, ISO_8859_1);
      String after = withExclusion(before);
      if (!after.equals(before)) {
        replace(file, after);
        log.info("added {} to PRUNEFS in {}", MountTable.TYPE, configuration);
      }
    } catch (IOException | RuntimeException e) {
      log.warn(
          "cannot edit {} ({}): add {} to its PRUNEFS, or updatedb walks the whole mount",
          configuration,
          e.toString(),
          MountTable.TYPE);
    }
  }

  private static String withExclusion(String text) throws IOException {
    Matcher definition = DEFINITION.matcher(text);
    if (definition.find()) {
      String types = definition.group(1);
      if (Stream.of(types.split("\\s", -1)).anyMatch(MountTable.TYPE::equalsIgnoreCase)) {
        return text;
      }
      return new StringBuilder(text)
          .insert(definition.end(1), (types.isEmpty() ? "" : " ") + MountTable.TYPE)
          .toString();
    }
    if (MENTION.matcher(text).find()) { // updatedb rejects a second definition
      throw new IOException("PRUNEFS has an unknown syntax");
    }
    String separator = text.isEmpty() || text.endsWith("\n") ? "" : "\n";
    return text + separator + "PRUNEFS=\"" + MountTable.TYPE + "\"\n";
  }

  /** Replaces a file atomically, and keeps its owner, mode and extended attributes. */
  private static void replace(Path file, String text) throws IOException {
    Path temporary = file.resolveSibling(".curvefs-" + UUID.randomUUID());
    try {
      Files.copy(file, temporary, StandardCopyOption.COPY_ATTRIBUTES);
      Files.writeString(
          temporary,
          text,
          ISO_8859_1,
          StandardOpenOption.TRUNCATE_EXISTING,
          StandardOpenOption.SYNC);
      Files.move(temporary, file, StandardCopyOption.ATOMIC_MOVE);
    } finally {
      Files.deleteIfExists(temporary);
    }
  }
}
