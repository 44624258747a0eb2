package io.curvefs.client.vfs;

import static io.curvefs.client.vfs.OnLocalMount.CALLER;
import static io.curvefs.client.vfs.OnLocalMount.name;
import static io.curvefs.client.vfs.OnLocalMount.random;
import static io.curvefs.client.vfs.WritebackFixture.awaitThat;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.file.ServedData;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.state.FileHandleRecord;
import io.curvefs.client.state.MountState;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalVolumeMount;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.SetAttributes;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** The cases of {@link MergedWritesTest}, on volumes. */
@Timeout(120)
class MergedVolumeWritesTest {
  private static final int PAGE = 4096;
  private static final int LENGTH = 256 << 10;
  private static final MetaOptions LEASED =
      new MetaOptions(
          Duration.ofSeconds(1),
          Duration.ofSeconds(1),
          Duration.ZERO,
          Duration.ZERO,
          Duration.ofSeconds(60),
          MetaOptions.KNOWN_FILES,
          true,
          null);

  private static LocalCluster cluster;
  private static int number;

  private final byte[] original = random(1, LENGTH).array();
  private String fileSystem;
  private Vfs vfs;
  private LocalVolumeMount mount;
  private LocalVolumeMount other;
  private InodeId file;
  private Host here;
  private Host there;

  /** A descriptor with O_RDWR, and what its program has read. */
  private final class Host {
    final LocalVolumeMount mount;
    final long handle;
    final boolean keepsPages;
    final byte[] data = new byte[LENGTH];
    final AtomicInteger drops = new AtomicInteger();
    long requests;

    Host(LocalVolumeMount mount) throws IOException {
      this.mount = mount;
      OpenResult opened = mount.vfs.requests().open(file, OpenFlags.READ_WRITE, 0);
      this.keepsPages = mount.vfs.requests().finishOpen(opened, OpenFlags.READ_WRITE).keepPages();
      this.handle = opened.handle();
    }

    private FileRequests.Io io(int offset) {
      return new FileRequests.Io(++requests, file, handle, offset, OpenFlags.READ_WRITE, true);
    }

    byte[] read() throws IOException {
      mount.vfs.requests().read(io(0), ByteBuffer.wrap(data));
      return data;
    }

    void write(int from, int to) throws IOException {
      mount.vfs.requests().write(io(from), ByteBuffer.wrap(data, from, to - from).slice());
    }

    void store(boolean isMapped) throws IOException {
      if (isMapped) {
        mount.vfs.writes().writePages(handle, 0, ByteBuffer.wrap(data), false);
      } else {
        write(0, LENGTH);
      }
    }

    void sync() throws IOException {
      mount.vfs.writes().flush(handle);
    }

    /** Commits as the background flush does, and waits until the other host has the notice. */
    void commitUnsynced(Host watcher) throws Exception {
      int drops = watcher.drops.get();
      Objects.requireNonNull(mount.contents.find(file)).flush();
      awaitThat("the notice is applied", () -> watcher.drops.get() > drops);
    }
  }

