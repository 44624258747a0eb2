package io.curvefs.testing;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.nio.file.StandardOpenOption.APPEND;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.TestSource;
import org.junit.platform.engine.support.descriptor.ClassSource;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;

/**
 * Appends a line for each test event to the file that {@code .ci/test-report} follows, because
 * Surefire reports a failure only at the end of its class. JUnit loads this listener as a service.
 */
public final class TestEventLog implements TestExecutionListener {
  private static final int MESSAGE_LENGTH_MAX = 300;

  private final String file = System.getProperty("curvefs.test.events", "");

  @Override
  public void executionStarted(TestIdentifier test) {
    if (isClass(test)) {
      append("CLASS", test, "");
    }
  }

  @Override
  public void executionFinished(TestIdentifier test, TestExecutionResult result) {
    if (result.getStatus() == TestExecutionResult.Status.FAILED) {
      String message = result.getThrowable().map(Throwable::toString).orElse("");
      append("FAILED", test, message.substring(0, Math.min(message.length(), MESSAGE_LENGTH_MAX)));
    }
    if (test.isTest()) {
      append("TEST", test, "");
    } else if (isClass(test)) {
      append("END", test, "");
    }
  }

  private static boolean isClass(TestIdentifier test) {
    return test.getSource().orElse(null) instanceof ClassSource;
  }

  private static String name(TestIdentifier test) {
    TestSource source = test.getSource().orElse(null);
    if (source instanceof MethodSource method) {
      return method.getJavaClass().getSimpleName() + "." + method.getMethodName();
    }
    return source instanceof ClassSource type
        ? type.getJavaClass().getSimpleName()
        : test.getDisplayName();
  }

  /** Writes the line in one call, so that the lines of concurrent JVMs do not mix. */
  private void append(String kind, TestIdentifier test, String message) {
    if (file.isEmpty()) {
      return;
    }
    String jvm = Long.toString(ProcessHandle.current().pid());
    String line = String.join("\t", kind, jvm, oneLine(name(test)), oneLine(message)) + "\n";
    try {
      Files.write(Path.of(file), line.getBytes(UTF_8), APPEND);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static String oneLine(String text) {
    return text.replaceAll("[\\s\\p{Cntrl}]+", " ");
  }
}
