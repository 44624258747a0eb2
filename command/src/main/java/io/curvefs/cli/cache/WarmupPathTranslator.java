package io.curvefs.cli.cache;

import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.control.WarmupControlClient.JobSubmission;
import io.curvefs.client.control.warmup.WarmupPathListReader;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.client.warmup.WarmupListParser;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Translates between paths as users give them and paths within the mount. Paths may contain any
 * bytes, so each byte is held as one ISO 8859-1 character.
 */
final class WarmupPathTranslator {

  private static final Charset BYTES = StandardCharsets.ISO_8859_1;

  private final String root;

  WarmupPathTranslator(Path root) {
    this.root = bytesOf(root);
  }

  private static String bytesOf(Path path) {
    return new String(FileNameCodec.bytes(path), BYTES);
  }

  /** Returns the mount of the first path that is inside a mount. */
  static MountControlClient mountOf(List<String> arguments, @Nullable InputStream list, char end)
      throws IOException {
    List<MountTable.MountEntry> table = MountTable.entries();
    String path =
        firstOrLast(arguments, list, end, given -> MountTable.containing(table, given).isPresent());
    return MountControlClient.containing(FileNameCodec.path(path));
  }

  /**
   * Fails unless some path can be warmed, for a command that does not wait for the job's result.
   *
   * @param filesOnly whether directories do not count
   */
  static void requireAny(
      List<String> arguments, @Nullable InputStream list, char end, boolean filesOnly)
      throws IOException {
    List<MountTable.MountEntry> table = MountTable.entries();
    Predicate<Path> isUsable =
        path ->
            Files.isReadable(path)
                && (!filesOnly || Files.isRegularFile(path))
                && MountTable.containing(table, path).isPresent();
    String path = firstOrLast(arguments, list, end, isUsable);
    if (!isUsable.test(FileNameCodec.path(path))) {
      throw new IOException(
          "nothing to warm: no path leads to a readable file in the mount, such as "
              + TerminalEscaper.escape(path)
              + ": give paths that are absolute or relative to the current directory");
    }
  }

  /** Returns the first path that matches, or else the last one. */
  private static String firstOrLast(
      List<String> arguments, @Nullable InputStream list, char end, Predicate<Path> matches)
      throws IOException {
    String last = null;
    for (String argument : arguments) {
      last = argument;
      if (matches.test(FileNameCodec.path(last))) {
        return last;
      }
    }
    if (list != null) {
      WarmupListParser parser = new WarmupListParser(end, WarmupPathTranslator::exists);
      for (String line = next(list, parser); line != null; line = next(list, parser)) {
        last = FileNameCodec.of(line.getBytes(BYTES));
        if (matches.test(FileNameCodec.path(last))) {
          return last;
        }
      }
    }
    if (last == null) {
      throw new IOException("no files given: pass a PATH or --filelist");
    }
    return last;
  }

  /** Adds command-line arguments to the request, as the raw bytes that were typed. */
  void addArguments(List<String> arguments, JobSubmission request) throws IOException {
    for (String argument : arguments) {
      request.addPath(argument);
    }
  }

  /**
   * Adds the lines of a list to the request.
   *
   * @param end the line terminator: newline or NUL
   */
  void addList(InputStream list, char end, JobSubmission request) throws IOException {
    WarmupListParser parser = new WarmupListParser(end, WarmupPathTranslator::exists);
    for (String line = next(list, parser); line != null; line = next(list, parser)) {
      request.addPath(FileNameCodec.of(line.getBytes(BYTES)));
    }
  }

  /** Returns the next path of a list, or null at the end. */
  private static @Nullable String next(InputStream list, WarmupListParser parser)
      throws IOException {
    String path = parser.poll();
    for (int read = 0; path == null && read >= 0; path = parser.poll()) {
      read = list.read();
      parser.accept(read);
    }
    return path;
  }

  private static boolean exists(String path) {
    try {
      return Files.exists(
          FileNameCodec.path(FileNameCodec.of(path.getBytes(BYTES))), LinkOption.NOFOLLOW_LINKS);
    } catch (InvalidPathException e) {
      return false;
    }
  }

  /** Converts a path that the mount reports to a path on this host. */
  byte[] toHostPath(byte[] path) {
    String listed = new String(path, BYTES);
    boolean outside = listed.indexOf(WarmupPathListReader.OUTSIDE) == 0;
    String mount = root.equals("/") ? "" : root;
    return (outside ? listed.substring(1) : mount + listed).getBytes(BYTES);
  }
}
