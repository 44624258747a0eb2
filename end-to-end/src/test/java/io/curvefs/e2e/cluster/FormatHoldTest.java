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
    "held at 13", "'curvefs cluster format-version --release'"
  };

  @Test
  @Covers("cluster format-version")
  void a_new_cluster_has_the_newest_version_and_can_be_held_only_there() {
    try (Cluster cluster = new Cluster(1)) {
      cluster.createFileSystem("train");
      for (int earlier : new int[] {11, 12}) {
        assertThat(cluster.members("format-version", "--hold", earlier).oneLineError())
            .contains("use --hold 13");
      }
      cluster.members("format-version", "--hold", 13).ok();
      Mount mount = cluster.mount("train", "writeback");
      curvefs("writeback", "enable", mount.root()).ok();
      assertThat(Shell.bash(mount.root(), "echo data > file; cat file")).contains("data");

      assertThat(cluster.members().out()).contains("format version 13").contains(HOLD_AND_FIX);
      assertThat(cluster.members("--json").out())
          .containsIgnoringWhitespaces("\"format_version\":13", "\"format_hold\":13");
      assertThat(Scrape.of(cluster.metrics(1)).samples())
          .anySatisfy(
              (name, value) -> {
                assertThat(name).startsWith("curvefs_server_format_version");
                assertThat(value).isEqualTo(13);
              });

      cluster.members("format-version", "--release").ok();
      assertThat(cluster.members().out()).contains("format version 13\n");
    }
  }
}
