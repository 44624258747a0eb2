package io.curvefs.tools.profile;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.Objects;
import java.util.function.Consumer;

/** Follows an access log from its current end, also across log rotation. Not thread-safe. */
public final class AccessLogTail implements AutoCloseable {
  private static final int READ_BYTES = 64 << 10;

  /** The maximum line length. A longer line is not a valid record, and is delivered in parts. */
  private static final int LINE_BYTES_MAX = 64 << 10;

  private final Path file;
  private final ByteBuffer buffer = ByteBuffer.allocate(READ_BYTES);
  private final ByteArrayOutputStream line = new ByteArrayOutputStream();
  private FileChannel channel;
  private Object key;

  /** Opens the log and positions at its end. */
  public AccessLogTail(Path file) throws IOException {
    this.file = file;
    this.channel = FileChannel.open(file, StandardOpenOption.READ);
    this.key = key();
    channel.position(channel.size());
  }

  private Object key() throws IOException {
    return Objects.requireNonNull(
        Files.readAttributes(file, BasicFileAttributes.class).fileKey(), "Unix has file keys");
  }

  /** Delivers every line completed since the last call, without its terminator. */
  public void read(Consumer<String> lines) throws IOException {
    readOpen(lines);
    try {
      Object now = key();
      if (!now.equals(key)) {
        readOpen(lines); // lines written between the last read and the rotation
        channel.close();
        channel = FileChannel.open(file, StandardOpenOption.READ);
        key = now;
        readOpen(lines);
      }
    } catch (NoSuchFileException e) {
      return; // the log is being rotated
    }
  }

  private void readOpen(Consumer<String> lines) throws IOException {
    while (channel.read(buffer.clear()) > 0) {
      buffer.flip();
      while (buffer.hasRemaining()) {
        byte next = buffer.get();
        if (next != '\n') {
          line.write(next);
        }
        if (next == '\n' || line.size() == LINE_BYTES_MAX) {
          lines.accept(line.toString(StandardCharsets.UTF_8));
          line.reset();
        }
      }
    }
  }

  @Override
  public void close() throws IOException {
    channel.close();
  }
}
