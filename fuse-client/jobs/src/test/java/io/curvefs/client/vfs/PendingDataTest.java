package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.control.warmup.WarmupShare;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.testing.ManualJournal;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.clone.CloneJob;
import io.curvefs.client.tree.snapshot.SnapshotCreateJob;
import io.curvefs.client.warmup.MountWarmupNamespace;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.CloneTree;
import io.curvefs.proto.FileType;
import io.curvefs.proto.SetAttributes;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** A mount uses files whose data is still in the write-back journal of another mount. */
@Timeout(120)
class PendingDataTest extends OnLocalMount {
  private static final int LENGTH = 200_000;
  private static final byte[] LOG = random(1, 4 * LENGTH).array();
  private static final byte[] DATA = Arrays.copyOf(LOG, LENGTH);

  private LocalMount writer;
  private ManualJournal journal;
  private InodeId directory;
  private InodeId file;

  @BeforeEach
  void createFile() throws IOException {
    writer = new LocalMount(cluster, fileSystem);
    journal = new ManualJournal(writer);
    mount.close();
    mount = new LocalMount(cluster, fileSystem); // it knows that marks are enabled
    vfs = mount.vfs;
    directory =
        writer.vfs.entries().make(CALLER, root, name("d"), FileType.DIRECTORY, 0777, 0).id();
    file = writer.vfs.entries().make(CALLER, directory, name("f"), FileType.REGULAR, 0644, 0).id();
  }

  @AfterEach
  void closeWriter() throws IOException {
    writer.close();
  }

  private static <T> FutureTask<T> start(Callable<T> work, BooleanSupplier isWaiting) {
    FutureTask<T> task = new FutureTask<>(work);
    new Thread(task).start();
    while (!isWaiting.getAsBoolean() && !task.isDone()) {
      LockSupport.parkNanos(1_000_000);
    }
    assertThat(task).as("it waits").isNotDone();
    return task;
  }

  private <T> FutureTask<T> waiting(Callable<T> work) {
    int before = vfs.pending().waiting();
    return start(work, () -> vfs.pending().waiting() > before);
  }

  private FutureTask<Boolean> waiting(TreeJobContext job, TreeJob work) {
    return start(
        () -> {
          job.run(work);
          return true;
        },
        () -> job.status().getWaiting().equals("f is still being uploaded from gpu7:/mnt/train"));
  }

  private byte[] content(InodeId inode) throws IOException {
    return ByteString.copyFrom(read(vfs, inode, 0, LOG.length)).toByteArray();
  }

  private byte[] contentOfCopy() throws IOException {
    return content(
        mount.namespace.fetchChild(mount.namespace.fetchChild(root, name("c")), name("f")));
  }

  private byte[] readThrough(long handle) throws IOException {
    ByteBuffer data = ByteBuffer.allocate(LOG.length);
    return Arrays.copyOf(data.array(), vfs.reads().read(handle, 0, data));
  }

  private Attributes stat() throws IOException {
    mount.namespace.expire(file);
    return vfs.attributes().get(file);
  }

  private SetAttributes.Builder length(long length) {
    return SetAttributes.newBuilder().setInode(file.value()).setLength(length);
  }

  @Test
  void listings_and_the_cache_show_the_pending_length_as_allocated() throws IOException {
    journal.mark(file, DATA);

    List<Attributes> seen = new ArrayList<>();
    long listing = vfs.directories().open(directory);
    vfs.directories()
        .readWithAttributes(
            listing,
            0,
            (name, inode, type, next, found, leased) -> !inode.equals(file) || seen.add(found));
    vfs.directories().release(listing);
    seen.add(vfs.paths().lookup(directory, name("f")));
    seen.add(stat());

    assertThat(seen).hasSize(3).extracting(Attributes::length).containsOnly((long) LENGTH);
    assertThat(seen).extracting(Attributes::occupiedBytes).containsOnly((long) LENGTH);
  }

  @Test
  void an_open_waits_for_the_upload_even_if_the_file_is_removed() throws Exception {
    assertThat(content(file)).as("it is cached under a lease").isEmpty();
    journal.mark(file, DATA);

    FutureTask<byte[]> reader = waiting(() -> content(file));
    vfs.entries().unlink(directory, name("f"));
    journal.uploadNext();

    assertThat(reader.get()).isEqualTo(DATA);
  }

  @Test
  void a_mount_never_waits_for_its_own_journal() throws IOException {
    journal.mark(file, DATA);

    writer.vfs.handles().release(writer.vfs.handles().open(file, OpenMode.READ).handle());

    assertThat(writer.requests("AWAIT_UPLOADS")).isZero();
  }

