package io.curvefs.runtime.io;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;

/** The name of this host, as {@code hostname} prints it. It need not resolve. */
public final class LocalHostName {
  private LocalHostName() {}

  /** Returns the kernel's host name, or {@code unknown} without {@code /proc}. */
  public static String get() {
    try {
      byte[] name = Files.readAllBytes(Path.of("/proc/sys/kernel/hostname"));
      return new String(name, StandardCharsets.UTF_8).strip();
    } catch (IOException e) {
      return "unknown";
    }
  }
}
