package io.curvefs.cli.support;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** SLF4J selects its provider once, so the test needs a JVM of its own. */
@Tag("extended")
class DeferredLoggingTest {
  static final class Program {
    public static void main(String[] args) {
      DeferredLogging.selectByDefault();
      JdkLogForwarder.selectByDefault();
      Logger log = LoggerFactory.getLogger("io.curvefs.Example");
      System.setProperty("logback.configurationFile", "logback.xml"); // not that of the tests
      log.info("routine work");
      log.warn("{} of {} failed", 1, 2, new IOException("the cause"));
      log.error("no arguments");
      java.util.logging.Logger.getLogger("io.grpc.Library").severe("a\033\nERROR b");
      LoggerFactory.getLogger("com.alipay.sofa.jraft.rpc.Example").error("switched off");
      LoggerFactory.getLogger("io.curvefs.metaserver.auth.AdminRequestLog").info("always");
    }
  }

  @Test
  void logback_starts_late_and_applies_its_levels() throws IOException, InterruptedException {
    Process process =
        new ProcessBuilder(
                Path.of(System.getProperty("java.home"), "bin/java").toString(),
                "-XX:TieredStopAtLevel=1",
                "-cp",
                System.getProperty("java.class.path"),
                Program.class.getName())
            .redirectErrorStream(true)
            .start();
    String output = new String(process.getInputStream().readAllBytes(), UTF_8);

    assertThat(process.waitFor()).as(output).isZero();
    assertThat(output.lines().filter(line -> !line.startsWith("\tat ")))
        .map(line -> line.replaceFirst("^\\d\\S+ ", ""))
        .containsExactly(
            "WARN  Example 1 of 2 failed",
            "java.io.IOException: the cause",
            "ERROR Example no arguments",
            "ERROR Library a\\x1b\\nERROR b",
            "INFO  AdminRequestLog always");
  }
}
