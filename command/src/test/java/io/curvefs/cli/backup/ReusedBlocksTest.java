package io.curvefs.cli.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.admin.check.FsckReport;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.client.cli.Curvefs;
import io.curvefs.client.meta.usage.UsageAggregator;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalVolumeMount;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.client.vfs.OpenMode;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.backup.BackupReader;
import io.curvefs.metaserver.backup.BackupWriter;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.proto.BackupRow;
import io.curvefs.proto.BackupRows;
import io.curvefs.proto.Cluster;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.SpaceCheck;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.slice.FormatVersion;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.SplittableRandom;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** After a restore or rebuild, a file on volumes has its own data, or fails to read. */
@Timeout(240)
@Tag("extended")
class ReusedBlocksTest {
  private static final String NAME = "fast";
  private static final ServerId SERVER = new ServerId(1);
  private static final int MIB = 1 << 20;

  @TempDir Path directory;
  private LocalCluster cluster;
  private LocalVolumeMount mount;
  private boolean isMounted;

  @BeforeEach
  void start() throws IOException {
    cluster = LocalCluster.start(directory, 1, 2);
    cluster.createVolumeFileSystem(NAME, 20, 65);
    mount();
    write("kept", 1);
  }

  @AfterEach
  void stop() {
    unmount();
    cluster.close();
  }

  private void mount() throws IOException {
    mount = new LocalVolumeMount(cluster, NAME);
    isMounted = true;
  }

  private void unmount() {
    if (isMounted) {
      mount.close();
    }
    isMounted = false;
  }

  @Test
  void a_backup_holds_its_blocks_until_a_writer_needs_them() throws Exception {
    write("old", 24);
    write("next to it", 1);
    backUp("night");
    write("temporary", 2);
    remove("temporary", "old");
    awaitUsed(2);
    assertThat(quarantinedMebibytes()).as("only what the backup needs").isEqualTo(24);
    write("new", 24);

    restore("night");
    assertThat(lostFiles()).isEmpty();
    mount();
    assertIntact("kept", "old", "next to it");

    remove("old");
    awaitUsed(2);
    write("needs the held space", 56);

    restore("night");
    mount();
    assertLost("old");
    assertIntact("kept", "next to it");
    assertThat(lostFiles()).containsExactly("/old");

    write("old", 1);
    assertIntact("old");
    assertThat(lostFiles()).isEmpty();
  }

  @Test
  void an_overwrite_in_place_fails_its_file_only_in_the_backups_before_it() throws Exception {
    List<String> names = List.of("before", "database", "log", "cut", "between", "fresh");
    for (String name : names) {
      write(name, 1);
    }
    long log = open("log");
    writeAt(log, MIB, 100);
    long database = open("database");
    writeAt(open("before"), 4096, 4096);
    writeAt(database, 0, 4096);
    byte[] before = read("before");
    backUpWhileMounted("monday");

    writeAt(database, 8192, 4096); // through a descriptor that is older than the backup
    double intents = mount.requests("PUT_WRITE_INTENT");
    for (int page = 0; page < 20; page++) {
      writeAt(database, page * 4096L, 4096);
    }
    assertThat(mount.requests("PUT_WRITE_INTENT")).isPositive().isEqualTo(intents);
    writeAt(log, MIB + 100, 100);
    writeAt(open("fresh"), 5, 1);
    mount
        .vfs
        .attributes()
        .set(SetAttributes.newBuilder().setInode(inode("cut").value()).setLength(MIB - 10));
    writeAt(open("cut"), MIB - 10, 5);
    backUpWhileMounted("tuesday");
    writeAt(open("between"), 0, 4096);
    writeAt(database, 0, 4096);

    restore("tuesday");
    assertThat(lostFiles()).containsExactly("/between", "/database");
    restore("monday");
    assertThat(lostFiles()).containsExactly("/between", "/cut", "/database", "/fresh");
    mount();
    assertLost("database");
    assertIntact("kept");
    assertThat(read("before")).isEqualTo(before);
    assertThat(read("log")).hasSize(MIB + 100).startsWith(content("log", MIB));

    writeAt(open("kept"), 0, 4096); // the restored cluster records overwrites too
    restore("tuesday");
    assertThat(lostFiles()).contains("/kept").doesNotContain("/before");
    assertThat(run("fsck", NAME, "--accept-reused")).isZero();
    mount();
    assertThat(read("database")).hasSize(MIB);
  }

  @Test
  void a_backup_that_contains_an_intent_to_overwrite_fails_that_file() throws Exception {
    write("database", 1);
    backUp("monday");
    writeAt(open("database"), 0, 4096);
    // Like a backup whose wait for a stalled mount has timed out.
    Files.write(directory.resolve("tuesday"), cluster.backUp());
    backUpWhileMounted("wednesday");

    restore("wednesday");
    assertThat(lostFiles()).isEmpty();
    restore("tuesday");
    assertThat(lostFiles()).containsExactly("/database");
  }

