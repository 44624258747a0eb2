package io.curvefs.cli.support;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.FileSystemException;
import org.junit.jupiter.api.Test;

class NioExceptionMessagesTest {
  @Test
  void the_error_of_a_lost_file_names_the_command_that_explains_it() {
    assertThat(NioExceptionMessages.reason(new FileSystemException("f", null, "Host is down")))
        .startsWith("host is down; ")
        .contains("curvefs writeback status");
    assertThat(NioExceptionMessages.reason(new FileSystemException("f", null, "Is a directory")))
        .isEqualTo("is a directory");
  }
}
