package io.curvefs.metaserver.integrity;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.node.ClusterKeyConfig;
import io.curvefs.metaserver.node.DataDirectory;
import io.curvefs.metaserver.node.MetaServerConfig;
import io.curvefs.metaserver.raft.RaftSettings;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.metaserver.store.DamageMarker;
import io.curvefs.metaserver.store.DamagedDataException;
import io.curvefs.metaserver.store.RocksDbFiles;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.rocksdb.RocksDBException;

class DamagedReplicasTest {
  private static final RaftGroupId GROUP = new RaftGroupId(1);
  private static final String READ_ERROR = "While pread: 000012.sst: Input/output error";
  private static final long ROOM = 1L << 40;

  @TempDir Path root;
  private DataDirectory directory;
  private Instant now = Instant.parse("2027-01-01T00:00:00Z");

  private DamagedReplicas open(String peers) throws IOException {
    Map<ServerId, HostPort> servers = MetaServerConfig.parsePeers(peers);
    ServerId id = new ServerId(1);
    directory =
        DataDirectory.open(
            new MetaServerConfig(
                id,
                servers.get(id),
                root,
                servers,
                List.of(),
                "",
                1,
                1 << 20,
                1 << 20,
                new RaftSettings(500, 3600, 0, 5_000),
                ClusterKeyConfig.OPEN,
                LeasePeriods.DEFAULT),
            new Random(1));
    Files.createDirectories(directory.logs());
    Files.writeString(Files.createDirectories(directory.group(GROUP)).resolve("rows"), "first");
    return restart();
  }

  private DamagedReplicas openOneOfThree() throws IOException {
    return open("1=localhost:6700,2=localhost:6702,3=localhost:6704");
  }

  private DamagedReplicas restart() throws IOException {
    DamagedReplicas damaged = new DamagedReplicas(directory, () -> WallClock.of(now));
    damaged.load();
    return damaged;
  }

  @AfterEach
  void close() throws IOException {
    directory.close();
  }

  private void damageAndRepair(DamagedReplicas damaged, String rows) throws IOException {
    damaged.mark(GROUP, "a bad block");
    assertThat(damaged.repairable()).containsExactly(GROUP);
    damaged.setAside(GROUP);
    Files.writeString(directory.group(GROUP).resolve("rows"), rows);
    damaged.onReplaced(GROUP);
  }

  private List<String> allRows() throws IOException {
    try (Stream<Path> files = Files.walk(root)) {
      List<String> rows = new ArrayList<>();
      for (Path file : files.filter(path -> path.endsWith("rows")).toList()) {
        rows.add(Files.readString(file));
      }
      return rows;
    }
  }

  /** The texts of EIO, and of EBADMSG and EUCLEAN, with which ext4 and XFS report damage. */
  @ParameterizedTest
  @CsvSource({
    "Input/output error, true",
    "Bad message, true",
    "Structure needs cleaning, true",
    "Too many open files, false"
  })
  void a_failed_read_is_damage_only_if_the_disk_has_caused_it(String text, boolean isDamage)
      throws IOException {
    DamagedReplicas damaged = openOneOfThree();
    String problem = "While pread: 000012.sst: " + text;

    assertThat(RocksDbFiles.isDamage(new RocksDBException(problem))).isEqualTo(isDamage);
    damaged.add(GROUP, problem);
    assertThat(damaged.isUnreadable(GROUP)).isEqualTo(isDamage);
    assertThat(DamageMarker.isReadError(DamageMarker.asPermanent(problem))).isFalse();
  }

  @Test
  void the_short_log_of_a_last_copy_is_not_explained_with_followers() throws IOException {
    assertThat(openOneOfThree().lastCopyFailed(GROUP, "it ends" + DamageMarker.LAGGING_LOG))
        .hasMessageContaining("is damaged (it ends)");
  }

  @Test
  void a_repair_that_is_repeated_after_a_crash_keeps_the_files() throws IOException {
    DamagedReplicas damaged = openOneOfThree();
    damaged.mark(GROUP, "a bad block");
    damaged.setAside(GROUP);

    restart().setAside(GROUP);

    assertThat(allRows()).containsExactly("first");
  }

  @Test
  void a_replica_stays_damaged_through_restarts_until_its_successor_has_started()
      throws IOException {
    openOneOfThree().mark(GROUP, "a bad block");
    DamagedReplicas damaged = restart();
    assertThat(damaged.all())
        .singleElement()
        .matches(one -> one.getProblem().equals("a bad block"));

    damaged.setAside(GROUP);
    assertThat(restart().contains(GROUP)).isTrue();
    damaged.onReplaced(GROUP);
    assertThat(restart().contains(GROUP)).isFalse();
  }

