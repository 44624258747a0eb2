package io.curvefs.cli.support;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.classic.joran.JoranConfigurator;
import ch.qos.logback.classic.util.LogbackMDCAdapter;
import ch.qos.logback.core.joran.spi.JoranException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Logs with the configuration of a background mount. */
class EscapingLogEncoderTest {
  private static final String NAME = "é\033[2J\r\nERROR x\n\tat y\177\u009b\u2028\u202e";
  private static final String ESCAPED =
      "é\\x1b[2J\\x0d\\nERROR x\\n\\tat y\\x7f\\x9b\\u2028\\u202e";

  @TempDir private Path directory;

  /** Returns the lines without their times. */
  private List<String> logged(Consumer<Logger> program) throws IOException, JoranException {
    Path file = directory.resolve("log");
    LoggerContext context = new LoggerContext();
    context.setMDCAdapter(new LogbackMDCAdapter());
    context.putProperty("curvefs.log.file", file.toString());
    JoranConfigurator configurator = new JoranConfigurator();
    configurator.setContext(context);
    configurator.doConfigure(getClass().getResource("/logback-file.xml"));
    program.accept(context.getLogger("io.curvefs.Example"));
    context.stop();
    return Files.readAllLines(file, UTF_8).stream()
        .map(line -> line.replaceFirst("^\\d{4}-\\d\\d-\\d\\dT\\d\\d:\\d\\d:\\d\\d\\.\\d{3} ", ""))
        .toList();
  }

  @Test
  void only_the_pattern_of_a_message_can_start_a_line() throws Exception {
    assertThat(
            logged(
                log -> {
                  log.info("cannot remove {}", NAME);
                  log.error("{} failed:\n{}", 2, List.of(NAME));
                  log.warn("concatenated \033\nERROR x");
                }))
        .containsExactly(
            "INFO  Example cannot remove " + ESCAPED,
            "ERROR Example 2 failed:",
            "  | [" + ESCAPED + "]",
            "WARN  Example concatenated \\x1b",
            "  | ERROR x");
  }

  @Test
  void a_stack_trace_keeps_its_lines_and_escapes_every_message() throws Exception {
    IOException cause = new IOException(NAME);
    IllegalStateException failure = new IllegalStateException(NAME, cause);
    failure.addSuppressed(new IllegalArgumentException(NAME));
    cause.initCause(new IllegalStateException());

    List<String> lines = logged(log -> log.error("failed", failure));

    assertThat(lines.get(2)).startsWith("\tat " + getClass().getName() + ".a_stack_trace");
    assertThat(lines)
        .filteredOn(line -> !line.matches("\t+(at .*\\)|\\.{3} \\d+ common frames omitted)"))
        .containsExactly(
            "ERROR Example failed",
            "java.lang.IllegalStateException: " + ESCAPED,
            "\tSuppressed: java.lang.IllegalArgumentException: " + ESCAPED,
            "Caused by: java.io.IOException: " + ESCAPED,
            "Caused by: java.lang.IllegalStateException");
  }

  @Test
  void a_cycle_of_causes_ends() {
    IOException first = new IOException("first");
    first.initCause(new IOException("second", first));

    assertThat(EscapingLogEncoder.stackTrace(first)).containsOnlyOnce("second");
  }
}