  @Test
  void an_open_for_writing_drops_old_pages_and_its_read_waits() throws Exception {
    journal.mark(file, new byte[LENGTH]);
    journal.uploadNext();
    stat();
    content(file);
    journal.mark(file, DATA);

    OpenResult opened = vfs.handles().open(file, OpenMode.WRITE);
    FutureTask<byte[]> reader = waiting(() -> readThrough(opened.handle()));
    journal.uploadNext();

    assertThat(opened.keepPages()).isFalse();
    assertThat(reader.get()).isEqualTo(DATA);
    vfs.handles().release(opened.handle());
  }

  @Test
  void older_descriptors_wait_once_the_pending_length_was_shown() throws Exception {
    long handle = vfs.handles().open(file, OpenMode.WRITE).handle();
    OpenResult copy = vfs.handles().createOpen(CALLER, root, name("copy"), 0644);
    journal.mark(file, DATA);
    stat();

    FutureTask<byte[]> read = waiting(() -> readThrough(handle));
    FutureTask<Long> hole = waiting(() -> vfs.space().seek(file, 0, true));
    FutureTask<Long> end = waiting(() -> vfs.writes().append(handle, ByteBuffer.allocate(0)));
    FutureTask<Long> copied = waiting(() -> vfs.clones().copy(handle, 0, copy.handle(), 0, LENGTH));
    journal.uploadNext();

    assertThat(read.get()).isEqualTo(DATA);
    assertThat(List.of(hole.get(), end.get(), copied.get())).containsOnly((long) LENGTH);
    vfs.handles().release(handle);
    vfs.handles().release(copy.handle());
  }

  @Test
  void changes_follow_the_upload_and_are_not_undone_by_it() throws Exception {
    journal.mark(file, DATA);
    long handle = vfs.handles().open(file, OpenMode.WRITE).handle();

    FutureTask<Integer> write =
        waiting(() -> vfs.writes().write(handle, 0, ByteBuffer.allocate(1)));
    FutureTask<Attributes> truncate = waiting(() -> vfs.attributes().set(length(4)));
    FutureTask<Boolean> punch =
        waiting(
            () -> {
              vfs.space().punchHole(handle, 2, 1);
              return true;
            });
    journal.uploadNext();
    write.get();
    truncate.get();
    punch.get();
    vfs.handles().release(handle);

    assertThat(content(file)).containsExactly(0, DATA[1], 0, DATA[3]);
  }

  @Test
  void a_log_that_always_has_a_mark_does_not_starve_its_reader() throws Exception {
    long handle = vfs.handles().open(file, OpenMode.READ).handle();
    journal.mark(file, DATA);
    stat();
    FutureTask<byte[]> reader = waiting(() -> readThrough(handle));

    journal.mark(file, LOG);
    journal.uploadNext();

    assertThat(reader.get()).isEqualTo(DATA);
    assertThat(vfs.attributes().get(file, vfs.pending()::showToReader).length())
        .as("at its end")
        .isEqualTo(LENGTH);
    assertThat(readThrough(handle)).isEqualTo(DATA);
    assertThat(stat().length()).isEqualTo(LOG.length);
    vfs.handles().release(handle);
  }

  @Test
  void a_reader_waits_for_the_length_that_it_is_shown_after_a_truncation() throws Exception {
    long handle = vfs.handles().open(file, OpenMode.READ).handle();
    journal.mark(file, DATA);
    stat();
    journal.uploadNext();
    writer.vfs.attributes().set(SetAttributes.newBuilder().setInode(file.value()).setLength(0));
    journal.mark(file, Arrays.copyOf(DATA, 1000));
    mount.namespace.expire(file);

    assertThat(vfs.attributes().get(file, vfs.pending()::showToReader).length()).isEqualTo(1000);
    FutureTask<byte[]> reader = waiting(() -> readThrough(handle));
    journal.uploadNext();
    assertThat(reader.get()).hasSize(1000);
    vfs.handles().release(handle);
  }

  @Test
  void a_kernel_without_opens_reads_a_file_that_was_uploaded_after_its_stat() throws IOException {
    mount.kernel.skipsOpens = true;
    vfs.resume();
    journal.mark(file, DATA);
    stat();
    journal.uploadNext();

    ByteBuffer data = ByteBuffer.allocate(LENGTH);
    vfs.reads().readUnopened(file, 0, data);

    assertThat(data.array()).isEqualTo(DATA);
  }

  @Test
  @Tag("extended")
  void a_wait_ends_with_its_caller() throws Exception {
    AtomicBoolean isKilled = new AtomicBoolean();
    vfs.pending()
        .setRequests(
            "/mnt",
            wait ->
                wait.run(
                    () -> {
                      if (isKilled.get()) {
                        throw new ErrorCodeException(ErrorCode.EINTR);
                      }
                    }));
    journal.mark(file, DATA);
    FutureTask<ErrorCode> reader = waiting(() -> refusal(() -> content(file)));

    isKilled.set(true);

    assertThat(reader.get()).isEqualTo(ErrorCode.EINTR);
    assertThat(vfs.pending().waiting()).isZero();
  }

