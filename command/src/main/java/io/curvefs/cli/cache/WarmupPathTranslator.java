package io.curvefs.cli.cache;

import io.curvefs.client.mount.MountControlClient;
import io.curvefs.client.mount.WarmupControlClient.JobSubmission;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.warmup.WarmupListParser;
import io.curvefs.client.warmup.WarmupPathListReader;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Translates between paths as users give them and paths within the mount. Paths may contain any
 * bytes, so each byte is held as one ISO 8859-1 character.
 */
final class WarmupPathTranslator {

  private static final Charset BYTES = StandardCharsets.ISO_8859_1;

  private final String root;
  private final String workingDirectory;

  WarmupPathTranslator(Path root) {
    this.root = bytesOf(root);
    this.workingDirectory = bytesOf(Path.of("").toAbsolutePath());
  }

  private static String bytesOf(Path path) {
    return new String(FileNameCodec.bytes(path), BYTES);
  }

  /** Returns the mount of the first path that is inside a mount. */
  static MountControlClient mountOf(List<String> arguments, @Nullable InputStream list, char end)
      throws IOException {
    IOException failure = new IOException("no files given: pass a PATH or --filelist");
    for (String argument : arguments) {
      try {
        return containing(argument);
      } catch (IOException e) {
        failure = e;
      }
    }
    if (list != null) {
      WarmupListParser parser = new WarmupListParser(end, WarmupPathTranslator::exists);
      for (String line = next(list, parser); line != null; line = next(list, parser)) {
        try {
          return containing(FileNameCodec.of(line.getBytes(BYTES)));
        } catch (IOException e) {
          failure = e;
        }
      }
    }
    throw failure;
  }

  private static MountControlClient containing(String text) throws IOException {
    try {
      return MountControlClient.containing(FileNameCodec.path(text));
    } catch (InvalidPathException e) {
      throw new IOException(text + " is not a valid path", e);
    }
  }

  /** Resolves symbolic links in all but the last component, which the mount resolves. */
  private static Path real(Path path) throws IOException {
    Path parent = path.getParent();
    return parent == null ? path : parent.toRealPath().resolve(path.getFileName());
  }

  /** Adds command-line arguments to the request, as the raw bytes that were typed. */
  void addArguments(List<String> arguments, JobSubmission request) throws IOException {
    for (String argument : arguments) {
      request.add(toMountPath(new String(FileNameCodec.bytes(argument), BYTES)).getBytes(BYTES));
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
      request.add(toMountPath(line).getBytes(BYTES));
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

  private String toMountPath(String given) {
    String absolute = normalized(given.startsWith("/") ? given : workingDirectory + "/" + given);
    String inside = inside(absolute);
    if (inside == null) {
      inside = insideByLinks(absolute);
    }
    return inside == null ? WarmupPathListReader.OUTSIDE + given : inside;
  }

  private @Nullable String inside(String absolute) {
    if (absolute.equals(root)) {
      return "/";
    }
    String prefix = root.equals("/") ? "/" : root + "/";
    return absolute.startsWith(prefix) ? "/" + absolute.substring(prefix.length()) : null;
  }

  private @Nullable String insideByLinks(String absolute) {
    try {
      Path path = FileNameCodec.path(FileNameCodec.of(absolute.getBytes(BYTES)));
      String inside = inside(bytesOf(real(path)));
      return inside != null ? inside : inside(bytesOf(path.toRealPath()));
    } catch (IOException | InvalidPathException e) {
      return null;
    }
  }

  private static String normalized(String absolute) {
    List<String> names = new ArrayList<>();
    for (String name : absolute.split("/", -1)) {
      if (name.equals("..")) {
        if (!names.isEmpty()) {
          names.remove(names.size() - 1);
        }
      } else if (!name.isEmpty() && !name.equals(".")) {
        names.add(name);
      }
    }
    return "/" + String.join("/", names);
  }

  /** Converts a path that the mount reports to a path on this host. */
  byte[] toHostPath(byte[] path) {
    String listed = new String(path, BYTES);
    boolean outside = listed.indexOf(WarmupPathListReader.OUTSIDE) == 0;
    String mount = root.equals("/") ? "" : root;
    return (outside ? listed.substring(1) : mount + listed).getBytes(BYTES);
  }
}
