package io.curvefs.cli.support;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import org.junit.jupiter.api.Test;
import picocli.CommandLine.Command;

class SubcommandRunnerTest {
  @Command(name = "program")
  static final class FullDiskCommand implements Runnable {
    @Override
    public void run() {
      throw new UncheckedIOException(new IOException("the disk is full: free up space"));
    }
  }

  @Test
  void an_unchecked_io_error_is_printed_without_a_stack_trace() {
    PrintStream original = System.err;
    ByteArrayOutputStream printed = new ByteArrayOutputStream();
    System.setErr(new PrintStream(printed, true, StandardCharsets.UTF_8));
    try {
      assertThat(new SubcommandRunner(FullDiskCommand.class).run()).isOne();
    } finally {
      System.setErr(original);
    }

    assertThat(printed.toString(StandardCharsets.UTF_8))
        .contains("curvefs: the disk is full: free up space")
        .doesNotContain(FullDiskCommand.class.getName());
  }
}
