package io.curvefs.cli.copy;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.curvefs.admin.support.CompressionFormat;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Decompresses with the format's own program, as tar does. The stream ends normally only if all
 * input was read and the program succeeded. Not thread-safe.
 */
final class ExternalDecompressor extends InputStream {
  private final Process process;
  private volatile @Nullable IOException inputFailure;

  private ExternalDecompressor(Process process) {
    this.process = process;
  }

  /** Takes ownership of the input. */
  static InputStream start(InputStream compressed, CompressionFormat format) throws IOException {
    List<String> command =
        format == CompressionFormat.ZSTD
            ? List.of("zstd", "-dc", "--long=31")
            : List.of(format.program(), "-dc");
    ExternalDecompressor output;
    try {
      output = new ExternalDecompressor(new ProcessBuilder(command).start());
    } catch (IOException e) {
      throw new IOException(
          "the file is compressed with %s, and that program cannot be run: install it, or add it to PATH"
              .formatted(format.program()),
          e);
    }
    Thread thread = new Thread(() -> output.feed(compressed), "copy-decompressor");
    thread.setDaemon(true);
    thread.start();
    return output;
  }

  private void feed(InputStream compressed) {
    try (OutputStream input = process.getOutputStream()) {
      try (compressed) {
        compressed.transferTo(input);
      } catch (IOException e) {
        inputFailure = e; // before the program sees the end of its input
      }
    } catch (IOException e) {
      // The program has exited, and its status says why.
    }
  }

  @Override
  public int read(byte[] into, int offset, int length) throws IOException {
    int count = process.getInputStream().read(into, offset, length);
    if (count < 0) {
      requireSuccess();
    }
    return count;
  }

  @Override
  public int read() throws IOException {
    byte[] one = new byte[1];
    return read(one, 0, 1) < 0 ? -1 : one[0] & 0xFF;
  }

  private void requireSuccess() throws IOException {
    String message = new String(process.getErrorStream().readAllBytes(), UTF_8).strip();
    int status = process.onExit().join().exitValue();
    IOException failure = inputFailure;
    if (status != 0) {
      throw new IOException(
          "the compressed data is truncated or corrupt (%s): copy an intact archive with --overwrite"
              .formatted(message.isEmpty() ? "exit status " + status : message.replace('\n', ' ')),
          failure);
    }
    if (failure != null) {
      throw failure;
    }
  }

  @Override
  public void close() {
    process.destroy();
  }
}
