package io.curvefs.runtime.metrics;

import java.io.IOException;
import java.net.URISyntaxException;
import java.net.URL;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * The version and commit of the running build. They are in a file next to the jars, so that a new
 * commit changes no jar.
 */
public final class BuildVersion {
  private static final String TEXT = read();

  private BuildVersion() {}

  /** Returns text such as {@code 0.4.0+9b947f7c}, or {@code unknown} outside an assembled build. */
  public static String text() {
    return TEXT;
  }

  private static String read() {
    URL jar = BuildVersion.class.getProtectionDomain().getCodeSource().getLocation();
    try {
      return Files.readString(Path.of(jar.toURI()).resolveSibling("curvefs.version")).strip();
    } catch (IOException | URISyntaxException e) {
      return "unknown";
    }
  }
}
