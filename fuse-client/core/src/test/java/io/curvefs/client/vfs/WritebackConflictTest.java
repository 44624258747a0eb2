package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.file.writeback.journal.Journal;
import io.curvefs.client.file.writeback.journal.NewBlock;
import io.curvefs.client.testing.FaultyLink;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.testing.LossySegments;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.id.SliceId;
import io.curvefs.objectstore.fault.FaultyObjectStore.Operation;
import io.curvefs.proto.BlockPlacement;
import io.curvefs.proto.Extent;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A journal never overwrites what another mount has written or truncated since. */
@Tag("extended")
class WritebackConflictTest extends WritebackFixture {
  private static final byte[] OLD = random(1, 5_000_000);
  private static final byte[] NEW = random(2, 200_000);

  private InodeId file;

  /** The other mount's handle, which predates all marks. */
  private long theirs;

  @BeforeEach
  void create() throws Exception {
    theirs = other.vfs.handles().createOpen(CALLER, other.vfs.root(), name("file"), 0644).handle();
    file = other.vfs.handles().inodeOf(theirs);
    awaitThat(
        "the leader orders writes",
        () -> {
          other.vfs.attributes().set(set(file).setLength(0));
          return other.meta.reads().chunks(file, 0, 1).getInodes(0).hasHistory();
        });
    objects.hold(Operation.PUT);
  }

  private long journalWithoutFsync() throws IOException {
    long handle = mount.vfs.handles().open(file, OpenMode.WRITE).handle();
    mount.vfs.writes().writeFully(handle, 0, ByteBuffer.wrap(OLD));
    assertThat(mount.data.flushAll()).isEmpty();
    return handle;
  }

  private void writeElsewhere(boolean truncates, int offset) throws IOException {
    if (truncates) {
      other.vfs.attributes().set(set(file).setLength(0));
    }
    other.vfs.writes().writeFully(theirs, offset, ByteBuffer.wrap(NEW));
    other.vfs.writes().flush(theirs);
  }

  private static byte[] both(int offset) {
    byte[] both = Arrays.copyOf(OLD, Math.max(OLD.length, offset + NEW.length));
    System.arraycopy(NEW, 0, both, offset, NEW.length);
    return both;
  }

