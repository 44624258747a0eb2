package io.curvefs.cli.cache;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** A list is the same each time it is read, wherever it comes from. */
@Timeout(120)
class RereadableListTest {
  private static final String PATHS = "/a\n/b\n".repeat(100_000);

  @TempDir private Path directory;

  private static String read(RereadableList list) throws IOException {
    return new String(list.newStream().readAllBytes(), StandardCharsets.UTF_8);
  }

  @Test
  void a_pipe_that_is_written_once_is_read_twice() throws Exception {
    Path pipe = directory.resolve("pipe");
    assertThat(new ProcessBuilder("mkfifo", pipe.toString()).start().waitFor()).isZero();
    CompletableFuture<Void> writer =
        CompletableFuture.runAsync(
            () -> {
              try {
                Files.writeString(pipe, PATHS);
              } catch (IOException e) {
                throw new AssertionError(e);
              }
            });
    try (RereadableList list = RereadableList.open(pipe.toString())) {
      writer.join();
      assertThat(read(list)).isEqualTo(PATHS);
      assertThat(read(list)).isEqualTo(PATHS);
    }
  }

  @Test
  void a_file_is_read_twice_also_when_only_its_beginning_was_looked_at() throws IOException {
    Path file = Files.writeString(directory.resolve("file"), PATHS);
    try (RereadableList list = RereadableList.open(file.toString())) {
      assertThat(list.newStream().read()).isEqualTo('/');
      assertThat(read(list)).isEqualTo(PATHS);
    }
  }

  @Test
  void lines_are_the_same_however_an_editor_has_saved_them() throws IOException {
    String lines = "/a b\n/\u00fc\n";
    String returns = lines.replace("\n", "\r\n");
    for (String text : List.of(lines, returns, "\uFEFF" + lines, "\uFEFF" + returns)) {
      for (Charset encoding : List.of(StandardCharsets.UTF_8, StandardCharsets.UTF_16LE)) {
        Path file = Files.write(directory.resolve("list"), text.getBytes(encoding));
        try (RereadableList list = RereadableList.ofLines(file.toString())) {
          assertThat(read(list)).as("%s in %s", text, encoding).isEqualTo(lines);
        }
      }
    }
  }

  @Test
  void names_that_are_no_text_or_end_with_a_carriage_return_stay_as_they_are() throws IOException {
    byte[] names = "/latin-\u00e9\n/returned\r\n/b\n".getBytes(StandardCharsets.ISO_8859_1);
    Path file = Files.write(directory.resolve("list"), names);
    try (RereadableList list = RereadableList.ofLines(file.toString())) {
      assertThat(list.newStream().readAllBytes()).isEqualTo(names);
    }
  }
}
