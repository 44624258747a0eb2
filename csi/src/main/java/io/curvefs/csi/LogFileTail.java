package io.curvefs.csi;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.BufferedInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.channels.Channels;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** Reads the lines that are appended to a file, which may be missing or rotated. Thread-safe. */
final class LogFileTail implements AutoCloseable {
  /** Longer lines are split. */
  private static final int LINE_BYTES_MAX = 16 << 10;

  private final Path file;
  private final Consumer<String> lines;

  @GuardedBy("this")
  private final ByteArrayOutputStream line = new ByteArrayOutputStream();

  @GuardedBy("this")
  private InputStream input = InputStream.nullInputStream();

  @GuardedBy("this")
  private @Nullable Object inputKey;

  @GuardedBy("this")
  private long startOffset;

  @GuardedBy("this")
  private boolean isClosed;

  LogFileTail(Path file, Consumer<String> lines) {
    this.file = file;
    this.lines = lines;
    this.startOffset = file.toFile().length();
  }

  /** Passes on the lines that were completed since the last call. */
  synchronized void poll() throws IOException {
    if (isClosed) {
      return;
    }
    try {
      Object key = Files.readAttributes(file, BasicFileAttributes.class).fileKey();
      if (!key.equals(inputKey)) {
        readToEnd();
        InputStream previous = input;
        input =
            new BufferedInputStream(
                Channels.newInputStream(Files.newByteChannel(file).position(startOffset)));
        inputKey = key;
        startOffset = 0;
        previous.close();
      }
    } catch (NoSuchFileException e) {
      startOffset = 0;
    }
    readToEnd();
  }

  @GuardedBy("this")
  private void readToEnd() throws IOException {
    for (int next = input.read(); next >= 0; next = input.read()) {
      if (next != '\n') {
        line.write(next);
      }
      if (next == '\n' || line.size() == LINE_BYTES_MAX) {
        lines.accept(line.toString(StandardCharsets.UTF_8));
        line.reset();
      }
    }
  }

  /** Passes on the remaining lines first. */
  @Override
  public synchronized void close() throws IOException {
    try {
      poll();
    } finally {
      isClosed = true;
      input.close();
    }
  }
}
