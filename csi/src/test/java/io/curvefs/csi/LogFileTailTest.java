package io.curvefs.csi;

import static java.nio.file.StandardOpenOption.APPEND;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LogFileTailTest {
  @Test
  void each_new_line_is_read_once_through_rotation_and_deletion(@TempDir Path directory)
      throws IOException {
    Path file = Files.writeString(directory.resolve("log"), "earlier\n");
    List<String> lines = new ArrayList<>();
    try (LogFileTail tail = new LogFileTail(file, lines::add)) {
      Files.writeString(file, "one\ntw", APPEND);
      tail.poll();
      assertThat(lines).containsExactly("one");

      Files.writeString(file, "o\n", APPEND);
      Files.move(file, directory.resolve("log.1"));
      Files.writeString(file, "three\n");
      tail.poll();
      Files.writeString(file, "four\n", APPEND);
      Files.delete(file);
    }
    assertThat(lines).containsExactly("one", "two", "three", "four");
  }
}
