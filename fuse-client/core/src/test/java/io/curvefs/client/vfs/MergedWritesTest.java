package io.curvefs.client.vfs;

import static io.curvefs.client.vfs.WritebackFixture.awaitThat;
import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.file.AppendPart;
import io.curvefs.client.file.ServedData;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.state.FileHandleRecord;
import io.curvefs.client.state.MountState;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.fault.FaultyObjectStore;
import io.curvefs.proto.Extent;
import io.curvefs.proto.SetAttributes;
import io.curvefs.slice.FileSpans;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Two hosts write to the same range of a file. The tests play the part of their kernels. */
class MergedWritesTest extends OnLocalMount {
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

  private final byte[] original = random(1, LENGTH).array();
  private FaultyObjectStore store;
  private LocalMount other;
  private InodeId file;
  private Host here;
  private Host there;

  /** A descriptor with O_RDWR, and what its program has read. */
  private final class Host {
    final LocalMount mount;
    final long handle;
    final boolean keptPages;
    final byte[] data = new byte[LENGTH];
    final AtomicInteger drops = new AtomicInteger();
    long requests;

    Host(LocalMount mount) throws IOException {
      this(mount, mount.vfs.requests().open(file, OpenFlags.READ_WRITE, 0));
    }

    Host(LocalMount mount, OpenResult opened) throws IOException {
      this.mount = mount;
      keptPages = mount.vfs.requests().finishOpen(opened, OpenFlags.READ_WRITE).keepPages();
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
      Objects.requireNonNull(mount.data.find(file)).flush();
      awaitThat("the notice is applied", () -> watcher.drops.get() > drops);
    }
  }