  @BeforeAll
  static void startCluster(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 1, 1);
  }

  @AfterAll
  static void stopCluster() {
    cluster.close();
  }

  @BeforeEach
  void openOnBothHosts() throws Exception {
    fileSystem = "fs" + ++number;
    cluster.createVolumeFileSystem(fileSystem, 60, 129);
    mount = new LocalVolumeMount(cluster, fileSystem, LEASED);
    vfs = mount.vfs;
    other = new LocalVolumeMount(cluster, fileSystem, LEASED);
    vfs.resume();
    other.vfs.resume();
    long created = vfs.handles().createOpen(CALLER, InodeId.ROOT, name("shared"), 0644).handle();
    file = vfs.handles().inodeOf(created);
    vfs.writes().write(created, 0, ByteBuffer.wrap(original));
    vfs.writes().flushOnClose(created);
    vfs.handles().release(created);
    here = new Host(mount);
    there = new Host(other);
    for (Host host : List.of(here, there)) {
      host.mount.kernel.onDropPages = (inode, from) -> host.drops.incrementAndGet();
      awaitThat("notices arrive", () -> host.mount.meta.watches().isCurrent(file));
      host.read();
    }
  }

  @AfterEach
  void close() throws IOException {
    try (LocalVolumeMount closed = other;
        LocalVolumeMount alsoClosed = mount) {
      closed.vfs.handles().release(there.handle);
      alsoClosed.vfs.handles().release(here.handle);
    }
  }

  private void assertStored(byte[] expected) throws IOException {
    assertThat(Arrays.mismatch(here.read(), expected)).as("first wrong byte here").isEqualTo(-1);
    assertThat(Arrays.mismatch(there.read(), expected)).as("first wrong byte there").isEqualTo(-1);
  }

  /** Lets the hosts change alternate elements, and returns the combined result. */
  private byte[] changeAlternately(int elementBytes) {
    byte[] expected = new byte[LENGTH];
    for (int at = 0; at < LENGTH; at++) {
      byte[] data = (at / elementBytes % 2 == 0 ? here : there).data;
      expected[at] = ++data[at];
    }
    return expected;
  }

  @ParameterizedTest
  @CsvSource({"1, true", "4, false", "3000, true", "3000, false", "131073, true"})
  void both_hosts_keep_the_bytes_that_they_have_changed(int elementBytes, boolean isMapped)
      throws IOException {
    for (int pass = 0; pass < 2; pass++) {
      byte[] expected = changeAlternately(elementBytes);
      here.store(isMapped);
      there.store(isMapped);
      here.sync();
      there.sync();
      assertStored(expected);
    }
  }

  @Test
  void a_mapped_page_is_merged_with_a_sync_that_precedes_its_write_back() throws IOException {
    byte[] expected = changeAlternately(4);
    there.store(true);
    there.sync();
    here.store(true);
    assertThat(Arrays.mismatch(here.read(), expected)).as("a read before the sync").isEqualTo(-1);
    here.sync();
    assertStored(expected);
  }

  @Test
  void a_background_commit_between_the_read_and_the_write_is_kept() throws Exception {
    byte[] expected = changeAlternately(4);
    there.store(false);
    there.commitUnsynced(here);
    here.store(false);
    here.sync();
    there.sync();
    assertStored(expected);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void a_write_after_another_hosts_sync_wins_whole(boolean isCommittedEarlier) throws Exception {
    Arrays.fill(there.data, (byte) 7);
    there.store(false);
    if (isCommittedEarlier) {
      there.commitUnsynced(here);
    }
    there.sync();
    here.store(false);
    here.sync();
    assertStored(original);
  }

  @Test
  void a_write_after_a_lock_wins_whole_although_an_open_has_left_no_page_to_drop()
      throws Exception {
    Arrays.fill(there.data, (byte) 7);
    there.store(false);
    there.commitUnsynced(here); // as an unlock does
    Attributes now = mount.namespace.freshAttributes(file);
    awaitThat(
        "an open has made the pages current",
        () -> {
          long opened = new Host(mount).handle;
          vfs.writes().flushOnClose(opened);
          vfs.handles().release(opened);
          return vfs.pageCache().versions().isCurrent(now);
        });
    CompletableFuture<Boolean> isGranted = new CompletableFuture<>();
    vfs.locks()
        .grant(
            new FileLocks.LockWaiter() {
              @Override
              public boolean isInterrupted() {
                return false;
              }

              @Override
              public void granted() {
                isGranted.complete(true);
              }

              @Override
              public void failed(Exception why) {
                isGranted.completeExceptionally(why);
              }
            },
            now);
    assertThat(isGranted.get()).isTrue();
    here.store(false);
    here.sync();
    assertStored(original);
  }

  @Test
  void a_write_wins_whole_over_a_mount_that_may_not_announce_its_syncs() throws Exception {
    try (LocalVolumeMount old = new LocalVolumeMount(cluster, fileSystem)) {
      long handle = old.vfs.handles().open(file, OpenMode.WRITE).handle();
      old.vfs.writes().write(handle, 0, random(2, LENGTH));
      int drops = here.drops.get();
      Objects.requireNonNull(old.contents.find(file))
          .flush(); // all that an fsync of release 0.9 does
      awaitThat("the notice is applied", () -> here.drops.get() > drops);
      old.vfs.handles().release(handle);
    }
    here.store(false);
    here.sync();
    assertStored(original);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void an_open_for_writing_drops_the_kernels_pages_only_if_some_have_no_copy(
      boolean isReadMeanwhile) throws IOException {
    vfs.handles().release(here.handle);
    if (isReadMeanwhile) {
      long reader = vfs.handles().open(file, OpenMode.READ).handle();
      vfs.reads().readPages(reader, 0, ByteBuffer.allocate(4096));
      vfs.handles().release(reader);
    }

    here = new Host(mount);

    assertThat(here.keepsPages).isEqualTo(!isReadMeanwhile);
  }

  @Test
  void no_open_for_writing_keeps_pages_without_a_copy_until_the_kernel_has_dropped_them()
      throws IOException {
    vfs.handles().release(here.handle);
    long reader = vfs.handles().open(file, OpenMode.READ).handle();
    vfs.reads().readPages(reader, 0, ByteBuffer.allocate(PAGE));
    vfs.handles().release(reader);

    here = new Host(mount);
    Host concurrent = new Host(mount);
    here.read();
    Host later = new Host(mount);
    vfs.handles().release(concurrent.handle);
    vfs.handles().release(later.handle);

    assertThat(concurrent.keepsPages).isFalse();
    assertThat(later.keepsPages).isTrue();
  }

  @Test
  void a_descriptor_that_cannot_read_wins_whole() throws IOException {
    long writeOnly = vfs.handles().open(file, OpenMode.WRITE).handle();
    FileRequests.Io write = new FileRequests.Io(9, file, writeOnly, 0, OpenFlags.WRITE_ONLY, true);
    vfs.requests().write(write, ByteBuffer.wrap(original));
    Arrays.fill(there.data, (byte) 7);
    there.store(false);
    there.sync();
    vfs.writes().flush(writeOnly);
    vfs.handles().release(writeOnly);
    assertStored(original);
  }

  @Test
  void a_value_that_this_host_restores_counts_as_changed() throws IOException {
    here.data[5]++;
    here.store(true);
    here.sync();
    there.read()[9]++;
    here.data[5]--;
    here.store(true);
    there.store(true);
    there.sync();
    here.sync();
    original[9]++;
    assertStored(original);
  }

  @Test
  void zeros_beyond_the_end_of_the_file_replace_nothing() throws IOException {
    vfs.requests().setattr(SetAttributes.newBuilder().setInode(file.value()).setLength(0));
    Arrays.fill(here.data, (byte) 0);
    Arrays.fill(there.data, (byte) 0);
    byte[] expected = changeAlternately(64);
    here.store(false);
    there.store(false);
    there.sync();
    here.sync();
    assertStored(expected);
  }

  /** Writes each second page, starting with the first. More than 256 widen the notice. */
  private void syncOtherPages(int pages) throws IOException {
    for (int i = 0; i < pages; i++) {
      other.vfs.writes().writePages(there.handle, 2L * i * PAGE, random(2, PAGE), true);
    }
    there.sync();
  }

  private void assertPageFailsOrIsStored(int page, boolean fails) throws IOException {
    vfs.writes().writePages(here.handle, (long) page * PAGE, random(3, PAGE), true);
    if (fails) {
      assertThatThrownBy(() -> vfs.writes().flush(here.handle))
          .isInstanceOf(ErrorCodeException.class);
      assertThatThrownBy(() -> vfs.writes().flush(here.handle)).hasMessageContaining("was dropped");
      assertThat(ByteBuffer.wrap(there.read(), 0, PAGE)).isEqualTo(random(2, PAGE));
    } else {
      vfs.writes().flush(here.handle);
      assertThat(ByteBuffer.wrap(there.read(), page * PAGE, PAGE)).isEqualTo(random(3, PAGE));
    }
  }

  private void extend() throws IOException {
    vfs.requests().setattr(SetAttributes.newBuilder().setInode(file.value()).setLength(8 << 20));
  }

  @ParameterizedTest
  @CsvSource({"600, 1, false", "600, 0, true", "1, 1, false", "1, 0, true"})
  void a_page_that_is_not_remembered_fails_only_if_another_host_has_written_to_it(
      int theirPages, int page, boolean fails) throws IOException {
    extend();
    ServedData served = Objects.requireNonNull(mount.contents.find(file)).served();
    served.onPagesDropped(mount.namespace.lastKnown(file).dataVersion()); // but the test keeps them
    syncOtherPages(theirPages);

    assertPageFailsOrIsStored(page, fails);
  }

  private void crashWorker() throws IOException {
    crashWorker(false);
  }

  private void crashWorker(boolean losesSession) throws IOException {
    MountState left = vfs.state().afterCrash();
    if (!losesSession) {
      mount.meta.detach();
    }
    mount.crash();
    mount = new LocalVolumeMount(cluster, fileSystem, UnaryOperator.identity(), left, LEASED);
    vfs = mount.vfs;
  }

  @ParameterizedTest
  @CsvSource({"0, 0, false", "1, 1, false", "1, 0, true", "600, 0, true"})
  void after_a_restart_a_page_fails_if_another_host_may_have_written_to_it(
      int theirPages, int page, boolean fails) throws IOException {
    extend();
    crashWorker();
    for (int i = 0; i < theirPages; i++) { // without a sync, which would wait for the new worker
      other.vfs.writes().writePages(there.handle, 2L * i * PAGE, random(2, PAGE), true);
    }
    Objects.requireNonNull(other.contents.find(file)).flush();
    vfs.resume();

    assertPageFailsOrIsStored(page, fails);
  }

  @Test
  void the_next_worker_knows_that_the_pages_include_this_mounts_commits() throws IOException {
    assertPageFailsOrIsStored(0, false);

    assertThat(FileHandleRecord.inherit(vfs.state().afterCrash()))
        .extracting(FileHandleRecord::pagesVersion)
        .containsExactly(mount.namespace.lastKnown(file).dataVersion());
  }

  @ParameterizedTest
  @CsvSource({"1, false", "0, true"})
  void the_writes_of_an_earlier_workers_lost_session_are_no_other_hosts(int page, boolean fails)
      throws IOException {
    crashWorker(); // this worker gets no notices
    other.vfs.writes().writePages(there.handle, 0, random(2, PAGE), true);
    Objects.requireNonNull(other.contents.find(file)).flush();
    vfs.writes().writePages(here.handle, PAGE, random(4, PAGE), true);
    Objects.requireNonNull(mount.contents.find(file)).flush();
    crashWorker(true);
    vfs.resume();

    assertPageFailsOrIsStored(page, fails);
  }

  @Test
  void a_change_that_an_earlier_worker_has_followed_fails_no_page() throws IOException {
    syncOtherPages(1);
    crashWorker();
    vfs.resume();

    assertPageFailsOrIsStored(0, false);
  }
}
