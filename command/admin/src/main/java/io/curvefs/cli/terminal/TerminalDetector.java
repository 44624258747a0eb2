package io.curvefs.cli.terminal;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * Detects whether a command's output goes to a terminal. {@link System#console} is unsuitable: it
 * also requires standard input to be a terminal, and in newer Java versions requires no terminal at
 * all.
 */
public final class TerminalDetector {
  private static final Path DESCRIPTORS = Path.of("/proc/self/fd");

  private TerminalDetector() {}

  public static boolean isStdoutTerminal() {
    return isTerminal("1");
  }

  public static boolean isStderrTerminal() {
    return isTerminal("2");
  }

  private static boolean isTerminal(String descriptor) {
    try {
      String device = Files.readSymbolicLink(DESCRIPTORS.resolve(descriptor)).toString();
      return device.startsWith("/dev/pts/")
          || device.startsWith("/dev/tty")
          || device.equals("/dev/console");
    } catch (IOException e) {
      return false;
    }
  }
}