  @BeforeEach
  void openOnBothHosts() throws Exception {
    mount.close();
    mount =
        new LocalMount(
            cluster, fileSystem, LEASED, 64 << 20, real -> store = new FaultyObjectStore(real, 1));
    vfs = mount.vfs;
    other = new LocalMount(cluster, fileSystem, LEASED, 64 << 20, UnaryOperator.identity());
    vfs.resume();
    other.vfs.resume();
    long created = vfs.handles().createOpen(CALLER, root, name("shared"), 0644).handle();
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
    try (LocalMount closed = other) {
      closed.vfs.handles().release(there.handle);
      vfs.handles().release(here.handle);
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
    assertThat(mount.namespace.chunks(file, 0, 1).getChunks(0).getChunk().getExtentsCount())
        .isLessThan(200);
  }

  @ParameterizedTest
  @CsvSource({"true, true", "true, false", "false, false"})
  void a_mapped_page_does_not_repeat_an_append_at_its_provisional_offset(
      boolean hasOtherAppender, boolean isCommittedFirst) throws IOException {
    String others = hasOtherAppender ? "the other host's line\n" : "";
    vfs.writes().append(here.handle, US_ASCII.encode("own line\n"), new AppendPart(false, LENGTH));
    if (hasOtherAppender) {
      other.vfs.writes().append(there.handle, US_ASCII.encode(others));
      there.sync();
    }
    if (isCommittedFirst) {
      here.sync();
    }
    vfs.writes().writePages(here.handle, LENGTH - 3, US_ASCII.encode("newown line\n"), false);
    here.sync();

    ByteBuffer end = ByteBuffer.allocate(100);
    vfs.requests().read(here.io(LENGTH - 3), end);
    assertThat(US_ASCII.decode(end.flip()).toString()).isEqualTo("new" + others + "own line\n");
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
  void a_read_fails_while_a_page_that_hides_another_hosts_sync_cannot_be_merged()
      throws IOException {
    byte[] expected = changeAlternately(4);
    there.store(true);
    there.sync();
    store.failOften(FaultyObjectStore.Operation.PUT, 1, ObjectStoreException.Kind.REJECTED);
    here.store(true);

    assertThatIOException().isThrownBy(here::read);
    store.heal();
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
    try (LocalMount old = new LocalMount(cluster, fileSystem)) {
      long handle = old.vfs.handles().open(file, OpenMode.WRITE).handle();
      old.vfs.writes().write(handle, 0, random(2, LENGTH));
      int drops = here.drops.get();
      Objects.requireNonNull(old.data.find(file)).flush(); // all that an fsync of release 0.9 does
      awaitThat("the notice is applied", () -> here.drops.get() > drops);
      old.vfs.handles().release(handle);
    }
    here.store(false);
    here.sync();
    assertStored(original);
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

  @Test
  void writers_of_separate_ranges_need_one_commit_and_no_read() throws IOException {
    mount.dropBlocks();
    double commits = mount.requests("COMMIT");
    double lookups = mount.requests("GET_CHUNKS");
    for (int round = 0; round < 3; round++) {
      here.data[round]++;
      here.write(0, 100);
      there.data[100 + round]++;
      there.write(100, 200);
      there.sync();
      here.sync();
      original[round]++;
      original[100 + round]++;
    }
    assertThat(mount.requests("COMMIT") - commits).isEqualTo(3);
    assertThat(mount.requests("GET_CHUNKS")).isEqualTo(lookups);
    assertStored(original);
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
    ServedData served = Objects.requireNonNull(mount.data.find(file)).served();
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
    mount = new LocalMount(cluster, fileSystem, LEASED, left);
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
    Objects.requireNonNull(other.data.find(file)).flush();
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
    Objects.requireNonNull(other.data.find(file)).flush();
    vfs.writes().writePages(here.handle, PAGE, random(4, PAGE), true);
    Objects.requireNonNull(mount.data.find(file)).flush();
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

  @ParameterizedTest
  @CsvSource({"1, false", "0, true"})
  void a_page_whose_object_is_gone_fails_only_if_another_host_has_written_to_it(
      int page, boolean fails) throws IOException {
    Extent served = mount.namespace.chunks(file, 0, 1).getChunks(0).getChunk().getExtents(0);
    extend();
    other.vfs.writes().write(there.handle, 0, ByteBuffer.wrap(original)); // like a compaction
    syncOtherPages(600);
    String uuid = mount.meta.fileSystem().getUuid();
    mount.objects.delete(List.of(ObjectKeys.block(uuid, served.getSlice(), 0, LENGTH)));
    mount.dropBlocks();

    assertPageFailsOrIsStored(page, fails);
  }

  /** Makes the mount forget what it has served, as too many ranges do. */
  private void forgetServedData() throws IOException {
    ServedData served = Objects.requireNonNull(mount.data.find(file)).served();
    served.stop();
    served.start(Long.MAX_VALUE);
    served.onReplaced(FileSpans.ALL, mount.namespace.lastKnown(file).dataVersion());
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void a_write_to_a_forgotten_range_fails_if_it_would_undo_an_unordered_change(boolean isEarlier)
      throws Exception {
    forgetServedData();
    changeAlternately(4);
    byte[] theirs = there.data.clone();
    there.store(false);
    if (isEarlier) {
      there.commitUnsynced(here);
    }
    here.store(false);
    there.sync();

    assertThatIOException().isThrownBy(here::sync);
    assertThatThrownBy(here::sync).hasMessageContaining("was dropped");
    assertThat(Arrays.mismatch(there.read(), theirs)).isEqualTo(-1);
  }

  @Test
  void a_write_to_a_forgotten_range_needs_one_commit_beside_another_or_after_its_sync()
      throws IOException {
    forgetServedData();
    Arrays.fill(there.data, (byte) 7);
    double commits = mount.requests("COMMIT");
    here.write(0, 100);
    there.write(100, 200);
    there.sync();
    here.write(100, 200);
    here.sync();

    assertThat(mount.requests("COMMIT") - commits).isEqualTo(1);
    assertStored(original);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void a_write_to_a_cached_file_succeeds_even_if_a_notice_has_overtaken_the_open(
      boolean isOvertaken) throws IOException {
    OpenResult reader = vfs.requests().open(file, OpenFlags.READ_ONLY, 0);
    vfs.requests().finishOpen(reader, OpenFlags.READ_ONLY); // keeps the watch
    vfs.handles().release(here.handle);
    OpenResult opened = vfs.requests().open(file, OpenFlags.READ_WRITE, 0);
    if (isOvertaken) {
      there.write(LENGTH - 1, LENGTH);
      there.sync();
    }
    here = new Host(mount, opened);
    byte[] expected = original.clone();
    here.data[0] = ++expected[0];
    here.data[1] = ++expected[1];
    there.data[1] = (byte) (original[1] + 2);
    there.data[2] = ++expected[2];

    here.write(0, 2);
    there.write(1, 3);
    there.sync();
    here.sync();

    assertStored(expected);
    assertThat(here.keptPages).isEqualTo(!isOvertaken);
    vfs.handles().release(reader.handle());
  }

  @Test
  void concurrent_opens_that_a_notice_has_overtaken_all_drop_the_pages() throws IOException {
    OpenResult reader = vfs.requests().open(file, OpenFlags.READ_ONLY, 0);
    vfs.requests().finishOpen(reader, OpenFlags.READ_ONLY); // keeps the watch
    vfs.handles().release(here.handle);
    OpenResult first = vfs.requests().open(file, OpenFlags.READ_WRITE, 0);
    OpenResult second = vfs.requests().open(file, OpenFlags.READ_WRITE, 0);
    there.write(LENGTH - 1, LENGTH);
    there.sync();

    here = new Host(mount, first);
    Host concurrent = new Host(mount, second);
    vfs.handles().release(concurrent.handle);
    vfs.handles().release(reader.handle());

    assertThat(here.keptPages).isFalse();
    assertThat(concurrent.keptPages).isFalse();
  }

  @Test
  void two_hosts_may_write_the_same_data_to_a_forgotten_range() throws IOException {
    forgetServedData();
    Arrays.fill(here.data, (byte) 7);
    Arrays.fill(there.data, (byte) 7);
    here.store(false);
    there.store(false);
    there.sync();
    here.sync();
    assertStored(here.data.clone());
  }

  @Test
  void the_writer_gets_a_sticky_error_if_the_served_data_is_gone() throws IOException {
    Extent served = mount.namespace.chunks(file, 0, 1).getChunks(0).getChunk().getExtents(0);
    changeAlternately(4);
    there.store(true);
    there.sync();
    String uuid = mount.meta.fileSystem().getUuid();
    mount.objects.delete(List.of(ObjectKeys.block(uuid, served.getSlice(), 0, LENGTH)));
    mount.dropBlocks();

    here.store(true);
    assertThatThrownBy(here::sync).isInstanceOf(ErrorCodeException.class);
    assertThatThrownBy(here::sync).hasMessageContaining("was dropped");
    byte[] theirs = there.data.clone();
    assertThat(Arrays.mismatch(there.read(), theirs)).isEqualTo(-1);
  }
}