  @Test
  void a_disk_that_keeps_failing_needs_an_admin_and_only_its_last_files_are_kept()
      throws IOException {
    DamagedReplicas damaged = openOneOfThree();
    for (int repair = 1; repair <= DamagedReplicas.REPAIRS_MAX; repair++) {
      damageAndRepair(damaged, "copy " + repair);
    }
    damaged.mark(GROUP, "a bad block");

    assertThat(allRows()).containsExactlyInAnyOrder("copy 2", "copy 3");
    assertThat(restart().repairable()).isEmpty();
    assertThat(damaged.all().get(0).getNeedsAdmin()).isTrue();
  }

  @Test
  void a_read_error_is_repaired_only_once_it_has_lasted() throws IOException {
    DamagedReplicas damaged = openOneOfThree();
    damaged.mark(GROUP, READ_ERROR);
    damaged.onStillDamaged(GROUP, READ_ERROR);
    now = now.plus(Duration.ofMinutes(1));
    assertThat(damaged.repairable()).as("while a verification may still pass").isEmpty();

    damaged.onStillDamaged(GROUP, READ_ERROR);

    assertThat(damaged.repairable()).containsExactly(GROUP);
  }

  @Test
  void only_a_read_error_ends_with_a_verification() throws IOException {
    DamagedReplicas damaged = openOneOfThree();
    damaged.mark(GROUP, READ_ERROR);
    restart().onVerified(GROUP);
    assertThat(restart().contains(GROUP)).isFalse();

    damaged = restart();
    damaged.mark(GROUP, READ_ERROR);
    damaged.onStillDamaged(GROUP, "a bad block");
    damaged.mark(GROUP, READ_ERROR);
    restart().onVerified(GROUP);
    assertThat(restart().repairable()).containsExactly(GROUP);
  }

  @Test
  void a_replica_whose_files_were_set_aside_never_resumes() throws IOException {
    DamagedReplicas damaged = openOneOfThree();
    damaged.mark(GROUP, READ_ERROR);
    damaged.setAside(GROUP);

    restart().onVerified(GROUP);

    assertThat(restart().repairable()).containsExactly(GROUP);
  }

  @Test
  void unreadable_logs_are_given_up_only_after_a_while_and_if_the_others_commit()
      throws IOException {
    DamagedReplicas damaged = openOneOfThree();
    Path log = Files.writeString(directory.logs().resolve("000004.log"), "entries");
    DamagedDataException unreadable = new DamagedDataException(READ_ERROR);
    new DamageMarker(directory.logs()).set(READ_ERROR);
    Files.setLastModifiedTime(new DamageMarker(directory.logs()).file(), FileTime.from(now));
    assertThatThrownBy(() -> damaged.onLogsDamaged(unreadable, group -> true))
        .hasMessageContaining("start this server again");
    now = now.plus(Duration.ofMinutes(1));
    assertThatThrownBy(() -> damaged.onLogsDamaged(unreadable, group -> false))
        .hasMessageContaining("start this server again");
    assertThat(log).exists();

    damaged.onLogsDamaged(unreadable, group -> true);

    assertThat(log).doesNotExist();
    assertThat(damaged.repairable()).as("a replica without its log").containsExactly(GROUP);
  }

  @Test
  void the_old_files_stay_for_a_week() throws IOException {
    DamagedReplicas damaged = openOneOfThree();
    damageAndRepair(damaged, "copy");
    now = now.plus(Duration.ofDays(6));
    damaged.expire(ROOM);
    assertThat(allRows()).containsExactlyInAnyOrder("first", "copy");

    now = now.plus(Duration.ofDays(1));
    damaged.expire(ROOM);
    assertThat(allRows()).containsExactly("copy");
    assertThat(damaged.repairs()).isEmpty();
  }

  @Test
  void a_nearly_full_disk_drops_the_old_files_but_still_counts_the_repair() throws IOException {
    DamagedReplicas damaged = openOneOfThree();
    damageAndRepair(damaged, "copy");
    damaged.expire(1 << 30);

    assertThat(allRows()).containsExactly("copy");
    assertThat(damaged.repairs())
        .singleElement()
        .matches(one -> one.getProblem().equals("a bad block"));
  }

  @Test
  void the_only_server_leaves_its_damaged_logs_in_place_and_says_how_to_continue()
      throws IOException {
    DamagedReplicas damaged = open("1=localhost:6700");
    Path log = Files.writeString(directory.logs().resolve("000004.log"), "entries");

    assertThatThrownBy(
            () ->
                damaged.onLogsDamaged(new DamagedDataException("checksum mismatch"), group -> true))
        .hasMessageContainingAll(
            "checksum mismatch", "curvefs cluster rebuild --data-dir " + root, "curvefs recover");
    assertThat(log).exists();
  }
}
