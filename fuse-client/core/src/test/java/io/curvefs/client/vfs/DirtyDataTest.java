package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.file.writeback.journal.JournalSegmentDirectory;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.session.HeldFileLocks;
import io.curvefs.client.meta.trash.TrashClient;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.ServerId;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.fault.FaultyObjectStore;
import io.curvefs.objectstore.fault.FaultyObjectStore.Operation;
import io.curvefs.posix.LockList;
import io.curvefs.proto.FileLock;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Comparator;
import java.util.concurrent.FutureTask;
import java.util.stream.Stream;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;

/** Data that write accepted becomes durable, or every later write, fsync and close fails. */
class DirtyDataTest extends WritebackFixture {
  private static final int MIB = 1 << 20;
  private static final int BUFFER_BYTES = 16 * MIB;

  private long handle;
  private InodeId file = InodeId.ROOT;

  /** The ways from memory to the bucket. */
  enum Mode {
    DEFAULT,
    WRITEBACK_WITH_FAILING_JOURNAL
  }

  private void create(Mode mode, MetaOptions options) throws IOException {
    if (mode == Mode.DEFAULT) {
      mount.close();
      mount = new LocalMount(cluster, fileSystem, options, BUFFER_BYTES, this::faulty);
    } else {
      segments.failForces(true);
    }
    create();
  }

  private ObjectStore faulty(ObjectStore store) {
    objects = new FaultyObjectStore(store, 1);
    return objects;
  }

  private void create() throws IOException {
    handle = mount.vfs.handles().createOpen(CALLER, mount.vfs.root(), name("tmp"), 0644).handle();
    file = mount.vfs.handles().inodeOf(handle);
  }

  private void write(byte[] content, int from, int to) throws IOException {
    mount.vfs.writes().write(handle, from, ByteBuffer.wrap(content, from, to - from));
  }

  private void rename() throws IOException {
    mount.vfs.entries().rename(mount.vfs.root(), name("tmp"), mount.vfs.root(), name("published"));
  }

  private void assertNothingIsAcknowledged() {
    for (int i = 0; i < 2; i++) {
      assertThatThrownBy(() -> mount.vfs.writes().flushOnClose(handle))
          .isInstanceOf(ErrorCodeException.class);
      assertThatThrownBy(() -> mount.vfs.writes().flush(handle))
          .isInstanceOf(ErrorCodeException.class);
      assertThatThrownBy(this::rename).isInstanceOf(ErrorCodeException.class);
    }
  }

  private void assertClosesWith(byte[] content) throws IOException {
    mount.vfs.writes().flush(handle);
    mount.vfs.writes().flushOnClose(handle);
    mount.vfs.handles().release(handle);
    assertThat(Arrays.mismatch(read(other, file), content)).isEqualTo(-1);
  }

  @ParameterizedTest
  @EnumSource
  void fsync_close_and_rename_fail_until_the_data_is_durable(Mode mode) throws IOException {
    create(mode, MetaOptions.DEFAULTS);
    byte[] content = random(1, 6 * MIB);
    objects.failOften(Operation.PUT, 1, ObjectStoreException.Kind.ACCESS_DENIED);
    write(content, 0, 5 * MIB);
    assertNothingIsAcknowledged();
    write(content, 5 * MIB, content.length);
    ByteBuffer dirty = ByteBuffer.allocate(content.length);
    mount.vfs.reads().read(handle, 0, dirty);
    assertThat(Arrays.mismatch(dirty.array(), content)).isEqualTo(-1);

    objects.heal();
    rename();
    assertClosesWith(content);
  }

  @ParameterizedTest
  @EnumSource
  void a_failed_upload_is_retried_in_the_background(Mode mode) throws Exception {
    create(mode, MetaOptions.DEFAULTS);
    byte[] content = random(2, 4 * MIB);
    objects.failNth(Operation.PUT, 1, ObjectStoreException.Kind.UNREACHABLE);
    write(content, 0, content.length);
    awaitThat("the commit", () -> other.namespace.freshAttributes(file).length() > 0);
    assertClosesWith(content);
  }

