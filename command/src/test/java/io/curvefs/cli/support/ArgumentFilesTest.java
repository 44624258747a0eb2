package io.curvefs.cli.support;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ArgumentFilesTest {
  @TempDir Path directory;

  @ParameterizedTest
  @ValueSource(strings = {"UTF-8", "UTF-16LE", "UTF-16BE"})
  void a_file_has_words_quotes_comments_and_further_files(String encoding) throws IOException {
    Path outer = directory.resolve("outer");
    Path inner = Files.writeString(directory.resolve("inner"), "last @" + outer);
    Files.writeString(
        outer, "\uFEFFcafé 'b c' # note\r\n\r\n\"\" @" + inner, Charset.forName(encoding));

    assertThat(ArgumentFiles.expand("first", "@" + outer))
        .containsExactly("first", "café", "b c", "", "last");
  }

  @Test
  void a_nul_separates_no_arguments() throws IOException {
    Path list = Files.writeString(directory.resolve("list"), "run\0data\0");

    assertThatThrownBy(() -> ArgumentFiles.expand("@" + list))
        .hasMessageContainingAll(list + ", line 1", "NUL");
  }

  @Test
  void a_name_that_is_not_utf_8_keeps_its_bytes() throws IOException {
    Path list = Files.writeString(directory.resolve("list"), "café", StandardCharsets.ISO_8859_1);

    assertThat(ArgumentFiles.expand("@" + list)).containsExactly("caf\udce9");
  }

  @Test
  void an_argument_that_names_no_file_is_literal() throws IOException {
    assertThat(ArgumentFiles.expand("@", "@absent", "@@escaped", "@" + directory))
        .containsExactly("@", "@absent", "@escaped", "@" + directory);
  }

  @ParameterizedTest
  @ValueSource(strings = {"run#2", "run copy", "run's"})
  void an_existing_path_is_never_split(String name) throws IOException {
    Path list =
        Files.writeString(
            directory.resolve("list"), Files.createFile(directory.resolve(name)) + "\n");

    assertThatThrownBy(() -> ArgumentFiles.expand("@" + list))
        .hasMessageContainingAll(name, "quotes");
  }
}
