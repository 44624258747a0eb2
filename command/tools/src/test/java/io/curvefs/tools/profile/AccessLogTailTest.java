package io.curvefs.tools.profile;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class AccessLogTailTest {
  @TempDir private Path dir;

  @Test
  void a_tail_begins_at_the_end_and_goes_on_in_the_file_that_takes_its_place() throws IOException {
    Path file = dir.resolve("log");
    Files.writeString(file, "old\n");
    List<String> seen = new ArrayList<>();
    try (AccessLogTail tail = new AccessLogTail(file)) {
      tail.read(seen::add);
      Files.writeString(file, "one\ntw", StandardOpenOption.APPEND);
      tail.read(seen::add);
      assertThat(seen).containsExactly("one");
      Files.writeString(file, "o\nthree\n", StandardOpenOption.APPEND);
      Files.move(file, dir.resolve("log.1"));
      tail.read(seen::add);
      assertThat(seen).containsExactly("one", "two", "three");
      Files.writeString(file, "four\n");
      tail.read(seen::add);
      tail.read(seen::add);
    }
    assertThat(seen).containsExactly("one", "two", "three", "four");
  }
}
