package io.curvefs.client.mount.options;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.proto.WritebackMode;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;

class WritebackOptionsTest {
  private static final Path REGISTER = Path.of("/home/me/.local/state/curvefs/journals");

  private static WritebackOptions parse(String text) {
    return MountOptions.parse(text, false, Path.of("/home/me")).writeback();
  }

  @Test
  void it_is_off_unless_asked_for_and_knows_where_an_earlier_journal_would_be() {
    assertThat(parse(""))
        .isEqualTo(
            new WritebackOptions(
                WritebackMode.WRITEBACK_NONE,
                List.of(Path.of("/home/me/.cache/curvefs/writeback")),
                MountOptions.AUTO,
                Duration.ofSeconds(30),
                REGISTER));
  }

  @Test
  void each_cache_directory_has_a_journal_unless_told_otherwise() {
    assertThat(parse("writeback,cache_dir=/a:/b").directories())
        .containsExactly(Path.of("/a/writeback"), Path.of("/b/writeback-00000612"));
    assertThat(parse("writeback,cache_dir=/a:/b,writeback_dir=/c"))
        .isEqualTo(
            new WritebackOptions(
                WritebackMode.WRITEBACK_ALL,
                List.of(Path.of("/c")),
                MountOptions.AUTO,
                Duration.ofSeconds(30),
                REGISTER));
  }

  @Test
  void allow_writeback_provides_a_journal_for_chosen_directories() {
    assertThat(parse("allow_writeback").enabled()).isTrue();
    assertThat(parse("allow_writeback").mode()).isEqualTo(WritebackMode.WRITEBACK_OPT_IN);
    assertThat(parse("writeback,allow_writeback").mode()).isEqualTo(WritebackMode.WRITEBACK_ALL);
    assertThatThrownBy(() -> parse("ro,allow_writeback"))
        .hasMessageContaining("ro and allow_writeback");
    assertThatThrownBy(() -> parse("immutable,allow_writeback"))
        .hasMessageContaining("immutable and allow_writeback");
  }

  @Test
  void a_journal_that_is_too_small_is_refused_by_the_name_of_its_option() {
    assertThatThrownBy(() -> parse("writeback,writeback_size=1M"))
        .hasMessageContaining("writeback_size must be at least 64M");
  }
}
