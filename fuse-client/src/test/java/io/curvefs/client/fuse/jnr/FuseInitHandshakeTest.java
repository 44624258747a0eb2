package io.curvefs.client.fuse.jnr;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class FuseInitHandshakeTest {
  @ParameterizedTest
  @CsvSource({"4096, 256", "16384, 64", "65536, 16"})
  void requests_are_limited_to_one_mib_with_any_page_size(int pageBytes, int pages) {
    assertThat(FuseInitHandshake.maxPages(pageBytes)).isEqualTo(pages);
  }
}
