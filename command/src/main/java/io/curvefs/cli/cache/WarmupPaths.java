package io.curvefs.cli.cache;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.control.WarmupControlClient;
import io.curvefs.client.control.WarmupControlClient.JobSubmission;
import io.curvefs.client.control.warmup.PathLines;
import io.curvefs.client.control.warmup.WarmupJobRequest;
import io.curvefs.client.control.warmup.WarmupPathListReader;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.runtime.io.TextLines;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The paths that a user gives to a warmup command, as arguments and in a list. Paths may contain
 * any bytes.
 */
record WarmupPaths(
    List<String> arguments, @Nullable RereadableList list, char separator, String title)
    implements AutoCloseable {
  private static final Charset BYTES = StandardCharsets.ISO_8859_1;

  @FunctionalInterface
  private interface PathTest {
    boolean test(String path) throws IOException;
  }

  @FunctionalInterface
  private interface PathSource {
    @Nullable ByteString next() throws IOException;
  }

  static WarmupPaths open(List<String> arguments, @Nullable String list, char separator)
      throws IOException {
    String title = arguments.isEmpty() ? String.valueOf(list) : String.join(" ", arguments);
    return new WarmupPaths(
        arguments, list == null ? null : RereadableList.open(list), separator, title);
  }

  boolean isEmptyList() throws IOException {
    return list != null && arguments.isEmpty() && firstOrLast(list, path -> true) == null;
  }

  /** Returns the mount of the first path that is inside a mount. */
  WarmupControlClient mount() throws IOException {
    List<MountTable.MountEntry> table = MountTable.entries();
    String path =
        firstOrLast(given -> MountTable.containing(table, FileNameCodec.path(given)).isPresent());
    return new WarmupControlClient(MountControlClient.containing(FileNameCodec.path(path)));
  }

  /**
   * Fails unless some path can be warmed, for a command that does not wait for the job's result.
   *
   * @param filesOnly whether directories do not count
   */
  void requireAny(boolean filesOnly) throws IOException {
    List<MountTable.MountEntry> table = MountTable.entries();
    Predicate<Path> isUsable =
        path ->
            Files.isReadable(path)
                && (!filesOnly || Files.isRegularFile(path))
                && MountTable.containing(table, path).isPresent();
    String path = firstOrLast(given -> isUsable.test(FileNameCodec.path(given)));
    if (!isUsable.test(FileNameCodec.path(path))) {
      throw new IOException(
          "nothing to warm: no path leads to a readable file in the mount, such as "
              + TerminalEscaper.escape(path)
              + ": give paths that are absolute or relative to the current directory");
    }
  }

  /** Starts a job for the paths, and returns its number. */
  int submit(WarmupControlClient mount, WarmupJobRequest request) throws IOException {
    try (JobSubmission submission = mount.request(request)) {
      firstOrLast(
          path -> {
            submission.addPath(path);
            return false;
          });
      return submission.begin();
    }
  }

  /** Returns the first path that matches, or else the last one. */
  @CanIgnoreReturnValue
  private String firstOrLast(PathTest matches) throws IOException {
    String last = null;
    for (String argument : arguments) {
      last = argument;
      if (matches.test(last)) {
        return last;
      }
    }
    String listed = list == null ? null : firstOrLast(list, matches);
    if (listed != null) {
      return listed;
    }
    if (last == null) {
      throw new IOException("no files given: pass a PATH or --filelist");
    }
    return last;
  }

  /** The same for a list alone. Returns null if it has no path. */
  private @Nullable String firstOrLast(RereadableList from, PathTest matches) throws IOException {
    InputStream in = from.newStream();
    PathSource paths =
        separator == '\n'
            ? new PathLines(from.name(), in)::next
            : new WarmupPathListReader(in)::next;
    String last = null;
    for (ByteString path = next(paths); path != null; path = next(paths)) {
      last = FileNameCodec.of(path);
      if (matches.test(last)) {
        break;
      }
    }
    return last;
  }

  private static @Nullable ByteString next(PathSource paths) throws IOException {
    try {
      return paths.next();
    } catch (TextLines.InvalidTextException e) {
      throw new IOException(e.getMessage() + "; if the list is NUL-separated, pass --null", e);
    }
  }

  /** Converts a path that the mount reports to a path on this host. */
  static byte[] toHostPath(Path mountPoint, byte[] path) {
    String root = new String(FileNameCodec.bytes(mountPoint), BYTES);
    String listed = new String(path, BYTES);
    boolean outside = listed.indexOf(WarmupPathListReader.OUTSIDE) == 0;
    String mount = root.equals("/") ? "" : root;
    return (outside ? listed.substring(1) : mount + listed).getBytes(BYTES);
  }

  @Override
  public void close() throws IOException {
    if (list != null) {
      list.close();
    }
  }
}