  private void assertEndsAs(byte[] expected) throws Exception {
    awaitUploaded();
    for (LocalMount where : List.of(mount, other)) {
      assertThat(Arrays.mismatch(read(where, file), expected)).isEqualTo(-1);
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void a_crashed_save_leaves_a_newer_one_alone(boolean truncates) throws Exception {
    journalWithoutFsync();
    writeElsewhere(truncates, 0);
    var saved = other.meta.reads().chunks(file, 0, 1).getInodes(0);

    crash(true);
    assertThat(Arrays.mismatch(read(mount, file), NEW)).isEqualTo(-1);
    awaitThat("the journal empties without the store", () -> staged().blocks() == 0);
    assertEndsAs(NEW);
    assertThat(other.meta.reads().chunks(file, 0, 1).getInodes(0).getMtime())
        .isEqualTo(saved.getMtime());
    assertThat(staged().damaged()).singleElement().asString().contains("5000000 bytes");
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void a_save_during_the_upload_of_a_recovered_journal_survives(boolean truncates)
      throws Exception {
    journalWithoutFsync();
    crash(true);
    assertThat(read(mount, file).length).isEqualTo(OLD.length);
    writeElsewhere(truncates, 0);
    assertEndsAs(NEW);
  }

  /** A new worker reconciles its journal while it starts, before it inherits the handles. */
  @Test
  void a_dropped_save_is_remembered_until_its_file_is_opened() throws Exception {
    journalWithoutFsync();
    writeElsewhere(true, 0);
    crash(false);
    awaitUploaded();
    assertThat(read(other, file)).isEqualTo(NEW);

    var inherited = mount.data.open(file);
    assertThat(inherited.failures()).isPositive();
    mount.data.close(inherited);
    assertThat(mount.data.find(file)).isNull();
  }

  @Test
  void a_crashed_save_does_not_undo_a_partial_truncation() throws Exception {
    journalWithoutFsync();
    other.vfs.attributes().set(set(file).setLength(1000));
    crash(false);
    assertEndsAs(new byte[1000]);
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void fsynced_data_heals_around_a_later_write(boolean crashes) throws Exception {
    overwrite(file, 0, OLD);
    writeElsewhere(false, 4_100_000);
    if (crashes) {
      crash(true);
    }
    assertThat(Arrays.mismatch(read(mount, file), both(4_100_000))).isEqualTo(-1);
    assertEndsAs(both(4_100_000));
  }

  @Test
  void a_returning_journal_writes_into_a_hole_that_compaction_has_filled() throws Exception {
    byte[] expected = Arrays.copyOf(NEW, 40 * 1024 - 2);
    overwrite(file, 0, Arrays.copyOf(OLD, expected.length));
    for (int at = 0; at < expected.length; at += 1024) {
      other.vfs.writes().writeFully(theirs, at, ByteBuffer.wrap(NEW, at, 1022));
      if (at > 0) {
        System.arraycopy(OLD, at - 2, expected, at - 2, 2);
      }
    }
    other.vfs.writes().flush(theirs);
    awaitThat(
        "the holes are filled",
        () -> other.meta.reads().chunks(file, 0, 1).getInodes(0).getAllocated() == expected.length);
    assertThat(staged().blocks()).isOne();

    crash(false);

    assertEndsAs(expected);
  }

  @Test
  void unmarked_data_of_a_live_rank_heals_beside_that_of_another() throws Exception {
    journalWithoutFsync();
    writeElsewhere(false, OLD.length);
    crashWorker();
    assertEndsAs(both(OLD.length));
  }

  @Test
  void an_fsync_wins_over_an_earlier_change_that_its_mount_had_not_seen() throws Exception {
    long handle = mount.vfs.handles().open(file, OpenMode.WRITE).handle();
    writeElsewhere(true, 0);
    mount.vfs.writes().writeFully(handle, 0, ByteBuffer.wrap(OLD));
    mount.vfs.writes().flush(handle);
    crash(false);
    assertEndsAs(OLD);
  }

  private void expireSession() throws IOException {
    SessionId session = mount.meta.session();
    try (FaultyLink link = new FaultyLink(cluster)) {
      link.expire(session, mount.meta.fileSystem());
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void an_fsync_after_a_partition_fails_if_the_file_was_rewritten(boolean truncates)
      throws Exception {
    long handle = journalWithoutFsync();
    expireSession();
    writeElsewhere(truncates, 0);
    objects.heal();
    assertThatThrownBy(() -> mount.vfs.writes().flush(handle)).isInstanceOf(IOException.class);
    assertEndsAs(NEW);
  }

  @Test
  void an_fsync_after_a_partition_needs_no_upload_if_the_file_is_unchanged() throws Exception {
    long handle = journalWithoutFsync();
    expireSession();
    mount.vfs.writes().flush(handle);
    assertThat(mount.requests("COMMIT")).isZero();
    assertEndsAs(OLD);
  }

  private LossySegments journalOfEarlierRelease(int length) throws IOException {
    LossySegments disk = new LossySegments();
    long slice = SliceId.of(mount.meta.session(), 1).value();
    Extent extent =
        Extent.newBuilder().setSlice(slice).setLength(length).setSliceLength(length).build();
    UUID uuid = UUID.fromString(mount.meta.fileSystem().getUuid());
    try (Journal journal =
        Journal.open(
            disk, uuid, 32 << 20, true, WallClock.SYSTEM, mount.meta.scheduler(), () -> {})) {
      var block =
          new NewBlock(
              file,
              new SliceBlockId(slice, 0, length),
              0,
              List.of(extent),
              length,
              WallClock.SYSTEM.now(),
              -1,
              -1,
              BlockPlacement.AT_OFFSET,
              -1,
              0);
      assertThat(journal.append(block, List.of(ByteBuffer.wrap(OLD, 0, length)), failure -> {}))
          .isPresent();
    }
    return disk.copy();
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void a_journal_of_an_earlier_release_is_set_aside_if_the_file_was_rewritten(boolean truncates)
      throws Exception {
    LossySegments earlier = journalOfEarlierRelease(300_000);
    writeElsewhere(truncates, 0);
    crashBackTo(earlier);
    assertEndsAs(NEW);
    assertThat(staged().damaged())
        .singleElement()
        .asString()
        .contains("300000 bytes", "another mount has changed");
  }

  @Test
  void a_journal_of_an_earlier_release_heals_a_file_whose_mode_has_changed() throws Exception {
    LossySegments earlier = journalOfEarlierRelease(300_000);
    other.vfs.attributes().set(set(file).setMode(0600));
    crashBackTo(earlier);
    assertEndsAs(Arrays.copyOf(OLD, 300_000));
  }
}
