package io.curvefs.client.mount.options;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class OptionWarningsTest {
  private static final long HEAP = 768L << 20;
  private static final long MEMORY = 8L << 30;

  private static List<String> of(String options) {
    return OptionWarnings.of(MountOptions.parse(options, true, Path.of("/root")), HEAP, MEMORY);
  }

  @ParameterizedTest
  @CsvSource({
    "cache_size=102400, is only 100.0 KiB",
    "cache_free=50, is only 50 B: write 10%",
    "read_ahead=32, is only 32 B",
    "'cache_size=20T,cache_files=1000000', raise cache_files to 5242880",
    "memory_cache=8G, exceed the available memory",
    "write_buffer=7500M, exceed the available memory",
    "strictatime, once a day",
    "diratime, once a day",
    "writeback_deadline=5, has no effect without option writeback"
  })
  void what_does_nothing_is_said(String option, String said) {
    assertThat(of(option)).singleElement().asString().contains(option.split("=")[0], said);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "",
        "cache_size=0,read_ahead=0,cache_free=0",
        "cache_size=500G,cache_free=5%,memory_cache=4G",
        "noatime,nodiratime,norelatime,nostrictatime,lazytime",
        "atime,relatime",
        "cache_files=1000",
        "cache_size=20T",
        "writeback,writeback_size=1G"
      })
  void what_works_is_passed_over(String options) {
    assertThat(of(options)).isEmpty();
  }

  @Test
  void a_small_host_hears_nothing_of_options_that_it_did_not_give() {
    MountOptions options = MountOptions.parse("ro", true, Path.of("/root"));
    assertThat(OptionWarnings.of(options, HEAP, HEAP)).isEmpty();
  }

  @Test
  void on_volumes_there_is_no_disk_cache() {
    MountOptions options = MountOptions.parse("cache_size=1G,ro", true, Path.of("/root"));
    assertThat(OptionWarnings.onVolumes(options))
        .containsExactly("option cache_size has no effect on volumes without option cache_dir");
  }
}