  @Test
  void a_later_backup_loses_its_new_files_once_an_earlier_one_has_been_used() throws Exception {
    backUp("monday");
    write("added", 1);
    backUp("tuesday");

    restore("monday");
    assertThat(lostFiles()).isEmpty();
    mount();
    write("other", 60);
    backUp("again");

    restore("again");
    assertThat(lostFiles()).isEmpty();
    restore("tuesday");
    assertThat(lostFiles()).containsExactly("/added");
    mount();
    assertLost("added");
    assertIntact("kept");

    assertThat(run("fsck", NAME, "--accept-reused")).isZero();
    assertThat(read("added")).hasSize(MIB);
  }

  @Test
  void a_later_backup_loses_appends_within_a_block_once_an_earlier_one_has_been_used()
      throws Exception {
    for (String name : List.of("log", "idle")) {
      write(name, 0);
      writeAt(open(name), 0, 100);
    }
    backUp("monday");
    writeAt(open("log"), 100, 100);
    backUp("tuesday");

    restore("monday");
    mount();
    writeAt(open("log"), 100, 10);
    writeAt(open("log"), 110, 10);
    writeAt(open("idle"), 100, 10);

    restore("tuesday");
    assertThat(lostFiles()).containsExactly("/log");
    restore("monday");
    assertThat(lostFiles()).isEmpty();
  }

  @Test
  void a_restored_cluster_that_is_held_at_the_previous_format_works_without_records()
      throws Exception {
    unmount();
    Files.write(directory.resolve("old"), heldAtPreviousFormat(cluster.backUp()));
    restore("old");
    mount();
    writeAt(open("kept"), 0, 4096);
    assertThat(read("kept")).startsWith(content("new", 4096));

    write("fresh", 1);
    backUpWhileMounted("night"); // contains the intent of that file
    restore("night");
    mount();
    assertIntact("fresh");
  }

  private static byte[] heldAtPreviousFormat(byte[] backup) throws IOException {
    BackupReader reader = new BackupReader(new ByteArrayInputStream(backup), "the backup");
    ByteArrayOutputStream file = new ByteArrayOutputStream();
    BackupWriter writer =
        new BackupWriter(
            file, reader.header().toBuilder().setFormatVersion(FormatVersion.PREVIOUS).build());
    for (BackupRows rows = reader.next(); rows != null; rows = reader.next()) {
      BackupRows.Builder changed = rows.toBuilder();
      for (BackupRow.Builder row : changed.getRowsBuilderList()) {
        if (rows.getGroup() == 0 && Arrays.equals(row.getKey().toByteArray(), RowKeys.cluster())) {
          Cluster.Builder held = Cluster.parseFrom(row.getValue()).toBuilder();
          held.getLimitsBuilder().setFormatHold(FormatVersion.PREVIOUS);
          row.setValue(held.setFormatVersion(FormatVersion.PREVIOUS).build().toByteString());
        }
      }
      writer.add(rows.getGroup(), changed.getRowsList());
    }
    writer.end();
    return file.toByteArray();
  }

