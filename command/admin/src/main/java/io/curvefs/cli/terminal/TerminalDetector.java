package io.curvefs.cli.terminal;

import io.curvefs.runtime.libc.LibC;
import io.curvefs.runtime.libc.NativeMemory;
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
  private static final long TIOCGWINSZ = 0x5413;

  private TerminalDetector() {}

  public static boolean isStdoutTerminal() {
    return isTerminal("1");
  }

  public static boolean isStderrTerminal() {
    return isTerminal("2");
  }

  /** Returns the width of the terminal of standard output, or no limit if that is unknown. */
  public static int stdoutColumns() {
    if (!isStdoutTerminal()) {
      return Integer.MAX_VALUE;
    }
    long size = NativeMemory.allocate(4L * Short.BYTES); // struct winsize: rows, columns, pixels
    try {
      int columns =
          LibC.INSTANCE.ioctl(1, TIOCGWINSZ, size) == 0
              ? Short.toUnsignedInt(NativeMemory.getShort(size + Short.BYTES))
              : 0;
      return columns == 0 ? Integer.MAX_VALUE : columns;
    } finally {
      NativeMemory.free(size);
    }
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
