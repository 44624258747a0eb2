package io.curvefs.client.csi;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.grpc.Status;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** Runs programs of the node, within a bound. */
final class NodePrograms {
  private static final Duration SHORT = Duration.ofSeconds(90);

  private NodePrograms() {}

  /** As {@link #run(ProcessBuilder, Duration)}, for what waits for one request at most. */
  @CanIgnoreReturnValue
  static String run(Object... words) throws IOException {
    return run(command(words), SHORT);
  }

  /**
   * @return what it printed, as one line
   * @throws IOException with what it printed, when it fails
   */
  @CanIgnoreReturnValue
  static String run(ProcessBuilder command, Duration bound) throws IOException {
    String program = command.command().get(0);
    Path output = Files.createTempFile("curvefs-csi", ".out"); // a pipe would stay open in a daemon
    try {
      Process process = command.redirectErrorStream(true).redirectOutput(output.toFile()).start();
      process.getOutputStream().close();
      if (!process.waitFor(bound.toMillis(), TimeUnit.MILLISECONDS)) {
        process.destroy();
        throw new CsiRefusal(
            Status.Code.DEADLINE_EXCEEDED,
            program + " did not exit within " + bound.toSeconds() + " s");
      }
      String said =
          new String(Files.readAllBytes(output), StandardCharsets.UTF_8)
              .strip()
              .replace("\n", "; ");
      if (process.exitValue() != 0) {
        throw new IOException(
            said.isEmpty() ? program + " exited with status " + process.exitValue() : said);
      }
      return said;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IOException("interrupted", e);
    } finally {
      Files.delete(output);
    }
  }

  static ProcessBuilder command(Object... words) {
    return new ProcessBuilder(Stream.of(words).map(Object::toString).toList());
  }
}
