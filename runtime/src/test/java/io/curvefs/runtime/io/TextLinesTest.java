package io.curvefs.runtime.io;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_16;
import static java.nio.charset.StandardCharsets.UTF_16BE;
import static java.nio.charset.StandardCharsets.UTF_16LE;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.charset.Charset;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;

class TextLinesTest {
  private static final int LINE_BYTES_MAX = 100_000;

  private static TextLines of(byte[] bytes) throws IOException {
    return new TextLines("notes", new ByteArrayInputStream(bytes), LINE_BYTES_MAX);
  }

  @Test
  void a_byte_order_mark_selects_the_encoding_and_any_line_end_is_accepted() throws IOException {
    String text = "a \r\nÅ漢\r\rc\n";
    assertThat(of(text.getBytes(UTF_8)).remaining()).containsExactly("a ", "Å漢", "", "c");
    for (Charset charset : List.of(UTF_8, UTF_16LE, UTF_16BE)) {
      assertThat(of(("\uFEFF" + text).getBytes(charset)).remaining())
          .containsExactly("a ", "Å漢", "", "c");
    }
    assertThat(of(new byte[0]).remaining()).isEmpty();
  }

  @Test
  void other_encodings_are_refused_with_the_name_and_the_cause() {
    assertThatThrownBy(() -> of("a\né".getBytes(ISO_8859_1)).remaining())
        .hasMessageStartingWith("notes, line 2: invalid UTF-8");
    for (Charset charset : List.of(UTF_16LE, UTF_16BE, Charset.forName("UTF-32LE"))) {
      assertThatThrownBy(() -> of("a".getBytes(charset)).nextBytes())
          .hasMessageStartingWith("notes, line 1: a NUL character");
    }
    assertThatThrownBy(() -> of(Arrays.copyOf("ab".getBytes(UTF_16), 5)).remaining())
        .hasMessageStartingWith("notes: invalid UTF-16");
  }

  @Test
  void a_file_name_keeps_its_bytes() throws IOException {
    assertThat(of("é\n".getBytes(ISO_8859_1)).nextBytes()).containsExactly(0xe9);
  }

  @Test
  void only_the_length_of_a_line_is_limited() throws IOException {
    String line = "x".repeat(LINE_BYTES_MAX);
    assertThat(of((line + "\n").repeat(5).getBytes(UTF_8)).remaining()).hasSize(5);
    assertThatThrownBy(() -> of(line.repeat(2).getBytes(UTF_8)).next())
        .hasMessageStartingWith("notes, line 1: the line is longer");
  }
}
