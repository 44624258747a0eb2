package io.curvefs.client.text;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class TerminalEscaperTest {
  @Test
  void a_name_cannot_begin_a_line_move_the_cursor_or_turn_the_text_around() {
    assertThat(TerminalEscaper.escape("a\nb\tc\033[2Jd\u009b1m\u202egpj.exe"))
        .isEqualTo("a\\nb\\tc\\x1b[2Jd\\x9b1m\\u202egpj.exe");
    assertThat(TerminalEscaper.escape("名前 with ünïcode \\ and 👩‍🚀"))
        .isEqualTo("名前 with ünïcode \\ and 👩‍🚀");
  }

  @Test
  void a_c1_byte_is_escaped_but_not_the_half_of_a_character_that_resembles_one() {
    String name = FileNameCodec.of(new byte[] {(byte) 0x9b}) + "💛";

    assertThat(TerminalEscaper.escape(name)).isEqualTo("\\udc9b💛");
  }
}
