package io.curvefs.client.vfs;

import static io.curvefs.client.vfs.OnLocalMount.CALLER;
import static io.curvefs.client.vfs.OnLocalMount.name;
import static io.curvefs.client.vfs.OnLocalMount.random;
import static io.curvefs.client.vfs.OnLocalMount.read;
import static io.curvefs.client.vfs.OnLocalMount.refusal;
import static io.curvefs.client.vfs.WritebackFixture.awaitThat;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.file.DurabilityListener;
import io.curvefs.client.file.FileIoProvider;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.RequestScope;
import io.curvefs.client.testing.FakeKernel;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.testing.LocalVolumeMount;
import io.curvefs.client.testing.LossySegments;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.fault.FaultyObjectStore;
import io.curvefs.proto.FileType;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.SpaceCheck;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Open files and their data when a worker is replaced. */
@Timeout(120)
class RestartedFilesTest {
  private static final int PART = 5_000;
  private static final ByteBuffer CONTENT = random(1, 3 * PART).asReadOnlyBuffer();

  private static LocalCluster cluster;
  private static int number;

  private Storage storage;
  private String fileSystem;
  private LossySegments segments = new LossySegments();
  private FaultyObjectStore objects;
  private boolean isStoreDown;
  private Vfs vfs;
  private FakeKernel kernel;
  private MetaClient meta;
  private FileIoProvider data;
  private Closeable worker;
  private long handle;
  private InodeId file;

  enum Storage {
    BUCKET,
    WRITEBACK,
    VOLUME
  }

