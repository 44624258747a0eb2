package io.curvefs.cli.terminal;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class TextTableTest {
  @Test
  void names_are_shown_printable_and_columns_are_kept() {
    assertThat(new TextTable("NAME", "FILES").row("a\rb", "1").row("abcdef", "2").toString())
        .isEqualTo("NAME    FILES\na\\x0db      1\nabcdef      2\n");
  }
}
