package io.curvefs.e2e.cluster;

import static io.curvefs.e2e.fixture.InProcessCommand.curvefs;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Covers;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Scrape;
import io.curvefs.e2e.fixture.Shell;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Has its own cluster, because a hold applies to all file systems. */
@Timeout(300)
@Tag("extended")
class FormatHoldTest {
  private static final String[] HOLD_AND_FIX = {
    "held at 12", "'curvefs cluster format-version --release'"
  };

  @Test
  @Covers("cluster format-version")
  void a_hold_accepts_only_the_previous_release_and_keeps_none_of_its_features_off() {
    try (Cluster cluster = new Cluster(1)) {
      assertThat(cluster.members("format-version", "--hold", 11).oneLineError())
          .contains("use --hold 12");
      cluster.members("format-version", "--hold", 12).ok();
      cluster.createFileSystem("train");
      Mount mount = cluster.mount("train", "writeback");
      curvefs("writeback", "enable", mount.root()).ok();
      assertThat(Shell.bash(mount.root(), "echo data > file; cat file")).contains("data");

      assertThat(cluster.members().out()).contains("format version 12").contains(HOLD_AND_FIX);
      assertThat(cluster.members("--json").out())
          .containsIgnoringWhitespaces("\"format_version\":12", "\"format_hold\":12");
      assertThat(Scrape.of(cluster.metrics(1)).samples())
          .anySatisfy(
              (name, value) -> {
                assertThat(name).startsWith("curvefs_server_format_version");
                assertThat(value).isEqualTo(12);
              });

      cluster.members("format-version", "--release").ok();
      assertThat(cluster.members().out()).contains("format version 12\n");
    }
  }
}