  @Test
  @Tag("extended")
  void a_lost_file_names_its_host_and_heals_when_the_journal_returns() throws Exception {
    vfs.pending().setRequests("/mnt", wait -> wait.run(() -> {}));
    journal.mark(file, DATA);
    vfs.paths().lookup(directory, name("f"));
    journal.setMounted(false);

    assertThatThrownBy(() -> content(file))
        .hasMessageStartingWith("/mnt/d/f was not uploaded from gpu7:/mnt/train")
        .hasMessageContaining("'curvefs writeback resume /mnt/d'");
    assertThat(refusal(() -> content(file))).isEqualTo(ErrorCode.EHOSTDOWN);
    TreeJobContext job = new TreeJobContext(JobCaller.ROOT, root, 2);
    assertThatThrownBy(() -> job.run(new SnapshotCreateJob(vfs.trees(), directory, name("c"))))
        .hasMessageContaining("gpu7");

    journal.setMounted(true);
    journal.uploadNext();
    assertThat(content(file)).isEqualTo(DATA);
  }

  @Test
  void a_truncating_open_waits_for_nothing() throws IOException {
    journal.mark(file, DATA);

    long handle = vfs.handles().open(file, OpenMode.WRITE).handle();
    vfs.attributes().set(length(0));
    vfs.writes().write(handle, 0, ByteBuffer.wrap(new byte[] {7}));
    vfs.handles().release(handle);

    assertThat(content(file)).containsExactly(7);
  }

  @Test
  void a_warmup_lists_no_blocks_before_the_upload() throws Exception {
    MountWarmupNamespace tree =
        new MountWarmupNamespace(mount.namespace, mount.meta, vfs.listingFilter(), root, false);
    journal.mark(file, DATA);

    assertThat(tree.firstParts(List.of(file), WarmupShare.ALL)).isEmpty();
    journal.uploadNext();
    assertThat(tree.firstParts(List.of(file), WarmupShare.ALL)).hasSize(1);
  }

  @Test
  void a_clone_waits_for_the_upload() throws Exception {
    journal.mark(file, DATA);
    CloneTree request = CloneTree.newBuilder().setName(name("c")).build();

    FutureTask<Boolean> clone =
        waiting(
            new TreeJobContext(JobCaller.ROOT, root, 2),
            new CloneJob(vfs.trees(), directory, request));
    journal.uploadNext();
    clone.get();

    assertThat(contentOfCopy()).isEqualTo(DATA);
  }

  @Test
  @Tag("extended")
  void a_snapshot_has_the_marked_data_of_a_log_that_always_has_a_mark() throws Exception {
    journal.mark(file, DATA);
    FutureTask<Boolean> snapshot =
        waiting(
            new TreeJobContext(JobCaller.ROOT, root, 2),
            new SnapshotCreateJob(vfs.trees(), directory, name("c")));

    for (int length = LENGTH + 1; !snapshot.isDone(); length++) {
      journal.mark(file, Arrays.copyOf(LOG, length));
      journal.uploadNext();
    }
    snapshot.get();

    byte[] copy = contentOfCopy();
    assertThat(copy).hasSizeGreaterThanOrEqualTo(LENGTH).isEqualTo(Arrays.copyOf(LOG, copy.length));
  }

  @Test
  void a_snapshot_does_not_cut_a_later_save_to_the_length_of_an_earlier_one() throws Exception {
    InodeId next =
        writer.vfs.entries().make(CALLER, directory, name("g"), FileType.REGULAR, 0644, 0).id();
    byte[] longer = random(2, 2 * LENGTH).array();
    journal.mark(file, DATA);
    journal.mark(next, DATA);
    TreeJobContext job = new TreeJobContext(JobCaller.ROOT, root, 2);
    FutureTask<Boolean> snapshot =
        waiting(job, new SnapshotCreateJob(vfs.trees(), directory, name("c")));
    journal.uploadNext();
    FutureTask<Boolean> done =
        start(snapshot::get, () -> job.status().getWaiting().startsWith("g is"));

    long handle = writer.vfs.handles().open(file, OpenMode.WRITE).handle();
    writer.vfs.writes().writeFully(handle, 0, ByteBuffer.wrap(longer));
    writer.vfs.handles().release(handle);
    journal.uploadNext();
    done.get();

    assertThat(Arrays.mismatch(contentOfCopy(), longer)).isEqualTo(-1);
  }
}
