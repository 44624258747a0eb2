package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.file.object.ObjectBackedFileIo;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.SetAttributes;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class VfsTest extends OnLocalMount {
  @Test
  void somebody_else_who_ends_reading_a_file_does_not_end_what_is_being_written() throws Exception {
    OpenResult writing = vfs.handles().createOpen(CALLER, root, name("f"), 0644);
    vfs.writes().write(writing.handle(), 0, random(1, 5_000_000));
    InodeId inode = vfs.paths().child(root, name("f"));

    ObjectBackedFileIo reading = mount.data.open(inode); // as the mount does for a list of paths
    mount.data.close(reading);
    vfs.writes().flush(writing.handle());
    vfs.handles().release(writing.handle());

    mount.dropCaches();
    assertThat(read(vfs, inode, 0, 5_000_000)).isEqualTo(random(1, 5_000_000));
  }

  @Test
  void what_is_written_is_read_back_here_and_on_another_mount() throws Exception {
    write(root, "f", random(1, 10_000_000));
    InodeId inode = vfs.paths().child(root, name("f"));

    assertThat(read(vfs, inode, 0, 10_000_000)).isEqualTo(random(1, 10_000_000));
    mount.dropCaches();
    assertThat(read(vfs, inode, 0, 10_000_000)).isEqualTo(random(1, 10_000_000));
    try (LocalMount other = new LocalMount(cluster, fileSystem)) {
      InodeId seen = other.vfs.paths().child(root, name("f"));
      assertThat(other.vfs.attributes().get(seen).length()).isEqualTo(10_000_000);
      assertThat(read(other.vfs, seen, 0, 10_000_000)).isEqualTo(random(1, 10_000_000));
      assertThat(read(other.vfs, seen, 5_000_001, 100).remaining()).isEqualTo(100);
    }
  }

  @Test
  @Tag("extended")
  void sixty_four_mebibytes_in_order_are_sixteen_puts() throws Exception {
    OpenResult opened = vfs.handles().createOpen(CALLER, root, name("big"), 0644);
    long puts = mount.objects.metrics().snapshot().puts();
    for (int i = 0; i < 64 * 8; i++) {
      vfs.writes().write(opened.handle(), i * (128L << 10), random(i, 128 << 10));
    }
    vfs.writes().flush(opened.handle());
    vfs.handles().release(opened.handle());

    assertThat(mount.objects.metrics().snapshot().puts() - puts).isEqualTo(16);
    InodeId inode = vfs.paths().child(root, name("big"));
    assertThat(mount.meta.reads().chunks(inode, 0, 1).getChunks(0).getChunk().getExtentsCount())
        .isEqualTo(1);
    mount.dropCaches();
    for (int i = 0; i < 64 * 8; i += 37) {
      assertThat(read(vfs, inode, i * (128L << 10), 128 << 10)).isEqualTo(random(i, 128 << 10));
    }
  }

  @Test
  void scattered_small_writes_of_one_window_are_one_put() throws Exception {
    OpenResult opened = vfs.handles().createOpen(CALLER, root, name("sparse"), 0644);
    long puts = mount.objects.metrics().snapshot().puts();
    for (int i = 0; i < 50; i++) {
      vfs.writes().write(opened.handle(), i * 70_000L, random(i, 4096));
    }
    vfs.writes().flush(opened.handle());

    assertThat(mount.objects.metrics().snapshot().puts() - puts).isEqualTo(1);
    mount.dropCaches();
    ByteBuffer page = ByteBuffer.allocate(4096);
    vfs.reads().read(opened.handle(), 7 * 70_000L, page);
    assertThat(page.flip()).isEqualTo(random(7, 4096));
    page.clear();
    vfs.reads().read(opened.handle(), 7 * 70_000L + 10_000, page);
    assertThat(page.flip()).isEqualTo(ByteBuffer.allocate(4096));
    vfs.handles().release(opened.handle());
  }

  @Test
  @Tag("extended")
  void reads_see_writes_at_every_stage_of_their_way() throws Exception {
    Random random = new Random(42);
    int size = 9 << 20;
    byte[] model = new byte[size];
    OpenResult opened = vfs.handles().createOpen(CALLER, root, name("mixed"), 0644);
    vfs.writes().write(opened.handle(), size - 1, ByteBuffer.wrap(new byte[1]));
    for (int step = 0; step < 400; step++) {
      int offset = random.nextInt(size - 200_000);
      int length = 1 + random.nextInt(200_000);
      if (random.nextInt(3) > 0) {
        byte[] bytes = new byte[length];
        random.nextBytes(bytes);
        System.arraycopy(bytes, 0, model, offset, length);
        vfs.writes().write(opened.handle(), offset, ByteBuffer.wrap(bytes));
        if (random.nextInt(25) == 0) {
          vfs.writes().flush(opened.handle());
        }
      } else {
        ByteBuffer dst = ByteBuffer.allocate(length);
        assertThat(vfs.reads().read(opened.handle(), offset, dst)).isEqualTo(length);
        assertThat(dst.flip())
            .as("step %d", step)
            .isEqualTo(ByteBuffer.wrap(model, offset, length));
      }
    }
    vfs.writes().flush(opened.handle());
    vfs.handles().release(opened.handle());
    mount.dropCaches();
    assertThat(read(vfs, vfs.paths().child(root, name("mixed")), 0, size))
        .isEqualTo(ByteBuffer.wrap(model));
  }

  @Test
  void names_follow_posix() throws Exception {
    InodeId dir = vfs.entries().make(CALLER, root, name("d"), FileType.DIRECTORY, 0755, 0).id();
    write(dir, "f", random(1, 5));
    InodeId file = vfs.paths().child(dir, name("f"));

    assertThat(vfs.attributes().get(root).nlink()).isEqualTo(3);
    assertThat(refusal(() -> vfs.entries().removeDirectory(root, name("d"))))
        .isEqualTo(ErrorCode.ENOTEMPTY);
    assertThat(refusal(() -> vfs.entries().unlink(root, name("d")))).isEqualTo(ErrorCode.EISDIR);
    assertThat(refusal(() -> vfs.paths().child(dir, name("g")))).isEqualTo(ErrorCode.ENOENT);
    assertThat(refusal(() -> vfs.entries().make(CALLER, dir, name("f"), FileType.REGULAR, 0, 0)))
        .isEqualTo(ErrorCode.EEXIST);
    assertThat(refusal(() -> vfs.paths().child(file, name("x")))).isEqualTo(ErrorCode.ENOTDIR);

    assertThat(vfs.entries().link(file, root, name("g")).nlink()).isEqualTo(2);
    vfs.entries().rename(dir, name("f"), root, name("h"));
    assertThat(refusal(() -> vfs.paths().child(dir, name("f")))).isEqualTo(ErrorCode.ENOENT);
    assertThat(vfs.paths().child(root, name("h"))).isEqualTo(file);
    vfs.entries().unlink(root, name("g"));
    assertThat(vfs.attributes().get(file).nlink()).isEqualTo(1);
    vfs.entries().removeDirectory(root, name("d"));
    assertThat(vfs.attributes().get(root).nlink()).isEqualTo(2);
  }

  /** The kernel has looked at the new name before, when another mount had not made it yet. */
  @Test
  void a_rename_that_may_not_replace_is_refused_by_the_metaserver_too() throws Exception {
    write(root, "f", random(1, 5));
    InodeId file = vfs.paths().child(root, name("f"));
    vfs.entries().link(file, root, name("g"));

    assertThat(refusal(() -> vfs.entries().renameNoReplace(root, name("f"), root, name("g"))))
        .isEqualTo(ErrorCode.EEXIST);
    vfs.entries().renameNoReplace(root, name("f"), root, name("h"));
    assertThat(vfs.paths().child(root, name("h"))).isEqualTo(file);
    assertThat(refusal(() -> vfs.paths().child(root, name("f")))).isEqualTo(ErrorCode.ENOENT);
  }

  @Test
  void a_directory_cannot_be_moved_below_itself() throws Exception {
    InodeId a = vfs.entries().make(CALLER, root, name("a"), FileType.DIRECTORY, 0755, 0).id();
    InodeId b = vfs.entries().make(CALLER, a, name("b"), FileType.DIRECTORY, 0755, 0).id();
    InodeId c = vfs.entries().make(CALLER, b, name("c"), FileType.DIRECTORY, 0755, 0).id();

    assertThat(refusal(() -> vfs.entries().rename(root, name("a"), c, name("x"))))
        .isEqualTo(ErrorCode.EINVAL);
    vfs.entries().rename(b, name("c"), root, name("c"));
    vfs.entries().rename(root, name("a"), c, name("a"));
    assertThat(vfs.attributes().get(a).parent()).isEqualTo(c.value());
  }

  @Test
  void an_unlinked_file_is_readable_until_it_is_closed() throws Exception {
    write(root, "f", random(3, 100_000));
    InodeId inode = vfs.paths().child(root, name("f"));
    OpenResult opened = vfs.handles().open(inode, OpenMode.READ);
    try (LocalMount other = new LocalMount(cluster, fileSystem)) {
      other.vfs.entries().unlink(root, name("f"));
    }
    mount.dropCaches();

    ByteBuffer dst = ByteBuffer.allocate(100_000);
    vfs.reads().read(opened.handle(), 0, dst);
    assertThat(dst.flip()).isEqualTo(random(3, 100_000));
    assertThat(vfs.attributes().get(inode).nlink()).isZero();
    vfs.handles().release(opened.handle());
    mount.meta.opens().reportNow();
    while (refusal(
            () -> {
              mount.dropCaches();
              vfs.attributes().get(inode);
            })
        == null) {
      LockSupport.parkNanos(10_000_000);
    }
  }

  @Test
  void truncating_hides_bytes_for_good() throws Exception {
    write(root, "f", random(4, 5 << 20));
    InodeId inode = vfs.paths().child(root, name("f"));
    vfs.attributes().set(SetAttributes.newBuilder().setInode(inode.value()).setLength(1_000));
    vfs.attributes().set(SetAttributes.newBuilder().setInode(inode.value()).setLength(3_000));

    ByteBuffer expected = ByteBuffer.allocate(3_000).put(random(4, 5 << 20).limit(1_000));
    assertThat(read(vfs, inode, 0, 10_000)).isEqualTo(expected.clear());
    assertThat(vfs.usage(root).bytes()).isEqualTo(3_000);
  }

  @Test
  void another_mount_sees_a_change_when_it_opens_the_file() throws Exception {
    write(root, "f", random(5, 1_000));
    InodeId inode = vfs.paths().child(root, name("f"));
    try (LocalMount other = new LocalMount(cluster, fileSystem)) {
      assertThat(other.vfs.attributes().get(inode).length()).isEqualTo(1_000);
      OpenResult opened = vfs.handles().open(inode, OpenMode.WRITE);
      vfs.writes().write(opened.handle(), 1_000, random(6, 500));
      vfs.writes().flush(opened.handle());
      vfs.handles().release(opened.handle());

      OpenResult stale = other.vfs.handles().open(inode, OpenMode.READ);
      assertThat(stale.lengthChanged()).isTrue();
      assertThat(stale.keepPages()).isFalse();
      OpenResult meanwhile = other.vfs.handles().open(inode, OpenMode.READ);
      assertThat(meanwhile.keepPages()).as("the kernel is just dropping them").isFalse();
      List<InodeId> invalidated = new ArrayList<>();
      other.kernel.onInvalidateAttributes = invalidated::add;
      other.vfs.requests().finishOpen(stale, OpenFlags.READ_ONLY);
      assertThat(invalidated).containsExactly(inode);
      other.vfs.requests().finishOpen(meanwhile, OpenFlags.READ_ONLY);
      assertThat(invalidated).containsExactly(inode);
      other.vfs.handles().release(meanwhile.handle());
      other.vfs.handles().release(stale.handle());
      assertThat(other.vfs.attributes().get(inode).length()).isEqualTo(1_500);
      OpenResult again = other.vfs.handles().open(inode, OpenMode.READ);
      assertThat(again.lengthChanged()).isFalse();
      assertThat(again.keepPages()).isTrue();
      other.vfs.handles().release(again.handle());
      assertThat(read(other.vfs, inode, 1_000, 500)).isEqualTo(random(6, 500));
    }
    OpenResult ours = vfs.handles().open(inode, OpenMode.READ);
    assertThat(ours.lengthChanged()).as("what we wrote ourselves is not news").isFalse();
    vfs.handles().release(ours.handle());
  }

  @Test
  void each_of_those_who_append_looks_first_how_long_the_file_is() throws Exception {
    write(root, "log", random(5, 1_000));
    InodeId inode = vfs.paths().child(root, name("log"));
    try (LocalMount other = new LocalMount(cluster, fileSystem)) {
      other.vfs.attributes().get(inode);
      OpenResult opened = vfs.handles().open(inode, OpenMode.WRITE);
      vfs.writes().write(opened.handle(), 1_000, random(6, 500));
      vfs.handles().release(opened.handle());
      for (int thread = 1; thread <= 2; thread++) {

        assertThat(refusal(() -> other.vfs.handles().open(inode, OpenMode.APPEND)))
            .as("thread %d", thread)
            .isEqualTo(ErrorCode.ESTALE);
      }
      assertThat(other.vfs.attributes().get(inode).length()).isEqualTo(1_500);
      for (int thread = 1; thread <= 2; thread++) {
        other.vfs.handles().release(other.vfs.handles().open(inode, OpenMode.APPEND).handle());
      }
    }
  }

  @Test
  @Tag("extended")
  void a_flush_waits_for_nothing_that_others_write_meanwhile() throws Exception {
    OpenResult opened = vfs.handles().createOpen(CALLER, root, name("stream"), 0644);
    AtomicBoolean flushed = new AtomicBoolean();
    AtomicLong written = new AtomicLong();
    CompletableFuture<?> writer =
        CompletableFuture.runAsync(
            () -> {
              while (!flushed.get()) {
                long at = written.getAndIncrement() % 64 * 1_000_000;
                try {
                  vfs.writes().write(opened.handle(), at, random(1, 1_000_000));
                } catch (IOException e) {
                  throw new UncheckedIOException(e);
                }
              }
            });
    for (int i = 1; i <= 5; i++) {
      while (written.get() < 20 * i && !writer.isDone()) {
        LockSupport.parkNanos(100_000);
      }
      vfs.writes().flush(opened.handle());
    }
    flushed.set(true);
    writer.get(60, TimeUnit.SECONDS);
    vfs.handles().release(opened.handle());
  }

  @Test
  void a_read_finds_what_was_written_before_it_whatever_is_flushed_meanwhile() throws Exception {
    OpenResult opened = vfs.handles().createOpen(CALLER, root, name("flushed"), 0644);
    AtomicBoolean over = new AtomicBoolean();
    CompletableFuture<?> flusher =
        CompletableFuture.runAsync(
            () -> untilOver(over, () -> vfs.writes().flush(opened.handle())));
    try {
      for (int round = 0; round < 1_500; round++) {
        ByteBuffer written = ByteBuffer.allocate(4096).putInt(0, round);
        vfs.writes().write(opened.handle(), 0, written.duplicate());
        ByteBuffer found = ByteBuffer.allocate(4096);
        vfs.reads().read(opened.handle(), 0, found);
        assertThat(found.getInt(0)).isEqualTo(round);
      }
    } finally {
      over.set(true);
    }
    flusher.get(60, TimeUnit.SECONDS);
    vfs.handles().release(opened.handle());
  }

  @Test
  @Tag("extended")
  void the_length_never_falls_behind_what_was_written_while_it_is_committed() throws Exception {
    OpenResult opened = vfs.handles().createOpen(CALLER, root, name("appended"), 0644);
    InodeId inode = vfs.handles().inodeOf(opened.handle());
    AtomicBoolean over = new AtomicBoolean();
    AtomicLong written = new AtomicLong();
    CompletableFuture<?> asker =
        CompletableFuture.runAsync(
            () ->
                untilOver(
                    over,
                    () -> {
                      long before = written.get();
                      vfs.invalidateCaches();
                      assertThat(vfs.attributes().get(inode).length())
                          .isGreaterThanOrEqualTo(before);
                    }));
    try {
      for (int round = 0; round < 500 && !asker.isDone(); round++) {
        vfs.writes().write(opened.handle(), written.get(), random(round, 100));
        written.addAndGet(100);
        vfs.writes().flush(opened.handle());
      }
    } finally {
      over.set(true);
    }
    asker.get(60, TimeUnit.SECONDS);
    vfs.handles().release(opened.handle());
  }

  private static void untilOver(AtomicBoolean over, ThrowingCallable work) {
    while (!over.get()) {
      try {
        work.call();
      } catch (Throwable e) {
        throw new AssertionError(e);
      }
    }
  }

  @Test
  void who_appends_to_a_file_that_has_changed_elsewhere_is_sent_to_ask_once() throws Exception {
    write(root, "log", random(5, 1_000));
    InodeId inode = vfs.paths().child(root, name("log"));
    try (LocalMount other = new LocalMount(cluster, fileSystem)) {
      other.vfs.attributes().get(inode);
      OpenResult opened = vfs.handles().open(inode, OpenMode.APPEND);
      vfs.writes().write(opened.handle(), 1_000, random(6, 500));
      vfs.handles().release(opened.handle());

      assertThat(refusal(() -> other.vfs.handles().open(inode, OpenMode.APPEND)))
          .isEqualTo(ErrorCode.ESTALE);
      other.vfs.attributes().get(inode); // as the kernel does before its retry
      other.vfs.handles().release(other.vfs.handles().open(inode, OpenMode.APPEND).handle());
    }
  }

  @Test
  void an_open_file_that_grows_elsewhere_shows_its_new_bytes_with_its_new_length()
      throws Exception {
    write(root, "f", random(5, 1_000));
    InodeId inode = vfs.paths().child(root, name("f"));
    try (LocalMount other = new LocalMount(cluster, fileSystem)) {
      OpenResult following = other.vfs.handles().open(inode, OpenMode.READ);
      OpenResult opened = vfs.handles().open(inode, OpenMode.WRITE);
      vfs.writes().write(opened.handle(), 1_000, random(6, 500));
      vfs.handles().release(opened.handle());

      other.vfs.invalidateCaches();
      assertThat(other.vfs.attributes().get(inode).length()).isEqualTo(1_500);
      ByteBuffer found = ByteBuffer.allocate(500);
      other.vfs.reads().read(following.handle(), 1_000, found);
      assertThat(found.flip()).isEqualTo(random(6, 500));
      other.vfs.handles().release(following.handle());
    }
  }

  @Test
  void a_truncate_to_the_same_length_does_not_make_old_pages_current() throws Exception {
    write(root, "f", random(5, 1_000));
    InodeId inode = vfs.paths().child(root, name("f"));
    try (LocalMount other = new LocalMount(cluster, fileSystem)) {
      other.vfs.handles().release(other.vfs.handles().open(inode, OpenMode.READ).handle());
      OpenResult opened = vfs.handles().open(inode, OpenMode.WRITE);
      vfs.writes().write(opened.handle(), 0, random(6, 1_000));
      vfs.handles().release(opened.handle());

      other
          .vfs
          .attributes()
          .set(SetAttributes.newBuilder().setInode(inode.value()).setLength(1_000));
      OpenResult again = other.vfs.handles().open(inode, OpenMode.READ);
      assertThat(again.keepPages()).isFalse();
      other.vfs.handles().release(again.handle());
    }
  }

  @Test
  void what_was_looked_up_to_be_used_is_there_although_another_mount_has_replaced_it()
      throws IOException {
    for (String file : List.of("f", "next")) {
      write(root, file, random(file.length(), 1_000));
    }
    vfs.entries().symlink(CALLER, root, name("link"), name("f"));
    try (LocalMount other = new LocalMount(cluster, fileSystem)) {
      InodeId file = other.vfs.paths().lookupAndHold(root, name("f")).id();
      InodeId link = other.vfs.paths().lookupAndHold(root, name("link")).id();
      vfs.entries().rename(root, name("next"), root, name("f"));
      vfs.entries().unlink(root, name("link"));
      other.vfs.invalidateCaches();

      assertThat(other.vfs.paths().readLink(link)).isEqualTo(name("f"));
      assertThat(other.vfs.attributes().get(file).length()).isEqualTo(1_000);
      OpenResult opened = other.vfs.handles().open(file, OpenMode.READ);
      ByteBuffer found = ByteBuffer.allocate(1_000);
      other.vfs.reads().read(opened.handle(), 0, found);
      assertThat(found.flip()).isEqualTo(random(1, 1_000));
      other.vfs.handles().release(opened.handle());
      assertThat(other.vfs.paths().lookupAndHold(root, name("f")).id()).isNotEqualTo(file);
    }
  }

  @Test
  void names_of_any_bytes_up_to_255() throws Exception {
    byte[] odd = new byte[255];
    for (int i = 0; i < odd.length; i++) {
      odd[i] = (byte) (i == 46 ? 200 : i + 1); // every byte but NUL and '/'
    }
    ByteString longest = ByteString.copyFrom(odd);
    vfs.entries().make(CALLER, root, longest, FileType.REGULAR, 0644, 0);

    assertThat(vfs.paths().child(root, longest)).isNotNull();
    assertThat(
            refusal(
                () ->
                    vfs.entries()
                        .make(CALLER, root, longest.concat(name("x")), FileType.REGULAR, 0644, 0)))
        .isEqualTo(ErrorCode.ENAMETOOLONG);
    assertThat(refusal(() -> vfs.paths().child(root, longest.concat(name("x")))))
        .isEqualTo(ErrorCode.ENAMETOOLONG);
  }

  @Test
  void a_hole_reads_as_zeros_here_and_on_another_mount() throws Exception {
    byte[] content = random(3, 5_000_000).array();
    write(root, "f", ByteBuffer.wrap(content));
    InodeId inode = vfs.paths().child(root, name("f"));
    OpenResult opened = vfs.handles().open(inode, OpenMode.WRITE);
    vfs.writes().write(opened.handle(), 1_000_000, random(4, 10)); // before the hole, in order
    vfs.space().punchHole(opened.handle(), 1_000_000, 3_000_001);
    vfs.space().punchHole(opened.handle(), 4_900_000, 1 << 30);
    vfs.handles().release(opened.handle());
    java.util.Arrays.fill(content, 1_000_000, 4_000_001, (byte) 0);
    java.util.Arrays.fill(content, 4_900_000, 5_000_000, (byte) 0);
    assertThat(read(vfs, inode, 0, 6_000_000)).isEqualTo(ByteBuffer.wrap(content));
    try (LocalMount other = new LocalMount(cluster, fileSystem)) {
      assertThat(read(other.vfs, inode, 0, 6_000_000)).isEqualTo(ByteBuffer.wrap(content));
    }
  }

  @Test
  void what_is_appended_goes_to_the_end_that_another_mount_has_made() throws IOException {
    OpenResult opened = vfs.handles().createOpen(CALLER, root, name("log"), 0644);
    vfs.writes().write(opened.handle(), 0, random(1, 100));
    vfs.writes().flush(opened.handle());
    InodeId file = vfs.handles().inodeOf(opened.handle());
    try (LocalMount other = new LocalMount(cluster, fileSystem)) {
      OpenResult there = other.vfs.handles().open(file, OpenMode.WRITE);
      other.vfs.writes().write(there.handle(), 100, random(2, 50));
      other.vfs.handles().release(there.handle());
    }
    vfs.invalidateCaches(); // as attr_timeout does
    assertThat(vfs.writes().append(opened.handle(), random(3, 10))).isEqualTo(150);
    assertThat(vfs.writes().append(opened.handle(), random(4, 10)))
        .as("not committed yet")
        .isEqualTo(160);
    vfs.writes().flush(opened.handle());
    try (LocalMount other = new LocalMount(cluster, fileSystem)) {
      other.vfs.attributes().set(SetAttributes.newBuilder().setInode(file.value()).setLength(20));
    }
    vfs.invalidateCaches();
    assertThat(vfs.writes().append(opened.handle(), random(5, 10)))
        .as("cut elsewhere")
        .isEqualTo(20);
    vfs.handles().release(opened.handle());
  }

  @Test
  @Tag("extended")
  void the_extents_of_a_file_that_is_rewritten_in_place_are_asked_for_again() throws IOException {
    write(root, "state", random(1, 10));
    InodeId file = vfs.paths().child(root, name("state"));
    OpenResult opened = vfs.handles().open(file, OpenMode.WRITE);
    double before = mount.requests("GET_CHUNKS");
    for (int i = 0; i < 100; i++) {
      vfs.writes().write(opened.handle(), 0, random(i, 10));
      vfs.writes().flush(opened.handle());
    }
    ByteBuffer last = ByteBuffer.allocate(10);
    assertThat(vfs.reads().read(opened.handle(), 0, last)).isEqualTo(10);
    assertThat(last.flip()).isEqualTo(random(99, 10));
    assertThat(mount.requests("GET_CHUNKS") - before).as("else they pile up here").isEqualTo(1);
    vfs.handles().release(opened.handle());
  }

  @Test
  void in_a_bucket_there_is_room_for_all_that_is_allocated() throws IOException {
    OpenResult opened = vfs.handles().createOpen(CALLER, root, name("f"), 0644);
    InodeId file = vfs.handles().inodeOf(opened.handle());
    vfs.writes().write(opened.handle(), 0, random(1, 100));
    vfs.space().allocate(opened.handle(), 0, 1L << 40, true);
    assertThat(vfs.attributes().get(file).length()).isEqualTo(100);
    vfs.space().allocate(opened.handle(), 50, 1L << 40, false);
    assertThat(vfs.attributes().get(file).length()).isEqualTo(50 + (1L << 40));
    vfs.space().allocate(opened.handle(), 0, 10, false);
    assertThat(vfs.attributes().get(file).length()).isEqualTo(50 + (1L << 40));
    vfs.handles().release(opened.handle());
    assertThat(read(vfs, file, 0, 200)).isEqualTo(extended(random(1, 100), 200));
  }

  @Test
  void preallocating_more_than_the_size_that_df_shows_fails() throws Exception {
    long handle = vfs.handles().createOpen(CALLER, root, name("f"), 0644).handle();

    assertThat(refusal(() -> vfs.space().allocate(handle, 0, 2L << 50, false)))
        .isEqualTo(ErrorCode.ENOSPC);
    assertThat(refusal(() -> vfs.space().zero(handle, 0, 2L << 50, true)))
        .isEqualTo(ErrorCode.ENOSPC);
    vfs.space().allocate(handle, 2L << 50, 1, false);
    vfs.handles().release(handle);
  }

  private static ByteBuffer extended(ByteBuffer content, int length) {
    return ByteBuffer.allocate(length).put(content).position(length).flip();
  }
}