  @Test
  @Tag("long")
  void a_check_of_an_earlier_backup_leaves_the_later_one_intact() throws Exception {
    backUp("monday");
    write("added", 1);
    backUp("tuesday");

    restore("monday");
    assertThat(lostFiles()).isEmpty();
    restore("tuesday");

    mount();
    assertIntact("kept", "added");
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  @Tag("long")
  void a_rebuild_from_an_old_replica_fails_the_files_that_were_released_since(boolean hasRun)
      throws Exception {
    write("old", 4);
    cluster.stop(SERVER);
    Path survivor = directory.resolve("survivor");
    try (Stream<Path> files = Files.walk(data())) {
      for (Path file : files.toList()) {
        Files.copy(file, survivor.resolve(data().relativize(file).toString()));
      }
    }
    cluster.start(SERVER);
    remove("old");
    awaitUsed(1);

    loseServer();
    Files.move(survivor, data());
    if (hasRun) { // and has repeated the log indexes of the lost history
      cluster.start(SERVER);
      mount();
      for (int i = 0; i < 40; i++) {
        write("empty " + i, 0);
      }
      unmount();
      cluster.stop(SERVER);
    }
    assertThat(Curvefs.run("cluster", "rebuild", "--data-dir", data().toString(), "--yes"))
        .isZero();
    cluster.start(SERVER);

    mount();
    assertLost("old");
    assertIntact("kept");
    assertThat(lostFiles()).containsExactly("/old");
    remove("old");
    assertThat(lostFiles()).isEmpty();
  }

  private int run(String... words) {
    List<String> line = new ArrayList<>(List.of(words));
    line.addAll(List.of("--no-auth", "--meta=" + cluster.addresses().get(0)));
    return Curvefs.run(line.toArray(String[]::new));
  }

  private Path data() {
    return directory.resolve("server-" + SERVER);
  }

  private void backUp(String name) throws IOException {
    unmount(); // or the restored cluster would withhold what this mount has just written
    assertThat(run("backup", directory.resolve(name).toString())).isZero();
    mount();
  }

  private void backUpWhileMounted(String name) {
    assertThat(run("backup", directory.resolve(name).toString())).isZero();
  }

  private long open(String name) throws IOException {
    return mount.vfs.handles().open(inode(name), OpenMode.WRITE).handle();
  }

  private void writeAt(long handle, long offset, int length) throws IOException {
    mount.vfs.writes().writeFully(handle, offset, ByteBuffer.wrap(content("new", length)));
    mount.vfs.writes().flush(handle);
  }

  private void loseServer() throws IOException {
    unmount();
    cluster.stop(SERVER);
    Files.move(data(), Files.createTempDirectory(directory, "lost").resolve("data"));
  }

  private void restore(String name) throws IOException {
    loseServer();
    assertThat(
            Curvefs.run(
                "restore", directory.resolve(name).toString(), "--data-dir", data().toString()))
        .isZero();
    cluster.start(SERVER);
  }

  private List<String> lostFiles() throws IOException {
    try (AdminClient client = new AdminClient(cluster.addresses(), ClientCredentials.none())) {
      FsckReport report = FsckReport.of(client, NAME);
      assertThat(report.problems()).hasSameSizeAs(report.lostFiles());
      return report.lostFiles().stream().map(Object::toString).toList();
    }
  }

  private long quarantinedMebibytes() throws IOException {
    return cluster.checkSpace(NAME).stream().mapToLong(SpaceCheck::getQuarantined).sum() / 256;
  }

  /** Waits until df shows so much. */
  private void awaitUsed(int mebibytes) throws Exception {
    long deadline = System.nanoTime() + TimeUnit.MINUTES.toNanos(2);
    cluster.<Exception>inHaste(
        () -> {
          while (UsageAggregator.of(mount.meta, "default").bytes() != (long) mebibytes * MIB) {
            if (System.nanoTime() - deadline > 0) {
              throw new AssertionError("the space is not freed: " + cluster.checkSpace(NAME));
            }
            mount.contents.discardSoon();
            Thread.sleep(100);
          }
        });
  }

  private static byte[] content(String name, int length) {
    byte[] bytes = new byte[length];
    new SplittableRandom(name.hashCode()).nextBytes(bytes);
    return bytes;
  }

  private InodeId inode(String name) throws IOException {
    return mount.namespace.child(InodeId.ROOT, ByteString.copyFromUtf8(name));
  }

  private void write(String name, int mebibytes) throws IOException {
    long handle;
    try {
      handle = mount.vfs.handles().open(inode(name), OpenMode.WRITE).handle();
      mount
          .vfs
          .attributes()
          .set(SetAttributes.newBuilder().setInode(inode(name).value()).setLength(0));
    } catch (ErrorCodeException e) {
      assertThat(e.errorCode()).isEqualTo(ErrorCode.ENOENT);
      handle =
          mount
              .vfs
              .handles()
              .createOpen(
                  new CallerIdentity(0, 0), InodeId.ROOT, ByteString.copyFromUtf8(name), 0644)
              .handle();
    }
    byte[] bytes = content(name, mebibytes * MIB);
    for (int at = 0; at < bytes.length; at += MIB) {
      mount.vfs.writes().writeFully(handle, at, ByteBuffer.wrap(bytes, at, MIB).slice());
    }
    mount.vfs.handles().release(handle);
  }

  private void remove(String... names) throws IOException {
    for (String name : names) {
      mount.vfs.entries().unlink(InodeId.ROOT, ByteString.copyFromUtf8(name));
    }
    mount.meta.heartbeatNow();
  }

  private byte[] read(String name) throws IOException {
    long handle = mount.vfs.handles().open(inode(name), OpenMode.READ).handle();
    try {
      byte[] bytes = new byte[(int) mount.vfs.attributes().get(inode(name)).length()];
      for (int at = 0; at < bytes.length; at += MIB) {
        int length = Math.min(MIB, bytes.length - at);
        mount.vfs.reads().read(handle, at, ByteBuffer.wrap(bytes, at, length).slice());
      }
      return bytes;
    } finally {
      mount.vfs.handles().release(handle);
    }
  }

  private void assertIntact(String... names) throws IOException {
    for (String name : names) {
      byte[] bytes = read(name);
      assertThat(bytes.length).as(name).isPositive();
      assertThat(Arrays.mismatch(bytes, content(name, bytes.length))).as(name).isEqualTo(-1);
    }
  }

  private void assertLost(String name) {
    assertThatThrownBy(() -> read(name))
        .isInstanceOfSatisfying(
            ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.EIO))
        .hasMessageContaining("may have been overwritten or reused");
  }
}
