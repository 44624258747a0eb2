package io.curvefs.csi;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.process.ProcessExitWaiter;
import io.grpc.Status;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.stream.Stream;

/** Runs external programs on the node, with a timeout. */
final class NodeCommandRunner {
  private static final Duration SHORT_TIMEOUT = Duration.ofSeconds(90);

  private NodeCommandRunner() {}

  /**
   * Like {@link #run(ProcessBuilder, Duration)}, for programs that wait for at most one request.
   */
  @CanIgnoreReturnValue
  static String run(Object... words) throws IOException {
    return run(command(words), SHORT_TIMEOUT);
  }

  /**
   * Runs a program and waits for it to exit.
   *
   * @return its output, joined into one line
   * @throws IOException with its output, if it fails
   */
  @CanIgnoreReturnValue
  static String run(ProcessBuilder command, Duration timeout) throws IOException {
    String program = command.command().get(0);
    Path output = Files.createTempFile("curvefs-csi", ".out"); // a daemon would keep a pipe open
    try {
      Process process = command.redirectErrorStream(true).redirectOutput(output.toFile()).start();
      process.getOutputStream().close();
      if (!ProcessExitWaiter.awaitStatus(process, timeout)) {
        process.destroy();
        throw new CsiException(
            Status.Code.DEADLINE_EXCEEDED,
            program + " did not exit within " + timeout.toSeconds() + " s");
      }
      String printed =
          new String(Files.readAllBytes(output), StandardCharsets.UTF_8)
              .strip()
              .replace("\n", "; ");
      if (process.exitValue() != 0) {
        throw new IOException(
            printed.isEmpty() ? program + " exited with status " + process.exitValue() : printed);
      }
      return printed;
    } finally {
      Files.delete(output);
    }
  }

  static ProcessBuilder command(Object... words) {
    return new ProcessBuilder(Stream.of(words).map(Object::toString).toArray(String[]::new));
  }
}
