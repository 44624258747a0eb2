package io.curvefs.runtime.metrics;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.URISyntaxException;
import java.net.URL;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The version and commit of the running build. They are in a file next to the jars, so that a new
 * commit changes no jar.
 */
public final class BuildVersion {
  private static final String UNKNOWN = "unknown";
  private static final String TEXT = read();

  private BuildVersion() {}

  /**
   * Returns text such as {@code 0.10.0+9b947f7c}, or {@code unknown} outside an assembled build.
   */
  public static String text() {
    return TEXT;
  }

  /** Like {@link #text}, for another CurveFS process on this host, which may be of any release. */
  public static String ofProcess(long pid) {
    Path process = Path.of("/proc", Long.toString(pid));
    try {
      String line = new String(Files.readAllBytes(process.resolve("cmdline")), UTF_8);
      Matcher jars = Pattern.compile("\0-cp\0/([^\0]*)[*]\0").matcher(line);
      return jars.find() ? read(process.resolve("root").resolve(jars.group(1))) : UNKNOWN;
    } catch (IOException | InvalidPathException e) {
      return UNKNOWN;
    }
  }

  private static String read(Path jars) throws IOException {
    return Files.readString(jars.resolve("curvefs.version")).strip();
  }

  private static String read() {
    URL jar = BuildVersion.class.getProtectionDomain().getCodeSource().getLocation();
    try {
      return read(Path.of(jar.toURI()).resolveSibling(""));
    } catch (IOException | URISyntaxException e) {
      return UNKNOWN;
    }
  }
}
