package io.curvefs.metaserver.backup;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.objectstore.BackupHistory;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.fault.FaultyObjectStore;
import io.curvefs.objectstore.fault.FaultyObjectStore.Operation;
import io.curvefs.objectstore.testing.MemoryObjectStore;
import io.curvefs.proto.BackupHeader;
import io.curvefs.proto.BackupRow;
import io.curvefs.proto.BackupRows;
import io.curvefs.proto.BucketKeys;
import io.curvefs.proto.BucketOptions;
import io.curvefs.proto.CompletedBackup;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.PreparedTransaction;
import io.curvefs.proto.Site;
import io.curvefs.proto.SourceUsers;
import io.curvefs.proto.TransactionId;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.Iterator;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class BucketBackupsTest {
  private static final String FS_UUID = "3fa85f64-5717-4562-b3fc-2c963f66afa6";
  private static final Instant TIME = Instant.parse("2026-12-28T21:19:00.123Z");
  private static final String NAME = BucketBackups.nextName(TIME, List.of());
  private static final String PREFIX = FS_UUID + "/meta/20261228T211900.123Z/";
  private static final BackupHeader HEADER =
      BackupHeader.newBuilder().setClusterUuid("c").setFormatVersion(7).addGroups(1).build();

  private final MemoryObjectStore memory = new MemoryObjectStore();
  private final FaultyObjectStore store = new FaultyObjectStore(memory, 1);
  private final BucketBackups bucket = new BucketBackups(store, FS_UUID);

  private static BackupRow row(byte[] key, ByteString value) {
    return BackupRow.newBuilder().setKey(ByteString.copyFrom(key)).setValue(value).build();
  }

  private static List<BackupRow> incompressibleRows(int parts) {
    Random random = new Random(1);
    List<BackupRow> rows = new ArrayList<>();
    byte[] block = new byte[PartOutputStream.PART_BYTES / 32];
    for (int i = 1; i < parts * 32; i++) {
      random.nextBytes(block);
      rows.add(row(RowKeys.inlineBlock(1, i, i), ByteString.copyFrom(block)));
    }
    return rows;
  }

  private void write(List<BackupRow> rows) throws IOException {
    try (BucketBackupWriter writer =
        new BucketBackupWriter(Scheduler.SYSTEM, bucket, NAME, 1, HEADER)) {
      writer.add(1, rows);
      writer.finish();
      writer.publish();
    }
  }

  private List<BackupRow> read() throws IOException {
    List<BackupRow> rows = new ArrayList<>();
    try (InputStream in = bucket.open(bucket.list().get(0))) {
      BackupReader reader = new BackupReader(in, NAME);
      for (BackupRows batch = reader.next(); batch != null; batch = reader.next()) {
        rows.addAll(batch.getRowsList());
      }
    }
    return rows;
  }

  private void put(String key, byte[] bytes) throws IOException {
    memory.delete(List.of(key));
    memory.putAndWait(key, List.of(ByteBuffer.wrap(bytes)));
  }

  @Test
  void the_format_is_frozen() throws IOException {
    byte[] part =
        HexFormat.of()
            .parseHex(
                "1f8b0800000000000203730e0d0a73750b766260606001622edb3b871672717031264b31"
                    + "3256b0034524727b3e070a8971300a0971f10a0005181920804988b10ca4eb84c10a6d29"
                    + "260e46009bd8935c4a000000");
    byte[] manifest =
        HexFormat.of()
            .parseHex(
                "435552564546534d0000000100000017ee4b20020a080a01631a01017807120208011854"
                    + "20808080012801");
    put(PREFIX + "000000", part);
    put(PREFIX + "manifest", manifest);

    assertThat(read()).containsExactly(row(RowKeys.inode(1, 2), ByteString.copyFromUtf8("v")));
    assertThat(BackupManifestCodec.encode(bucket.manifest(bucket.list().get(0))).array())
        .isEqualTo(manifest);
    assertThat(bucket.list().get(0).time()).isEqualTo(TIME);
  }

  @Test
  @Tag("extended")
  void a_bounded_number_of_parts_is_uploaded_in_parallel() throws Exception {
    int bytes = (PartOutputStream.PUTS_MAX + 2) * PartOutputStream.PART_BYTES;
    store.hold(Operation.PUT);
    FutureTask<Long> written =
        new FutureTask<>(
            () -> {
              // Without the compression, the writer can wait only for an upload.
              PartOutputStream parts = new PartOutputStream(Scheduler.SYSTEM, bucket, "parts");
              parts.write(new byte[bytes]);
              return parts.finish();
            });
    Thread writer = new Thread(written);
    writer.start();
    while (writer.isAlive() && writer.getState() != Thread.State.WAITING) {
      writer.join(10);
    }
    assertThat(store.held(Operation.PUT)).isEqualTo(PartOutputStream.PUTS_MAX);

    store.heal();
    assertThat(written.get()).isEqualTo(bytes);
  }

  @Test
  @Tag("extended")
  void a_backup_of_more_parts_than_are_uploaded_at_once_is_read_back() throws Exception {
    List<BackupRow> rows = incompressibleRows(PartOutputStream.PUTS_MAX + 2);

    write(rows);

    assertThat(bucket.list().get(0).parts()).hasSize(PartOutputStream.PUTS_MAX + 2);
    assertThat(read()).isEqualTo(rows);
  }

  @Test
  void a_failed_upload_leaves_no_object() {
    store.failNth(Operation.PUT, 2, Kind.FULL);
    assertThatThrownBy(() -> write(incompressibleRows(3))).isInstanceOf(IOException.class);
    assertThat(memory.keys()).isEmpty();
  }

  @Test
  void the_parts_of_an_unconfirmed_backup_stay_while_its_manifest_can_arrive() throws IOException {
    put(PREFIX + "notes.txt", new byte[1]);
    store.loseReplyOfNth(Operation.PUT, 2, Kind.UNREACHABLE);
    assertThatThrownBy(() -> write(List.of())).isInstanceOf(IOException.class);
    assertThat(bucket.list()).isEmpty();

    Instant retry = TIME.plus(Duration.ofHours(5)); // the failed attempt may have run until then
    thinAndAdd(retry);
    thinAndAdd(retry.plus(Duration.ofMinutes(59)));
    assertThat(memory.keys()).contains(PREFIX + "000000");

    thinAndAdd(retry.plus(Duration.ofMinutes(61)));
    assertThat(memory.keys())
        .filteredOn(key -> key.startsWith(PREFIX))
        .containsExactly(PREFIX + "notes.txt");
  }

  private static FileSystem.Builder createdAt(Instant time) {
    return FileSystem.newBuilder().setUuid(FS_UUID).setCreated(WallClock.of(time));
  }

  private Optional<String> findLater(FileSystem.Builder first, FileSystem.Builder then)
      throws IOException {
    Iterator<FileSystem.Builder> rows = List.of(first).iterator();
    return BackupHistory.findLater(store, () -> (rows.hasNext() ? rows.next() : then).build());
  }

  @Test
  void only_a_complete_backup_that_the_row_does_not_know_is_a_later_history() throws IOException {
    FileSystem.Builder restored = createdAt(TIME.minusSeconds(1));
    put(PREFIX + "000000", new byte[1]);
    assertThat(findLater(restored, restored)).isEmpty();
    put(PREFIX + "manifest", new byte[1]);
    assertThat(findLater(restored, restored)).contains(NAME);

    FileSystem.Builder writing =
        restored.clone().setBucketBackup(CompletedBackup.newBuilder().setStarted(NAME));
    FileSystem.Builder ofOldRelease =
        restored.clone().setBucketBackup(CompletedBackup.newBuilder().setName(NAME));
    FileSystem.Builder loaded = createdAt(TIME.plusSeconds(1));
    assertThat(findLater(writing, writing)).isEmpty();
    assertThat(findLater(ofOldRelease, ofOldRelease)).isEmpty();
    assertThat(findLater(loaded, loaded)).isEmpty();
    assertThat(findLater(restored, writing)).as("written during the listing").isEmpty();

    thinAndAdd(TIME.plusSeconds(5));
    assertThat(findLater(restored, writing)).contains("20261228T211905.123Z");
  }

  @Test
  void the_advice_to_recover_names_the_endpoint() {
    FileSystem.Builder restored = createdAt(TIME);
    restored.getObjectStoreBuilder().setBucket("data");
    String command = "'curvefs recover s3://data " + FS_UUID;
    assertThat(BackupHistory.explain(restored.build(), NAME)).contains(command + "'");

    restored.getObjectStoreBuilder().setEndpoint("https://s3.test");
    assertThat(BackupHistory.explain(restored.build(), NAME))
        .contains(command + " --endpoint https://s3.test'");
  }

  @Test
  void damage_to_any_byte_is_detected() throws IOException {
    write(List.of(row(RowKeys.inode(1, 2), ByteString.EMPTY)));
    for (String key : memory.keys()) {
      byte[] intact = memory.bytes(key);
      int gzipHeader = key.endsWith("manifest") ? 0 : 10;
      for (int at = gzipHeader; at < intact.length; at++) {
        byte[] damaged = intact.clone();
        damaged[at] = (byte) ~damaged[at];
        put(key, damaged);
        assertThatThrownBy(this::read, "%s, byte %d", key, at).isInstanceOf(IOException.class);
      }
      put(key, intact);
    }
  }

  @Test
  void secrets_unknown_fields_and_other_file_systems_are_left_out() throws IOException {
    ByteString secret = ByteString.copyFromUtf8("SECRET");
    ByteString unknownField = ByteString.fromHex("fa7f06").concat(secret);
    ObjectStoreConfig keys =
        ObjectStoreConfig.parseFrom(unknownField).toBuilder()
            .setBucket("data")
            .setAccessKey("SECRET")
            .setSecretKey("SECRET")
            .setOptions(BucketOptions.parseFrom(unknownField).toBuilder().setSse("s3"))
            .build();
    FileSystem fileSystem =
        FileSystem.parseFrom(unknownField).toBuilder()
            .setObjectStore(keys)
            .setBackupIntervalSeconds(60)
            .setReadOnlyKeys(BucketKeys.newBuilder().setAccessKey("SECRET").setSecretKey("SECRET"))
            .addSites(Site.parseFrom(unknownField).toBuilder().setName("oslo").setReplica(keys))
            .addSources(
                ImportSource.parseFrom(unknownField).toBuilder()
                    .setStore(keys)
                    .setNonce(secret)
                    .setToken(7)
                    .setUsers(SourceUsers.newBuilder().addGids(50)))
            .build();
    TransactionId id = TransactionId.getDefaultInstance();
    BackupRow prepared =
        row(
            RowKeys.prepared(id, 0),
            PreparedTransaction.newBuilder().setFileSystem(1).build().toByteString());
    BackupRow decision = row(RowKeys.decision(id), ByteString.EMPTY);

    write(
        List.of(
            prepared,
            decision,
            row(
                RowKeys.prepared(id, 1),
                PreparedTransaction.newBuilder()
                    .setFileSystem(2)
                    .build()
                    .toByteString()
                    .concat(unknownField)),
            row(RowKeys.inode(2, 1), secret),
            row(RowKeys.cluster(), unknownField),
            row(RowKeys.fileSystem(1), fileSystem.toByteString()),
            row(RowKeys.fileSystem(2), secret),
            row(RowKeys.liveSession(1), secret),
            row(RowKeys.token(1), secret),
            row(RowKeys.clusterKey(), secret)));

    assertThat(read())
        .hasSize(4)
        .contains(prepared, decision)
        .noneMatch(row -> row.toByteString().toString(ISO_8859_1).contains("SECRET"));
    FileSystem stored = bucket.manifest(bucket.list().get(0)).getFileSystem();
    assertThat(stored.toByteString().toString(ISO_8859_1)).doesNotContain("SECRET");
    assertThat(stored.getBackupIntervalSeconds()).isEqualTo(60);
    assertThat(stored.getSources(0).getToken()).isEqualTo(7);
    assertThat(stored.getSites(0).getReplica().getBucket()).isEqualTo("data");
    assertThat(stored.getSources(0).getUsers().getGidsList()).containsExactly(50);
    assertThat(stored.getObjectStore().getOptions().getSse()).isEqualTo("s3");
    assertThat(stored.getSources(0).getStore().getAccessKey())
        .isEqualTo(BucketBackupRows.OMITTED_KEY);
  }

  private void thinAndAdd(Instant time) throws IOException {
    List<BucketBackups.Listed> existing = bucket.listAll();
    bucket.delete(BackupThinning.obsolete(existing, time));
    put(bucket.manifestKey(BucketBackups.nextName(time, List.of())), new byte[1]);
  }

  @Test
  @Tag("extended")
  void backups_are_thinned_by_age_and_a_burst_displaces_no_old_one() throws IOException {
    Instant end = Instant.parse("2027-03-01T12:00:00Z");
    for (int hours = 100 * 24; hours >= 0; hours--) {
      thinAndAdd(end.minus(Duration.ofHours(hours)));
    }
    for (int seconds = 1; seconds <= 100; seconds++) {
      thinAndAdd(end.plusSeconds(seconds));
    }

    List<Long> hours =
        bucket.list().stream()
            .map(backup -> Duration.between(backup.time(), end).toHours())
            .toList();
    assertThat(hours).filteredOn(age -> age == 0).hasSize(5);
    assertThat(hours).filteredOn(age -> age > 0 && age <= 24).hasSize(23);
    assertThat(hours).filteredOn(age -> age > 24 && age <= 14 * 24).hasSize(13);
    assertThat(hours).filteredOn(age -> age > 14 * 24).hasSize(11).allMatch(age -> age <= 91 * 24);
  }

  @Test
  void a_new_backup_sorts_last_although_the_clock_went_back() {
    assertThat(BucketBackups.nextName(TIME.minusSeconds(9999), List.of(NAME))).isGreaterThan(NAME);
  }
}
