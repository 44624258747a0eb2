package io.curvefs.cli.tree;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;

/** The properties of this process that affect the files it creates. */
public final class ProcessStatus {
  private static final int CAP_CHOWN_BIT = 1;

  private ProcessStatus() {}

  public static int umask() throws IOException {
    return (int) read("Umask", 8, 022);
  }

  public static int uid() throws IOException {
    return (int) read("Uid", 10, -1);
  }

  public static boolean mayChangeOwners() throws IOException {
    return (read("CapEff", 16, 0) & CAP_CHOWN_BIT) != 0;
  }

  /** Returns the first number of a field in proc_pid_status(5). */
  private static long read(String field, int radix, long otherwise) throws IOException {
    return Files.readAllLines(Path.of("/proc/self/status"), StandardCharsets.ISO_8859_1).stream()
        .filter(line -> line.startsWith(field + ":"))
        .map(
            line ->
                Long.parseUnsignedLong(
                    line.substring(field.length() + 1).strip().split("\t", 2)[0], radix))
        .findFirst()
        .orElse(otherwise);
  }
}