  @ParameterizedTest
  @CsvSource({"FULL, ENOSPC", "OVER_QUOTA, EDQUOT"})
  @Tag("extended")
  void a_store_without_space_fails_fsync_and_write_with_its_errno_and_loses_nothing(
      ObjectStoreException.Kind kind, ErrorCode errno) throws IOException {
    create(Mode.DEFAULT, MetaOptions.DEFAULTS);
    byte[] content = random(3, BUFFER_BYTES + MIB);
    objects.failOften(Operation.PUT, 1, kind);
    write(content, 0, BUFFER_BYTES - 4 * MIB);
    write(content, BUFFER_BYTES - 4 * MIB, BUFFER_BYTES - MIB / 2);
    assertFailsWith(errno, () -> write(content, BUFFER_BYTES - MIB / 2, BUFFER_BYTES + MIB / 2));
    assertFailsWith(errno, () -> mount.vfs.writes().flush(handle));
    assertFailsWith(errno, () -> mount.vfs.writes().flushOnClose(handle));

    objects.heal();
    mount.vfs.writes().flush(handle);
    write(content, BUFFER_BYTES - MIB / 2, content.length);
    assertClosesWith(content);
  }

  @ParameterizedTest
  @EnumSource(names = {"FULL", "ACCESS_DENIED"})
  void fsync_retries_an_upload_that_was_sent_before_it_and_is_rejected(
      ObjectStoreException.Kind kind) throws Exception {
    create(Mode.DEFAULT, MetaOptions.DEFAULTS);
    byte[] content = random(10, 4 * MIB);
    objects.hold(Operation.PUT);
    objects.failNth(Operation.PUT, 1, kind);
    write(content, 0, content.length);
    awaitThat("the upload", () -> objects.held(Operation.PUT) == 1);
    FutureTask<Void> fsync =
        new FutureTask<>(
            () -> {
              mount.vfs.writes().flush(handle);
              return null;
            });
    Thread syncing = new Thread(fsync);
    syncing.start();
    awaitThat("a waiting fsync", () -> waitsForPendingBlocks(syncing));

    objects.release(Operation.PUT);
    fsync.get();
    assertThat(objects.fired(Operation.PUT)).isOne();
    assertClosesWith(content);
  }

  @Test
  @Tag("extended")
  void the_journal_keeps_acknowledged_data_while_the_store_is_full() throws Exception {
    write("old", random(1, 900));
    awaitUploaded();
    objects.failOften(Operation.PUT, 1, ObjectStoreException.Kind.FULL);
    byte[] content = random(2, 5 * MIB);
    InodeId kept = write("tmp", content);
    assertFailsWith(ErrorCode.ENOSPC, () -> mount.vfs.trees().drain(kept));
    write("unwanted", random(3, 900));
    mount.vfs.entries().unlink(mount.vfs.root(), name("unwanted"));
    mount.vfs.entries().unlink(mount.vfs.root(), name("old"));
    mount.meta.opens().reportNow();
    TrashClient trash = new TrashClient(mount.meta);
    trash.empty(trash.named(mount.vfs.root(), name("unwanted")));
    awaitThat("the removed file leaves the journal", () -> staged().files() == 1);
    assertThat(Arrays.mismatch(read(mount, kept), content)).isEqualTo(-1);

    awaitUploaded();
    assertThat(Arrays.mismatch(read(other, kept), content)).isEqualTo(-1);
  }

  private static void assertFailsWith(ErrorCode errno, ThrowingCallable call) {
    assertThatThrownBy(call)
        .isInstanceOfSatisfying(
            ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(errno));
  }

