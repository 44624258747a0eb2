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
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;

/** What 'curvefs backup' holds in a running cluster, and how the space returns. */
@Tag("extended")
class HeldObjectsTest extends InspectionFixture {
  private static final int BYTES = 100_000;

  @TempDir Path scratch;

  @Test
  void a_backup_reports_that_its_objects_are_protected() {
    assertThat(isBackupProtected()).isTrue();
  }

  @Test
  void a_checkpoint_stays_until_the_next_backup_and_later_data_does_not() throws IOException {
    InodeId file = write(root, "checkpoint", random(1, BLOCK + BYTES));
    List<String> backedUp = keysOf(file);
    backUp();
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
    AtomicBoolean isRemoved = new AtomicBoolean();
    String leaked = leak(1);
    age();
    backUp();

    new LeakedObjectSweep(
            meddled(
                (group, request) -> {
                  if (group == home && scansChunks(request) && !isRemoved.getAndSet(true)) {
                    removeForGood(root, "file");
                  }
                }),
            store,
            new LeakedObjectSweep.SweepOptions(Duration.ofDays(1), true, Set.of()),
            key -> {},
            TaskProgressListener.NONE)
        .run(Instant.now(), SortSpace.ofHost());
    // A backup holds everything that sessions which had ended before it have written.
    awaitThat(() -> info().get("held_bytes").asInt() == BYTES + 100);
    assertThat(stored()).containsAll(backedUp).contains(leaked);

    assertThat(curvefs("fs", "release-held", fileSystem).out()).contains("are being deleted");
    awaitThat(() -> stored().isEmpty());
    assertThat(curvefs("fs", "release-held", fileSystem).out()).contains("no complete backup");
  }

  @Test
  void the_limit_ends_a_hold() throws IOException {
    write(root, "file", random(1, BYTES));
    backUp();
    removeForGood(root, "file");
    assertThat(stored()).hasSize(1);

    assertThat(curvefs("fs", "set", fileSystem, "--hold-limit", "1s").exit()).isZero();

    awaitThat(() -> stored().isEmpty());
    assertThat(info().get("hold_limit_seconds").asInt()).isEqualTo(1);
  }

  private void backUp() {
    Said result = curvefs("backup", scratch.resolve("backup"));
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
