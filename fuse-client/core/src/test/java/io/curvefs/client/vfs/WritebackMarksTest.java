package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.MessageLite;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.testing.FaultyLink;
import io.curvefs.client.testing.LossySegments;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.fault.FaultyObjectStore.Operation;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Timestamp;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** When a mount with a journal sets pending marks, and how they end. */
class WritebackMarksTest extends WritebackFixture {
  private static final byte[] CONTENT = random(1, 5_000_000);

  private long create(String file) throws IOException {
    return mount.vfs.handles().createOpen(CALLER, mount.vfs.root(), name(file), 0644).handle();
  }

  private List<PendingWrite> marks(InodeId file) throws IOException {
    return other.namespace.freshAttributes(file).pending();
  }

  private void rename(String from, String to) throws IOException {
    mount.vfs.entries().rename(mount.vfs.root(), name(from), mount.vfs.root(), name(to));
  }

  private List<Double> requests(String... operations) {
    return List.of(operations).stream().map(mount::requests).toList();
  }

  private void assertIsLost(InodeId file) {
    assertThatThrownBy(() -> read(other, file))
        .isInstanceOfSatisfying(
            ErrorCodeException.class,
            e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.EHOSTDOWN));
  }

  @Test
  void a_save_by_rename_takes_three_mutations_and_no_upload() throws Exception {
    objects.hold(Operation.PUT);
    long handle = create("temporary");
    InodeId file = mount.vfs.handles().inodeOf(handle);
    mount.vfs.writes().write(handle, 0, ByteBuffer.wrap(CONTENT));
    mount.vfs.writes().flush(handle);
    mount.vfs.writes().flushOnClose(handle);
    mount.vfs.handles().release(handle);
    rename("temporary", "final");

    assertThat(requests("CREATE", "MARK_PENDING", "RENAME", "SET_ATTRIBUTES", "COMMIT"))
        .containsExactly(1.0, 1.0, 1.0, 0.0, 0.0);
    assertThat(lengthElsewhere(file)).isEqualTo(CONTENT.length);
    assertThat(read(mount, file)).isEqualTo(CONTENT);
    Attributes marked = other.namespace.freshAttributes(file);

    awaitUploaded();
    assertThat(requests("MARK_PENDING", "COMMIT")).containsExactly(1.0, 1.0);
    assertThat(read(other, file)).isEqualTo(CONTENT);
    assertThat(other.namespace.freshAttributes(file))
        .usingRecursiveComparison()
        .comparingOnlyFields("mtimeSeconds", "mtimeNanos", "ctimeSeconds", "ctimeNanos")
        .isEqualTo(marked);
  }

  @Test
  void rename_and_link_mark_a_file_that_is_still_open() throws Exception {
    objects.hold(Operation.PUT);
    long handle = create("temporary");
    InodeId file = mount.vfs.handles().inodeOf(handle);
    mount.vfs.writes().write(handle, 0, ByteBuffer.wrap(CONTENT, 0, 100_000));
    rename("temporary", "final");
    assertThat(lengthElsewhere(file)).isEqualTo(100_000);

    mount.vfs.writes().write(handle, 0, ByteBuffer.wrap(CONTENT));
    mount.vfs.entries().link(file, mount.vfs.root(), name("link"));
    assertThat(lengthElsewhere(file)).isEqualTo(CONTENT.length);
    mount.vfs.handles().release(handle);
    assertThat(mount.requests("MARK_PENDING")).isEqualTo(2);
    awaitUploaded();
  }

  @Test
  void a_time_set_after_the_mark_survives_the_commit() throws Exception {
    objects.hold(Operation.PUT);
    InodeId file = write("file", CONTENT);
    other.vfs.attributes().set(set(file).setMtime(Timestamp.newBuilder().setSeconds(1_000_000)));
    awaitUploaded();
    assertThat(other.namespace.freshAttributes(file).mtimeSeconds()).isEqualTo(1_000_000);
  }

  @Test
  void a_truncation_on_another_mount_drops_the_marked_blocks_before_their_upload()
      throws Exception {
    shut();
    InodeId file = write("file", CONTENT);
    other.vfs.attributes().set(set(file).setLength(0));

    assertThat(read(mount, file)).isEmpty();
    assertThat(staged().blocks()).isZero();
    overwrite(file, 0, random(2, 100_000));
    awaitUploaded();
    assertThat(read(other, file)).isEqualTo(random(2, 100_000));
  }

  @Test
  void concurrent_stats_on_the_writer_both_see_a_truncation_on_another_mount() throws Exception {
    shut();
    InodeId file = write("file", CONTENT);
    FileIo open = mount.data.find(file);
    other.vfs.attributes().set(set(file).setLength(0));

    Attributes slower =
        open.withUncommitted(
            () -> open.withUncommitted(() -> mount.namespace.freshAttributes(file)));

    assertThat(slower.length()).isZero();
  }

  @Test
  void the_next_mount_sees_a_truncation_on_another_mount_during_its_recovery() throws Exception {
    shut();
    InodeId file = write("file", random(2, 100_000));
    try (FaultyLink link = new FaultyLink(cluster)) {
      CompletableFuture<Runnable> held = link.holdReply(WritebackMarksTest::readsWatermarks);
      crashAndConnectThrough(link);
      Runnable deliver = held.get();
      other.vfs.attributes().set(set(file).setLength(0));
      deliver.run();

      assertThat(read(mount, file)).hasSize(0);
      assertThat(staged().blocks()).isZero();
      crash(true);
    }
  }

  @Test
  void a_slow_stat_does_not_make_the_writer_miss_the_next_truncation() throws Exception {
    try (FaultyLink link = new FaultyLink(cluster)) {
      crashAndConnectThrough(link);
      InodeId file = write("file", random(2, 200_000));
      mount.vfs.handles().open(file, OpenMode.WRITE); // keeps the file's state between writes
      other.vfs.attributes().set(set(file).setLength(0));
      mount.namespace.freshAttributes(file);
      CompletableFuture<Runnable> held = link.holdReply(WritebackMarksTest::readsWatermarks);
      FutureTask<Attributes> slow = new FutureTask<>(() -> mount.vfs.attributes().get(file));
      new Thread(slow).start();
      Runnable deliver = held.get();
      assertThat(read(mount, file)).isEmpty();
      overwrite(file, 0, random(3, 100_000));
      deliver.run();
      slow.get();

      other.vfs.attributes().set(set(file).setLength(0));
      assertThat(read(mount, file)).hasSize(0);
      crash(true);
    }
  }

  private static boolean readsWatermarks(MessageLite request) {
    return request instanceof ReadRequest read && read.hasGetChunks();
  }

  private void crashAndConnectThrough(FaultyLink link) throws IOException {
    cluster.connectThrough(link.address());
    try {
      crash(true);
    } finally {
      cluster.connectThrough(null);
    }
  }

  @Test
  void a_late_commit_does_not_undo_a_discard_and_later_writes_are_committed() throws Exception {
    objects.hold(Operation.PUT);
    long handle = create("file");
    InodeId file = mount.vfs.handles().inodeOf(handle);
    mount.vfs.writes().write(handle, 0, ByteBuffer.wrap(CONTENT));
    mount.vfs.writes().flush(handle);
    other.namespace.content().discardPending(file, List.of(marks(file).get(0).getWriter()));
    mount.vfs.writes().write(handle, 0, ByteBuffer.wrap(random(2, 100_000)));
    mount.vfs.handles().release(handle);

    awaitUploaded();
    assertThat(marks(file)).isEmpty();
    assertThat(read(other, file)).isEqualTo(random(2, 100_000));
    assertThat(read(mount, file)).isEqualTo(random(2, 100_000));
  }

  @Test
  void the_next_mount_ends_the_marks_of_earlier_writers_without_repeating_them() throws Exception {
    shut();
    InodeId file = write("file", random(2, 100_000));
    crash(true);
    overwrite(file, 0, CONTENT);
    assertThat(mount.requests("MARK_PENDING")).isEqualTo(1);
    assertThat(marks(file)).hasSize(2);

    crash(false);
    assertThat(read(other, file)).isEqualTo(CONTENT);
    assertThat(marks(file)).isEmpty();
  }

  @Test
  void the_close_of_a_sixth_writer_does_not_wait_for_the_store() throws Exception {
    shut();
    InodeId file = write("file", new byte[0]);
    for (int writer = 0; writer < 5; writer++) {
      overwrite(file, 0, random(writer, 100_000));
      crash(true);
    }
    overwrite(file, 0, random(9, 100_000));
    assertThat(marks(file)).hasSize(6);
    awaitUploaded();
    assertThat(read(other, file)).isEqualTo(random(9, 100_000));
  }

  /** As release 0.5 leaves it. */
  @Test
  void a_journal_without_marks_is_uploaded() throws Exception {
    shut();
    long handle = create("file");
    InodeId file = mount.vfs.handles().inodeOf(handle);
    mount.vfs.writes().write(handle, 0, ByteBuffer.wrap(CONTENT));
    assertThat(mount.data.flushAll()).isEmpty();

    crash(true);
    assertThat(read(mount, file)).isEqualTo(CONTENT);
    assertThat(marks(file)).isEmpty();
    awaitUploaded();
    assertThat(read(other, file)).isEqualTo(CONTENT);
  }

  @Test
  @Tag("extended")
  void an_old_copy_of_the_journal_does_not_keep_readers_waiting_for_newer_data() throws Exception {
    shut();
    InodeId copied = write("copied", random(2, 100_000));
    InodeId extended = write("extended", random(3, 100_000));
    LossySegments copy = segments.copy();
    overwrite(extended, 100_000, random(4, 100_000));
    InodeId missing = write("missing", CONTENT);

    crashBackTo(copy);
    assertThat(read(other, copied)).isEqualTo(random(2, 100_000));
    assertIsLost(extended);
    assertIsLost(missing);
  }

  @Test
  @Tag("extended")
  void a_file_whose_first_blocks_are_deleted_from_the_journal_is_lost_and_not_zeros()
      throws Exception {
    shut();
    InodeId file = write("file", random(2, 9_000_000));
    InodeId intact = write("intact", CONTENT);
    LossySegments left = segments.copy();
    left.delete(left.list().get(0));

    crashBackTo(left);
    awaitUploaded();
    assertIsLost(file);
    assertThat(read(other, intact)).isEqualTo(CONTENT);
  }

  @Test
  void a_replaced_file_is_still_uploaded_after_a_crash() throws Exception {
    shut();
    InodeId replaced = write("file", random(2, 100_000));
    write("temporary", random(3, 100_000));
    rename("temporary", "file");
    mount.meta.opens().reportNow();

    crash(true);
    awaitThat("both uploads to fail", () -> staged().failures() >= 2);
    assertThat(staged().files()).isEqualTo(2);
    assertThat(marks(replaced)).hasSize(1);
    awaitUploaded();
    assertThat(mount.requests("COMMIT")).isEqualTo(2);
  }
}