  @Test
  @Tag("extended")
  void a_write_that_finds_the_buffer_full_fails_and_adds_nothing() throws IOException {
    create(Mode.DEFAULT, MetaOptions.DEFAULTS);
    byte[] content = random(3, BUFFER_BYTES + MIB);
    objects.failOften(Operation.PUT, 1, ObjectStoreException.Kind.REJECTED);
    write(content, 0, BUFFER_BYTES - 4 * MIB);
    write(content, BUFFER_BYTES - 4 * MIB, BUFFER_BYTES - MIB / 2);
    assertThatThrownBy(() -> write(content, BUFFER_BYTES - MIB / 2, BUFFER_BYTES + MIB / 2))
        .hasMessageContaining("buffer is full");
    assertThat(mount.vfs.attributes().get(file).length()).isEqualTo(BUFFER_BYTES - MIB / 2);

    objects.heal();
    mount.vfs.writes().flush(handle);
    write(content, BUFFER_BYTES - MIB / 2, content.length);
    assertClosesWith(content);
  }

  @ParameterizedTest
  @EnumSource
  void the_last_close_frees_the_buffer_of_data_that_cannot_be_uploaded(Mode mode) throws Exception {
    create(mode, MetaOptions.DEFAULTS);
    shut();
    write(random(4, 5 * MIB), 0, 5 * MIB);
    assertNothingIsAcknowledged();
    mount.vfs.handles().release(handle);
    awaitThat("an empty buffer", () -> mount.buffer.bytesUsed() == 0);
    assertThat(read(mount, file)).isEmpty();
  }

  @Test
  void a_block_is_not_committed_before_the_bytes_that_were_appended_before_it() throws Exception {
    create(Mode.DEFAULT, MetaOptions.DEFAULTS);
    byte[] content = random(5, 8 * MIB + 10);
    write(content, 0, 100);
    mount.vfs.writes().flush(handle);
    write(content, 100, 8 * MIB);
    objects.hold(Operation.PUT);
    write(content, 8 * MIB, content.length);
    FutureTask<Void> fsync =
        new FutureTask<>(
            () -> {
              mount.vfs.writes().flush(handle);
              return null;
            });
    new Thread(fsync).start();
    awaitThat("a commit", () -> other.namespace.freshAttributes(file).length() > 100);
    byte[] found = read(other, file);
    objects.heal();
    fsync.get();
    assertThat(Arrays.mismatch(found, content)).as("a prefix").isEqualTo(found.length);
    assertClosesWith(content);
  }

  @Test
  @Tag("extended")
  void a_commit_that_timed_out_is_retried() throws Exception {
    byte[] content = random(6, 1000);
    create(Mode.DEFAULT, SHORT_META);
    write(content, 0, content.length);
    ServerId server = cluster.running().get(0);
    cluster.stop(server);
    try {
      assertThatThrownBy(() -> mount.vfs.writes().flush(handle))
          .isInstanceOf(ErrorCodeException.class);
    } finally {
      cluster.start(server);
      cluster.awaitGroups();
    }
    awaitThat("the commit", () -> other.namespace.freshAttributes(file).length() > 0);
    assertClosesWith(content);
    assertThat(mount.requests("COMMIT")).isGreaterThan(1);
  }

  private void dropDirtyData() throws IOException {
    FileLock lock =
        FileLock.newBuilder()
            .setFlock(true)
            .setType(FileLock.Type.EXCLUSIVE)
            .setLast(LockList.END)
            .build();
    HeldFileLocks lost = other.namespace.locks().first(file, lock).claim();
    other.namespace.locks().set(lost, lock.toBuilder().setType(FileLock.Type.NONE).build());
    mount.namespace.locks().fence(file, lost); // a lock that cannot be reclaimed

    assertThatThrownBy(() -> mount.vfs.writes().flushOnClose(handle))
        .isInstanceOf(ErrorCodeException.class);
    mount.namespace.locks().fence(file, null);
  }

