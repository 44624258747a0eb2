package io.curvefs.client.tree.importing;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;

import io.curvefs.proto.ImportTree;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class ImportFilterTest {
  @ParameterizedTest
  @CsvSource({
    "*.jpg, a/b/c.jpg, a/c.jpg.txt",
    "tmp, a/tmp/x, a/tmp2/x",
    "tmp/, a/tmp/, a/tmp",
    "/a, a/b, b/a",
    "./a, a, b/a",
    "a/*.tar, a/b.tar, a/b/c.tar",
    "a/**/c, a/c, a/bc",
    "a/**/c, a/b/b/c, b/a/c",
    "a/**, a/b/c, ab/c",
    "?.png, 😀.png, ab.png",
    "s-[0-4x], s-x, s-5",
    "s-[!0-4], s-5, s-3",
    "\\[1].txt, [1].txt, 1.txt",
    "a+(b).c, a+(b).c, aa(b)xc"
  })
  void a_pattern_matches_as_in_gitignore(String pattern, String matching, String other) {
    ImportFilter include = filter(List.of(pattern), List.of());
    ImportFilter exclude = filter(List.of(), List.of(pattern));

    assertThat(include.accepts(matching)).isTrue();
    assertThat(include.accepts(other)).isFalse();
    assertThat(exclude.accepts(matching)).isFalse();
    assertThat(exclude.accepts(other)).isTrue();
  }

  @Test
  void an_exclusion_overrides_any_inclusion() {
    ImportFilter filter = filter(List.of("*.jpg", "*.png"), List.of("test/"));

    assertThat(List.of("a.jpg", "b.png", "c.txt", "test/a.jpg"))
        .filteredOn(filter::accepts)
        .containsExactly("a.jpg", "b.png");
  }

  @ParameterizedTest
  @ValueSource(strings = {"", "/", "a[", "a[0-", "s3://bucket/a"})
  void a_malformed_pattern_is_rejected(String pattern) {
    assertThatIllegalArgumentException().isThrownBy(() -> filter(List.of(pattern), List.of()));
  }

  private static ImportFilter filter(List<String> include, List<String> exclude) {
    return new ImportFilter(
        ImportTree.newBuilder().addAllInclude(include).addAllExclude(exclude).build());
  }
}
