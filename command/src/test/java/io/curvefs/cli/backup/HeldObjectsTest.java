package io.curvefs.cli.backup;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.admin.check.LeakedObjectSweep;
import io.curvefs.admin.sort.SortSpace;
import io.curvefs.cli.inspect.InspectionFixture;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;

/** What 'curvefs backup' holds in a running cluster, and how the space returns. */
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
@Tag("extended")
class HeldObjectsTest extends InspectionFixture {
  private static final int BYTES = 100_000;

  @TempDir Path scratch;

  @Test
  @Order(1) // the other tests raise the cluster's format
  void a_backup_raises_the_format_only_on_request() throws IOException {
    backUp();
    assertThat(reads.reader().latestRouting().getFormatVersion()).isZero();
    assertThat(isBackupProtected()).isFalse();

    backUp("--hold");
    assertThat(reads.reader().latestRouting().getFormatVersion()).isEqualTo(7);
    assertThat(isBackupProtected()).isTrue();
  }

  @Test
  void a_checkpoint_stays_until_the_next_backup_and_later_data_does_not() throws IOException {
    InodeId file = write(root, "checkpoint", random(1, BLOCK + BYTES));
    List<String> backedUp = keysOf(file);
    backUp("--hold");
    overwrite(file, 0, random(2, BYTES));
    removeForGood(root, "checkpoint");

    assertThat(stored()).containsExactlyInAnyOrderElementsOf(backedUp);
    assertThat(info().get("held_bytes").asInt()).isEqualTo(BLOCK + BYTES);
    assertThat(curvefs("fsck", fileSystem).exit()).isZero();

    backUp();
    awaitThat(() -> info().get("held_bytes").asInt() == 0);
    assertThat(stored()).isEmpty();
  }

  @Test
  void gc_keeps_a_file_that_is_deleted_during_its_scan_until_an_admin_releases_it()
      throws IOException {
    InodeId file = write(root, "file", random(1, BYTES));
    List<String> backedUp = keysOf(file);
    int home = reads.groupOf(file);
    mountAnew();
    leak(1);
    age();
    backUp("--hold");

    new LeakedObjectSweep(
            meddled(
                (group, request) -> {
                  if (group == home && scansChunks(request)) {
                    removeForGood(root, "file");
                  }
                }),
            store,
            new LeakedObjectSweep.SweepOptions(Duration.ofDays(1), true, Set.of()),
            key -> {},
            TaskProgressListener.NONE)
        .run(Instant.now(), SortSpace.ofHost());
    assertThat(stored()).isEqualTo(backedUp);

    assertThat(curvefs("fs", "release-held", fileSystem).out()).contains("are being deleted");
    awaitThat(() -> stored().isEmpty());
    assertThat(curvefs("fs", "release-held", fileSystem).out()).contains("no complete backup");
  }

  @Test
  void the_limit_ends_a_hold() throws IOException {
    write(root, "file", random(1, BYTES));
    backUp("--hold");
    removeForGood(root, "file");
    assertThat(stored()).hasSize(1);

    assertThat(curvefs("fs", "set", fileSystem, "--hold-limit", "1s").exit()).isZero();

    awaitThat(() -> stored().isEmpty());
    assertThat(info().get("hold_limit_seconds").asInt()).isEqualTo(1);
  }

  private void backUp(String... options) {
    Said result =
        curvefs(
            Stream.concat(Stream.of("backup", scratch.resolve("backup")), Stream.of(options))
                .toArray());
    assertThat(result.err()).isEmpty();
    assertThat(result.exit()).isZero();
  }

  private boolean isBackupProtected() {
    return curvefs("backup", scratch.resolve("backup"), "--json")
        .json()
        .get("objects_protected")
        .asBoolean();
  }

  private JsonNode info() {
    return curvefs("fs", "info", fileSystem, "--json").json();
  }
}