  @Test
  void the_close_of_a_reader_does_not_report_the_errors_of_a_writer() throws IOException {
    create(Mode.DEFAULT, MetaOptions.DEFAULTS);
    long reader = mount.vfs.handles().open(file, OpenMode.READ).handle();
    objects.failOften(Operation.PUT, 1, ObjectStoreException.Kind.FULL);
    write(random(7, 1000), 0, 1000);
    mount.vfs.writes().flushOnClose(reader);
    assertNothingIsAcknowledged();

    objects.heal();
    write(random(7, 1000), 0, 1000);
    dropDirtyData();
    mount.vfs.writes().flushOnClose(reader);
    mount.vfs.handles().release(reader);
    assertNothingIsAcknowledged();
    mount.vfs.handles().release(handle);
  }

  @Test
  void after_data_is_dropped_every_write_fsync_close_and_rename_fails() throws IOException {
    create(Mode.DEFAULT, MetaOptions.DEFAULTS);
    byte[] content = random(7, 2000);
    write(content, 0, 1000);
    dropDirtyData();

    assertNothingIsAcknowledged();
    assertThatThrownBy(() -> write(content, 1000, 2000)).isInstanceOf(ErrorCodeException.class);
    overwrite(file, 0, content); // opened afterwards
    assertNothingIsAcknowledged();
    mount.vfs.handles().release(handle);
    assertThat(read(other, file)).isEqualTo(content);
  }

  @Test
  void a_rename_succeeds_although_the_journal_cannot_be_uploaded() throws Exception {
    create();
    byte[] content = random(8, 1000);
    shut();
    write(content, 0, content.length);
    mount.vfs.writes().flush(handle);
    rename();
    assertThat(lengthElsewhere(file)).isEqualTo(content.length);
    awaitUploaded();
    assertClosesWith(content);
  }

  @Test
  void fsync_does_not_rely_on_a_deleted_journal(@TempDir Path cache) throws Exception {
    mount.close();
    Path journal = cache.resolve("journal");
    mount =
        new LocalMount(
            cluster,
            fileSystem,
            MetaOptions.DEFAULTS,
            BUFFER_BYTES,
            this::faulty,
            JournalSegmentDirectory.open(journal),
            LONG);
    create();
    byte[] content = random(9, 3000);
    shut();
    InodeId closed = write("closed", content);
    write(content, 0, 1000);
    mount.vfs.writes().flush(handle);
    try (Stream<Path> files = Files.walk(journal)) {
      for (Path path : files.sorted(Comparator.reverseOrder()).toList()) {
        Files.delete(path);
      }
    }
    assertThatThrownBy(() -> mount.vfs.writes().flush(handle))
        .isInstanceOf(ErrorCodeException.class);
    write(content, 1000, content.length);
    assertThatThrownBy(() -> mount.vfs.writes().flush(handle))
        .isInstanceOf(ErrorCodeException.class);

    awaitUploaded();
    assertClosesWith(content);
    assertThat(read(other, closed)).isEqualTo(content);
    assertThat(read(other, write("later", content))).as("written through").isEqualTo(content);
  }

  @Test
  void a_flush_commits_the_uploaded_blocks_while_a_later_upload_hangs() throws Exception {
    create(Mode.DEFAULT, MetaOptions.DEFAULTS);
    byte[] content = random(11, 8 * MIB);
    objects.hold(Operation.PUT);
    write(content, 0, 4 * MIB);
    awaitThat("the first upload", () -> objects.held(Operation.PUT) == 1);
    objects.release(Operation.PUT);
    objects.hold(Operation.PUT);
    write(content, 4 * MIB, content.length);
    FutureTask<Void> fsync =
        new FutureTask<>(
            () -> {
              mount.vfs.writes().flush(handle);
              return null;
            });
    new Thread(fsync).start();

    awaitThat("the first block", () -> other.namespace.freshAttributes(file).length() == 4 * MIB);
    assertThat(fsync.isDone()).isFalse();
    objects.release(Operation.PUT);
    fsync.get();
    assertClosesWith(content);
  }
}
