package io.curvefs.cli.cache;

import io.curvefs.client.text.FileNameCodec;
import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;

/**
 * A user-supplied list that can be read more than once. Input other than a regular file, such as a
 * pipe, is first spooled to an unlinked temporary file, which is freed on close.
 */
final class RereadableList implements AutoCloseable {
  private static final String STANDARD_INPUT = "-";

  /** Enough to detect the list's encoding and line endings. */
  private static final int SAMPLE_BYTES = 64 << 10;

  private final FileChannel channel;

  private RereadableList(FileChannel channel) {
    this.channel = channel;
  }

  /** Opens a file, or standard input for {@code -}. */
  static RereadableList open(String list) throws IOException {
    if (list.equals(STANDARD_INPUT)) {
      return spooled(System.in::transferTo);
    }
    Path file = FileNameCodec.path(list);
    if (Files.isRegularFile(file)) {
      return new RereadableList(FileChannel.open(file));
    }
    try (InputStream once = Files.newInputStream(file)) {
      return spooled(once::transferTo);
    }
  }

  /** Opens a list whose paths end with a newline or a NUL. */
  static RereadableList open(String list, char separator) throws IOException {
    return separator == '\n' ? ofLines(list) : open(list);
  }

  /**
   * Like {@link #open}, for a list of lines that may have been saved by an editor on another
   * operating system.
   */
  static RereadableList ofLines(String list) throws IOException {
    RereadableList given = open(list);
    PathListFormat typed = PathListFormat.of(given.newStream().readNBytes(SAMPLE_BYTES));
    if (typed.isPlain()) {
      return given;
    }
    try (given) {
      return spooled(out -> typed.copy(given.newStream(), out));
    }
  }

  @FunctionalInterface
  private interface ContentWriter {
    void writeTo(OutputStream out) throws IOException;
  }

  private static RereadableList spooled(ContentWriter content) throws IOException {
    Path temporary = Files.createTempFile("curvefs-list", "");
    FileChannel channel =
        FileChannel.open(temporary, StandardOpenOption.READ, StandardOpenOption.WRITE);
    try {
      Files.delete(temporary); // the open file stays usable, and is freed however the process exits
      content.writeTo(Channels.newOutputStream(channel));
      return new RereadableList(channel);
    } catch (IOException | RuntimeException | Error e) {
      channel.close();
      throw e;
    }
  }

  boolean isEmpty() throws IOException {
    return channel.size() == 0;
  }

  /** Returns a stream over the whole list. Use only one stream at a time, and do not close it. */
  InputStream newStream() throws IOException {
    return new BufferedInputStream(Channels.newInputStream(channel.position(0)));
  }

  @Override
  public void close() throws IOException {
    channel.close();
  }
}