  @BeforeAll
  static void startCluster(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 1, 1);
  }

  @AfterAll
  static void stopCluster() {
    cluster.close();
  }

  @AfterEach
  void stopWorker() throws IOException {
    worker.close();
  }

  /** Mounts a new file system, and creates a file in it. */
  private void mount(Storage kind) throws IOException {
    storage = kind;
    fileSystem = "restarted" + ++number;
    if (kind == Storage.VOLUME) {
      cluster.createVolumeFileSystem(fileSystem, 4, 129);
    } else {
      cluster.createFileSystem(fileSystem);
    }
    start(MountState.inMemory());
    handle = vfs.handles().createOpen(CALLER, vfs.root(), name("file"), 0644).handle();
    file = vfs.handles().inodeOf(handle);
  }

  private void start(MountState state) throws IOException {
    if (storage == Storage.VOLUME) {
      LocalVolumeMount mount = new LocalVolumeMount(cluster, fileSystem, device -> device, state);
      vfs = mount.vfs;
      kernel = mount.kernel;
      meta = mount.meta;
      data = mount.contents;
      worker = mount::crash;
    } else {
      LossySegments journal = storage == Storage.WRITEBACK ? segments : null;
      LocalMount mount = new LocalMount(cluster, fileSystem, this::faulty, journal, state);
      vfs = mount.vfs;
      kernel = mount.kernel;
      meta = mount.meta;
      data = mount.data;
      worker = mount::crash;
    }
  }

  private void appendAt(long appender, long kernelLength) throws IOException {
    int flags = OpenFlags.READ_WRITE | OpenFlags.APPEND;
    FileRequests.Io write = new FileRequests.Io(1, file, appender, kernelLength, flags, true);
    vfs.requests().write(write, ByteBuffer.allocate(1));
  }

  private ObjectStore faulty(ObjectStore store) {
    objects = new FaultyObjectStore(store, 1);
    setStoreDown(isStoreDown);
    return objects;
  }

  private void setStoreDown(boolean down) {
    isStoreDown = down;
    objects.heal();
    if (down) {
      objects.failOften(
          FaultyObjectStore.Operation.PUT, 1, ObjectStoreException.Kind.ACCESS_DENIED);
    }
  }

  private void restart(MountState left) throws IOException {
    segments = segments.copy();
    meta.detach();
    worker.close();
    start(left);
  }

  private void crash() throws IOException {
    restart(vfs.state().afterCrash());
  }

  private void upgrade() throws IOException {
    restart(vfs.state().afterUpgrade());
  }

  private void writePart(long through, int part) throws IOException {
    vfs.writes().write(through, (long) part * PART, CONTENT.slice(part * PART, PART));
  }

  private void close(long closed) throws IOException {
    vfs.writes().flushOnClose(closed);
    vfs.handles().release(closed);
  }

  private void assertHasParts(int parts) throws IOException {
    assertThat(read(vfs, file, 0, 4 * PART)).isEqualTo(CONTENT.slice(0, parts * PART));
  }

  private void assertFails(long writer) {
    assertThat(refusal(() -> writePart(writer, 2))).isEqualTo(ErrorCode.EIO);
    assertThat(refusal(() -> vfs.writes().flush(writer))).isEqualTo(ErrorCode.EIO);
    assertThat(refusal(() -> vfs.writes().flushOnClose(writer))).isEqualTo(ErrorCode.EIO);
  }

  @ParameterizedTest
  @EnumSource
  void dirty_data_survives_an_upgrade_and_flushed_data_a_crash(Storage kind) throws IOException {
    mount(kind);
    long reader = vfs.handles().open(file, OpenMode.READ).handle();
    writePart(handle, 0);
    vfs.attributes().set(SetAttributes.newBuilder().setInode(file.value()).setMode(0755));
    upgrade();
    writePart(handle, 1);
    vfs.writes().flush(handle);
    crash();
    writePart(handle, 2);
    close(handle);

    ByteBuffer seen = ByteBuffer.allocate(4 * PART);
    vfs.reads().read(reader, 0, seen);
    assertThat(seen.flip()).isEqualTo(CONTENT);
    assertThat(vfs.attributes().get(file).mode()).isEqualTo(0755);
    close(reader);
    crash();
    assertThat(vfs.openHandles()).isZero();
    assertHasParts(3);
  }

  @ParameterizedTest
  @EnumSource
  void writers_of_a_file_that_lost_data_fail_in_all_later_workers(Storage kind) throws IOException {
    mount(kind);
    long idleWriter = vfs.handles().open(file, OpenMode.WRITE).handle();
    long reader = vfs.handles().open(file, OpenMode.READ).handle();
    long ofOtherFile = vfs.handles().createOpen(CALLER, vfs.root(), name("other"), 0644).handle();
    writePart(handle, 0);
    vfs.writes().flush(handle);
    writePart(handle, 1);
    crash();

    for (int restarts = 0; restarts < 2; restarts++) {
      assertFails(handle);
      assertFails(idleWriter);
      assertThat(
              refusal(() -> vfs.entries().rename(vfs.root(), name("file"), vfs.root(), name("b"))))
          .isEqualTo(ErrorCode.EIO);
      assertThat(vfs.reads().read(reader, 0, ByteBuffer.allocate(4 * PART))).isEqualTo(PART);
      vfs.writes().flushOnClose(reader);
      assertThat(refusal(() -> vfs.writes().flush(reader))).isEqualTo(ErrorCode.EIO);
      List<InodeId> invalidated = new ArrayList<>();
      kernel.onDropPages = (inode, from) -> invalidated.add(inode);
      vfs.resume();
      vfs.pageCache().awaitDrops(file);
      assertThat(invalidated).containsExactly(file);
      upgrade();
    }
    writePart(ofOtherFile, 0);
    close(ofOtherFile);

    long reopened = vfs.handles().open(file, OpenMode.WRITE).handle();
    crash();
    writePart(reopened, 1);
    close(reopened);
    assertHasParts(2);
  }

  @ParameterizedTest
  @EnumSource
  void nothing_is_left_dirty_once_writes_are_refused(Storage kind) throws IOException {
    mount(kind);
    writePart(handle, 0);
    vfs.refuseWrites();
    assertThat(refusal(() -> writePart(handle, 1))).isEqualTo(ErrorCode.EROFS);
    vfs.attributes().set(SetAttributes.newBuilder().setInode(file.value()).setMode(0755));
    assertThat(data.flushAll()).isEmpty();
    crash();
    close(handle);
    assertHasParts(1);
    assertThat(vfs.attributes().get(file).mode()).isEqualTo(0755);
  }

  @ParameterizedTest
  @EnumSource
  void a_write_that_overlaps_the_final_flush_flushes_itself(Storage kind) throws IOException {
    mount(kind);
    data.open(file)
        .setDurabilityListener(
            new DurabilityListener() {
              @Override
              public void onWritten() {
                vfs.refuseWrites();
              }

              @Override
              public void onDurable() {}

              @Override
              public void onDropped() {}
            });
    writePart(handle, 0);
    crash();
    assertHasParts(1);
  }

  /** Loses the file's second part, and returns a handle that was open for reading before. */
  private long loseAppend(Storage kind) throws IOException {
    mount(kind);
    long reader = vfs.handles().open(file, OpenMode.READ).handle();
    writePart(handle, 0);
    vfs.writes().flush(handle);
    writePart(handle, 1);
    crash();
    return reader;
  }

  private void readAllPages(long reader) throws IOException {
    vfs.reads().readPages(reader, 0, ByteBuffer.allocate(4 * PART));
  }

  @ParameterizedTest
  @EnumSource
  void short_page_reads_fail_after_lost_appends_until_an_open_without_writers(Storage kind)
      throws IOException {
    long reader = loseAppend(kind);
    long later = vfs.handles().open(file, OpenMode.READ).handle();
    vfs.reads().readPages(reader, 0, ByteBuffer.allocate(PART));
    assertThat(refusal(() -> readAllPages(reader))).isEqualTo(ErrorCode.EIO);
    vfs.handles().release(reader);
    vfs.handles().release(handle);
    upgrade();
    assertThat(refusal(() -> readAllPages(later))).isEqualTo(ErrorCode.EIO);

    assertThat(vfs.reads().hasStaleLength(vfs.handles().open(file, OpenMode.READ).handle()))
        .isFalse();
    crash();
    readAllPages(later);
  }

  @Test
  void a_handover_ends_the_write_intents_because_an_older_successor_would_not() throws IOException {
    cluster.createVolumeFileSystem("intents", 180, 129);
    LocalVolumeMount mount = new LocalVolumeMount(cluster, "intents");
    worker = mount::crash;
    vfs = mount.vfs;
    handle = vfs.handles().createOpen(CALLER, vfs.root(), name("file"), 0644).handle();
    file = vfs.handles().inodeOf(handle);
    appendAt(handle, 0);

    vfs.state().flushAhead();
    vfs.state().prepare();

    assertThat(mount.requests("END_WRITE_INTENTS")).isPositive();
  }

  @Test
  void only_an_append_at_the_right_offset_confirms_the_length() throws IOException {
    long reader = loseAppend(Storage.BUCKET);
    long appender = vfs.handles().open(file, OpenMode.WRITE).handle();
    writePart(appender, 1);
    appendAt(appender, 3L * PART - 1);
    assertThat(vfs.reads().hasStaleLength(reader)).isTrue();
    vfs.writes().write(appender, 2L * PART, ByteBuffer.allocate(1));
    appendAt(appender, vfs.attributes().get(file).length());
    assertThat(vfs.reads().hasStaleLength(reader)).isFalse();
  }

  @Test
  void a_truncate_confirms_the_length_and_a_lost_overwrite_keeps_it() throws IOException {
    long reader = loseAppend(Storage.BUCKET);
    long writer = vfs.handles().open(file, OpenMode.WRITE).handle();
    writePart(writer, 2);
    vfs.attributes().set(SetAttributes.newBuilder().setInode(file.value()).setLength(PART));
    assertThat(vfs.reads().hasStaleLength(reader)).isFalse();
    writePart(writer, 0);
    crash();
    assertFails(writer);
    readAllPages(reader);
  }

  @Test
  void appends_that_are_dropped_without_a_crash_make_the_length_stale() throws IOException {
    mount(Storage.BUCKET);
    List<InodeId> invalidated = new ArrayList<>();
    kernel.onInvalidateAttributes = invalidated::add;
    writePart(handle, 0);
    data.close(); // drops dirty data
    assertThat(vfs.reads().hasStaleLength(handle)).isTrue();
    assertThat(invalidated).containsExactly(file);
  }

  @Test
  void the_error_for_dropped_data_survives_an_upgrade() throws IOException {
    mount(Storage.BUCKET);
    writePart(handle, 0);
    // A file that is deleted in spite of its handle, as after the session has expired
    try (LocalMount other = new LocalMount(cluster, fileSystem)) {
      InodeId gone =
          other
              .vfs
              .entries()
              .make(CALLER, vfs.root(), name("gone"), FileType.REGULAR, 0644, 0)
              .id();
      other.vfs.entries().unlink(vfs.root(), name("gone"));
      vfs.state().add(RecordKind.FILE_HANDLE, gone.value(), 77, 0, 1);
    }
    upgrade();
    writePart(77, 0);
    assertThat(refusal(() -> vfs.writes().flush(77))).isNotNull();
    upgrade();
    assertFails(77);
    close(handle);
  }

  @Test
  void data_that_was_committed_in_the_background_counts_as_flushed() throws Exception {
    mount(Storage.BUCKET);
    vfs.writes()
        .write(handle, 0, ByteBuffer.allocate(64 << 20)); // a whole chunk is committed at once
    awaitThat("the commit", () -> vfs.dirtyFiles() == 0);
    crash();
    close(handle);
    assertThat(vfs.attributes().get(file).length()).isEqualTo(64 << 20);
  }

  @Test
  void an_upgrade_is_abandoned_while_dirty_data_cannot_be_flushed() throws IOException {
    mount(Storage.BUCKET);
    writePart(handle, 0);
    setStoreDown(true);
    assertThatThrownBy(this::upgrade).hasMessageContaining("cannot flush dirty data");
    vfs.state().resume();
    writePart(handle, 1);

    setStoreDown(false);
    upgrade();
    close(handle);
    assertHasParts(2);
  }

  @Test
  void data_written_after_the_first_flush_of_an_upgrade_is_flushed_too() throws IOException {
    mount(Storage.BUCKET);
    vfs.state().flushAhead();
    writePart(handle, 0);
    vfs.state().prepare();
    crash();
    close(handle);
    assertHasParts(1);
  }

  @Test
  void with_writeback_restarts_need_no_object_store() throws Exception {
    mount(Storage.WRITEBACK);
    setStoreDown(true);
    writePart(handle, 0);
    upgrade();
    writePart(handle, 1);
    vfs.writes().flush(handle);
    crash();
    writePart(handle, 2);
    assertHasParts(3);

    setStoreDown(false);
    close(handle);
    try (LocalMount other = new LocalMount(cluster, fileSystem)) {
      assertThat(read(other.vfs, file, 0, 4 * PART)).isEqualTo(CONTENT);
    }
  }

  @ParameterizedTest
  @EnumSource
  void a_resent_append_takes_effect_once(Storage kind) throws IOException {
    mount(kind);
    writePart(handle, 0);
    vfs.state().beginRequest(8, false);
    int flags = OpenFlags.WRITE_ONLY | OpenFlags.APPEND;
    FileRequests.Io append = new FileRequests.Io(8, file, handle, PART, flags, false);
    vfs.requests().write(append, CONTENT.slice(PART, PART));
    vfs.writes().flush(handle); // by another thread, before the reply
    crash();

    RequestScope resent = vfs.state().beginRequest(8, true);
    assertThat(vfs.requests().write(append, CONTENT.slice(PART, PART))).isEqualTo(PART);
    resent.end();
    assertThat(vfs.writes().lastLength(handle)).isEqualTo(2 * PART);
    close(handle);
    assertHasParts(2);
  }

  /** Awaits a condition that is expensive to evaluate. */
  private static void awaitSlowly(Callable<Boolean> condition) throws Exception {
    while (!condition.call()) {
      TimeUnit.MILLISECONDS.sleep(100);
    }
  }

  private long reservedBlocks() throws IOException {
    return cluster.checkSpace(fileSystem).stream().mapToLong(SpaceCheck::getReserved).sum();
  }

  @Test
  @Tag("extended")
  void the_blocks_of_a_dead_worker_are_returned_and_those_of_its_successor_are_not()
      throws Exception {
    mount(Storage.VOLUME);
    writePart(handle, 0);
    assertThat(reservedBlocks()).isPositive();
    crash();

    ByteBuffer content = random(2, 9 << 20); // most of it goes to reserved blocks at once
    long writer = vfs.handles().open(file, OpenMode.WRITE).handle();
    vfs.writes().write(writer, 0, content.duplicate());
    awaitSlowly(() -> vfs.state().afterCrash().inherited(RecordKind.BLOCKS_TO_RETURN).isEmpty());
    close(writer);
    assertThat(read(vfs, file, 0, content.capacity())).isEqualTo(content);

    awaitSlowly(() -> reservedBlocks() == 0); // an idle worker returns its own spare blocks
  }

  @Test
  void handles_are_not_reused_and_internal_ones_are_not_inherited() throws IOException {
    mount(Storage.BUCKET);
    vfs.handles().createOpenInternal(CALLER, vfs.root(), name("of-a-job"), 0644);
    close(handle);
    crash();
    assertThat(vfs.openHandles()).isZero();
    assertThat(vfs.handles().open(file, OpenMode.READ).handle()).isGreaterThan(handle + 1);
  }

  /** Opens and reads the file, and returns whether the kernel may keep its pages. */
  private boolean keepsPages() throws IOException {
    OpenResult opened = vfs.handles().open(file, OpenMode.READ);
    vfs.reads().read(opened.handle(), 0, ByteBuffer.allocate(1));
    return opened.keepPages();
  }

  @Test
  void the_kernel_keeps_the_pages_of_an_unchanged_open_file_across_an_upgrade_only()
      throws IOException {
    mount(Storage.BUCKET);
    writePart(handle, 0);
    close(handle);
    assertThat(keepsPages()).isTrue();
    upgrade();
    assertThat(keepsPages()).isTrue();

    vfs.state().prepare();
    crash();
    assertThat(keepsPages()).isFalse();

    upgrade();
    try (LocalMount other = new LocalMount(cluster, fileSystem)) {
      long writer = other.vfs.handles().open(file, OpenMode.WRITE).handle();
      other.vfs.writes().write(writer, 0, random(2, PART));
      other.vfs.handles().release(writer);
    }
    assertThat(keepsPages()).isFalse();
  }

  @Test
  void without_opens_the_pages_of_an_earlier_worker_are_dropped_once() throws IOException {
    mount(Storage.BUCKET);
    close(handle);
    upgrade();
    List<InodeId> invalidated = new ArrayList<>();
    kernel.skipsOpens = true;
    kernel.onDropPages = (inode, from) -> invalidated.add(inode);
    vfs.requests().getattr(file);
    vfs.requests().getattr(file);
    assertThat(invalidated).containsExactly(file);
  }

  @Test
  void the_records_of_version_1_are_read() throws IOException {
    mount(Storage.BUCKET);
    writePart(handle, 0);
    close(handle);
    long generation = vfs.attributes().get(file).generation();
    long version = vfs.attributes().get(file).dataVersion();
    vfs.state().add(RecordKind.FILE_HANDLE, file.value(), 70, generation, 1, 1, 0);
    vfs.state().add(RecordKind.FILE_HANDLE, file.value(), 71, generation, 1, 1, 1);
    vfs.state().add(RecordKind.CACHED_VERSIONS, file.value(), version, version);
    upgrade();
    assertThat(keepsPages()).isTrue();
    assertFails(71);
    writePart(70, 1);
    vfs.writes().flush(70);

    vfs.state().add(RecordKind.DIRTY_FILE, file.value());
    crash();
    assertFails(70);
    assertHasParts(2);
  }

  @Test
  void an_upgrade_keeps_what_was_written_after_another_hosts_truncation() throws Exception {
    isStoreDown = true;
    mount(Storage.WRITEBACK);
    truncateElsewhere();
    vfs.writes().writeFully(handle, 0, random(2, 200_000));
    upgrade();
    setStoreDown(false);

    vfs.writes().flush(handle);
    ByteBuffer content = ByteBuffer.allocate(200_000);
    vfs.reads().read(handle, 0, content);
    assertThat(content.flip()).isEqualTo(random(2, 200_000));
  }

  @Test
  void fsync_keeps_failing_after_a_new_worker_has_dropped_overwritten_data() throws Exception {
    isStoreDown = true;
    mount(Storage.WRITEBACK);
    vfs.writes().writeFully(handle, 0, random(2, 200_000));
    assertThat(data.flushAll()).isEmpty();
    truncateElsewhere();
    for (int restarts = 0; restarts < 2; restarts++) {
      crash();
      assertThat(data.backlog().awaitUploaded(WritebackFixture.LONG)).isTrue();
      assertThat(refusal(() -> vfs.writes().flush(handle))).isEqualTo(ErrorCode.EIO);
    }
  }

  private void truncateElsewhere() throws Exception {
    try (LocalMount other = new LocalMount(cluster, fileSystem)) {
      awaitThat(
          "the leader has recorded a truncation",
          () -> {
            other.vfs.attributes().set(WritebackFixture.set(file).setLength(0));
            return other.meta.reads().chunks(file, 0, 1).getInodes(0).hasHistory();
          });
    }
  }
}
