package io.curvefs.cache.disk;

import static io.curvefs.cache.TestBlocks.assertAndRelease;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assumptions.assumeThat;
import static org.junit.jupiter.api.Assertions.assertTimeoutPreemptively;

import io.curvefs.cache.FileContentVersionId;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.TestBlocks;
import io.curvefs.cache.Threads;
import io.curvefs.cache.page.BufferPage;
import io.curvefs.cache.page.PagedBytes;
import io.curvefs.runtime.flow.CircuitBreaker;
import io.curvefs.runtime.libc.LibC;
import java.io.IOException;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermissions;
import java.nio.file.attribute.UserDefinedFileAttributeView;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.Arrays;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CountDownLatch;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class DiskTierTest extends OneDirectoryFixture {
  @Test
  void what_was_stored_is_read_whole_and_in_pieces() throws Exception {
    store(BLOCK);
    assertAndRelease(tier.read(BLOCK), BLOCK);
    byte[] expected = TestBlocks.bytesOf(BLOCK);
    int[][] ranges = {
      {0, 1}, {0, 150_000}, {16_383, 2}, {16_384, 16_384}, {149_999, 1}, {70_000, 70_000}, {5, 0}
    };
    for (int[] range : ranges) {
      ByteBuffer dst = ByteBuffer.allocate(range[1]);
      if (range[1] > 0) {
        assertThat(tier.readRange(BLOCK, range[0], dst)).isTrue();
      }
      assertThat(dst.array())
          .isEqualTo(Arrays.copyOfRange(expected, range[0], range[0] + range[1]));
    }
    assertThat(tier.statistics().hits()).isEqualTo(7);
    assertThat(tier.statistics().bytesStored()).isEqualTo(BLOCK.length());
    assertThat(tier.statistics().misses()).isZero();
    assertThat(tier.statistics().entries()).isEqualTo(1);
  }

  @Test
  void what_was_not_stored_is_a_miss() throws Exception {
    assertThat(tier.read(BLOCK)).isNull();
    assertThat(tier.readRange(BLOCK, 0, ByteBuffer.allocate(1))).isFalse();
    assertThat(tier.contains(BLOCK)).isFalse();
    assertThat(tier.statistics().misses()).isEqualTo(2);
    assertThat(tier.statistics().errors()).isZero();
  }

  @Test
  void a_block_that_the_disk_cannot_read_makes_room_for_a_good_copy() throws Exception {
    store(BLOCK);
    Files.delete(fileOf(BLOCK));
    Files.createDirectory(fileOf(BLOCK)); // is there, and cannot be read
    store(small(1));
    for (int i = 0; i < 2; i++) {
      assertThat(tier.read(BLOCK)).isNull();
      assertAndRelease(tier.read(small(1)), small(1));
    }
    assertThat(fileOf(BLOCK)).doesNotExist();
    store(BLOCK);
    assertAndRelease(tier.read(BLOCK), BLOCK);
  }

  @Test
  void blocks_survive_a_restart() throws Exception {
    store(BLOCK);
    store(small(1));
    long bytes = tier.statistics().bytes();
    reopen(1L << 30, 1000);
    assertThat(tier.statistics().entries()).isEqualTo(2);
    assertThat(tier.statistics().bytes()).isEqualTo(bytes);
    assertAndRelease(tier.read(BLOCK), BLOCK);
  }

  @Test
  void files_are_for_the_owner_only_and_nothing_else_is_left() throws Exception {
    store(BLOCK);
    assertThat(permissions(fileOf(BLOCK))).isEqualTo("rw-------");
    for (Path directory = fileOf(BLOCK).getParent();
        !directory.equals(parent);
        directory = directory.getParent()) {
      assertThat(permissions(directory)).isEqualTo("rwx------");
    }
    try (Stream<Path> all = Files.walk(parent)) {
      assertThat(
              all.filter(Files::isRegularFile)
                  .filter(file -> !file.equals(root.resolve(CacheDirectory.LAST_USE)))
                  .filter(file -> !file.startsWith(root.resolve("mounts"))))
          .containsExactly(fileOf(BLOCK));
    }
  }

  private static String permissions(Path path) throws IOException {
    return PosixFilePermissions.toString(Files.getPosixFilePermissions(path));
  }

  @Test
  void a_flipped_bit_on_disk_is_a_miss() throws Exception {
    int length = BLOCK.length();
    for (int at = 0; at < length; at += 7_919) {
      store(BLOCK);
      flipBit(fileOf(BLOCK), at);
      assertThat(tier.read(BLOCK)).as("byte %d", at).isNull();
      assertThat(fileOf(BLOCK)).doesNotExist();
    }
    assertThat(tier.statistics().errors()).isEqualTo(length / 7_919 + 1);
    store(BLOCK);
    assertAndRelease(tier.read(BLOCK), BLOCK);
  }

  @Test
  @Tag("extended")
  void a_flipped_bit_in_any_byte_of_the_file_is_a_miss() throws Exception {
    SliceBlockId id = new SliceBlockId(9, 9, 400);
    for (int at = 0; at < id.length(); at++) {
      store(id);
      flipBit(fileOf(id), at);
      assertMissAndDeleted(id, at);
    }
    SliceBlockId last =
        new SliceBlockId(
            9, 9, (int) FileContentVersionId.BYTES_MIN); // its checksums are in the file
    for (int at = last.length(); at < CachedBlockFileFormat.fileBytes(last); at++) {
      store(last);
      flipBit(fileOf(last), at);
      assertMissAndDeleted(last, at);
    }
    assertThat(tier.statistics().errors()).isEqualTo(400 + CachedBlockFileFormat.tailBytes(last));
  }

  private void assertMissAndDeleted(SliceBlockId id, int damage) throws IOException {
    assertThat(tier.read(id)).as("damage %d", damage).isNull();
    assertThat(fileOf(id)).doesNotExist();
  }

  @Test
  void a_flipped_bit_in_the_checksums_of_a_short_block_is_a_miss_and_so_are_none()
      throws Exception {
    SliceBlockId id = new SliceBlockId(9, 9, 20_000);
    for (int at = 0; at < CachedBlockFileFormat.attributeBytes(id); at++) {
      store(id);
      UserDefinedFileAttributeView attributes = attributesOf(id);
      ByteBuffer checksums = ByteBuffer.allocate(CachedBlockFileFormat.attributeBytes(id));
      attributes.read(CachedBlockFileFormat.ATTRIBUTE, checksums);
      checksums.put(at, (byte) (checksums.get(at) ^ 0x10));
      attributes.write(CachedBlockFileFormat.ATTRIBUTE, checksums.flip());
      assertMissAndDeleted(id, at);
    }
    store(id);
    attributesOf(id).write(CachedBlockFileFormat.ATTRIBUTE, ByteBuffer.allocate(100));
    assertMissAndDeleted(id, -1);
    store(id);
    attributesOf(id).delete(CachedBlockFileFormat.ATTRIBUTE);
    assertMissAndDeleted(id, -2);
    assertThat(tier.statistics().errors()).isEqualTo(CachedBlockFileFormat.attributeBytes(id) + 2);
  }

  private UserDefinedFileAttributeView attributesOf(SliceBlockId id) {
    return Files.getFileAttributeView(fileOf(id), UserDefinedFileAttributeView.class);
  }

  @Test
  void a_short_block_is_a_plain_file_once_this_process_has_written_or_checked_it()
      throws Exception {
    store(BLOCK);
    assertThat(tier.plainFile(BLOCK)).isEqualTo(fileOf(BLOCK));
    assertThat(Files.readAllBytes(fileOf(BLOCK))).isEqualTo(TestBlocks.bytesOf(BLOCK));

    reopen(1L << 30, 1000);
    assertThat(tier.plainFile(BLOCK)).as("a power cut may have torn it").isNull();
    assertThat(tier.readRange(BLOCK, 0, ByteBuffer.allocate(10))).isTrue();
    assertThat(tier.plainFile(BLOCK)).as("checked in part").isNull();
    assertAndRelease(tier.read(BLOCK), BLOCK);
    assertThat(tier.plainFile(BLOCK)).isEqualTo(fileOf(BLOCK));

    assertThat(tier.evict(BLOCK)).isTrue();
    assertThat(tier.plainFile(BLOCK)).isNull();
    SliceBlockId longer = new SliceBlockId(9, 9, (int) FileContentVersionId.BYTES_MIN);
    store(longer);
    assertThat(tier.plainFile(longer)).isNull();
  }

  @Test
  void now_and_then_a_plain_block_is_to_be_checked() throws Exception {
    store(BLOCK);
    int plain = 0;
    for (int use = 0; use < 10 * DiskCacheDirectory.CHECKED_EVERY; use++) {
      plain += tier.plainFile(BLOCK) == null ? 0 : 1;
    }
    assertThat(plain).isEqualTo(10 * (DiskCacheDirectory.CHECKED_EVERY - 1));
  }

  @Test
  @Tag("root")
  void without_attributes_checksums_follow_the_content() throws Exception {
    TierFixture.requireRoot();
    Path mounted = Files.createDirectory(root.resolve("mounted"));
    TierFixture.run("mount", "-t", "ramfs", "ramfs", mounted.toString());
    try {
      CacheDirectory directory = CacheDirectory.open(mounted.resolve("cache"), NAMESPACE);
      PagedBytes content = TestBlocks.content(pool, BLOCK);
      ByteBuffer tail = CachedBlockFileFormat.tail(NAMESPACE, BLOCK, content.buffers());
      assertThat(directory.write(BLOCK, content.buffers(), tail, false).plain()).isFalse();
      content.release();
      assertThat(directory.has(BLOCK)).isTrue();
      ByteBuffer read = ByteBuffer.allocateDirect(BLOCK.length());
      try (OpenCacheFile file = directory.open(BLOCK)) {
        CacheFileReader.read(file, NAMESPACE, BLOCK, 0, List.of(read));
      }
      assertThat(read.flip()).isEqualTo(ByteBuffer.wrap(TestBlocks.bytesOf(BLOCK)));
    } finally {
      TierFixture.run("umount", mounted.toString());
    }
  }

  private static ByteBuffer aligned(int length) {
    return ByteBuffer.allocateDirect(length + 8192).alignedSlice(4096).limit(length);
  }

  static void dropPages(Path file) throws IOException {
    try (FileChannel channel = FileChannel.open(file)) {
      channel.force(true);
    }
    int descriptor = LibC.INSTANCE.open(file.toString(), LibC.O_CLOEXEC, 0);
    assertThat(LibC.INSTANCE.posix_fadvise(descriptor, 0, 0, LibC.POSIX_FADV_DONTNEED)).isZero();
    LibC.INSTANCE.close(descriptor);
  }

  /** The last three lengths put the tail at a page boundary, within a page, and across two. */
  @ParameterizedTest
  @ValueSource(
      ints = {1, 65_536, 150_000, 322_957, 327_680, 1_048_575, 1_048_576, 1_048_577, 1_052_670})
  void a_whole_block_is_read_and_verified_without_pages_of_the_pool(int length) throws Exception {
    SliceBlockId id = new SliceBlockId(9, 9, length);
    store(id);
    BufferPage[] all = pool.acquire(pool.capacity(), LONG);
    try {
      for (boolean isCached : List.of(true, false)) {
        if (!isCached) {
          dropPages(fileOf(id));
        }
        ByteBuffer dst = aligned(length);
        assertThat(tier.readRange(id, 0, dst)).isTrue();
        assertThat(dst.flip()).isEqualTo(ByteBuffer.wrap(TestBlocks.bytesOf(id)));
      }
    } finally {
      pool.release(all);
    }
    assertAndRelease(tier.read(id), id);
    for (int at : new int[] {0, length - 1}) {
      store(id);
      flipBit(fileOf(id), at);
      dropPages(fileOf(id));
      ByteBuffer dst = aligned(length);
      assertThat(tier.readRange(id, 0, dst)).isFalse();
      assertThat(dst.position()).isZero();
      assertThat(fileOf(id)).doesNotExist();
    }
  }

  @Test
  @Tag("extended")
  void a_short_block_bypasses_the_page_cache_unless_it_is_there() throws Exception {
    store(BLOCK);
    CacheDirectory directory = CacheDirectory.open(parent.resolve("cache"), NAMESPACE);
    try (OpenCacheFile file = directory.openWhole(BLOCK)) {
      assertThat(file.direct()).isFalse();
      assertThat(file.content().wouldBlock(0)).isFalse();
    }
    assumeThat(Files.getFileStore(parent).type()).isIn("ext4", "xfs");
    dropPages(fileOf(BLOCK));
    try (OpenCacheFile file = directory.openWhole(BLOCK)) {
      assertThat(file.direct()).isTrue();
    }
  }

  @Test
  void the_summary_of_the_checksums_is_optional_and_names_its_block() throws Exception {
    SliceBlockId id = new SliceBlockId(9, 9, 322_957);
    store(id);
    ByteBuffer summary = ByteBuffer.allocate(4);
    ByteBuffer checksums = ByteBuffer.allocate(84);
    attributesOf(id).read("sum", summary);
    attributesOf(id).read("crc", checksums);
    assertThat(summary.flip()).isEqualTo(checksums.slice(80, 4));

    SliceBlockId other = new SliceBlockId(10, 8, id.length());
    Files.createLink(fileOf(other), fileOf(id));
    assertMissAndDeleted(other, 0);

    attributesOf(id).delete("sum");
    assertAndRelease(tier.read(id), id);
    flipBit(fileOf(id), 300_000);
    assertMissAndDeleted(id, 1);
  }

  @ParameterizedTest
  @ValueSource(strings = {"tmpfs", "ramfs"})
  @Tag("root")
  void whole_blocks_are_read_from_file_systems_in_memory(String type) throws Exception {
    TierFixture.requireRoot();
    Path mounted = Files.createDirectory(root.resolve("mounted"));
    TierFixture.run("mount", "-t", type, type, mounted.toString());
    try {
      CacheDirectory directory = CacheDirectory.open(mounted.resolve("cache"), NAMESPACE);
      for (int length : new int[] {322_957, 1_048_577}) {
        SliceBlockId id = new SliceBlockId(9, 9, length);
        PagedBytes content = TestBlocks.content(pool, id);
        directory.write(
            id,
            content.buffers(),
            CachedBlockFileFormat.tail(NAMESPACE, id, content.buffers()),
            false);
        content.release();
        ByteBuffer read = aligned(length);
        try (OpenCacheFile file = directory.openWhole(id)) {
          CacheFileReader.read(file, NAMESPACE, id, 0, List.of(read));
        }
        assertThat(read.flip()).isEqualTo(ByteBuffer.wrap(TestBlocks.bytesOf(id)));
      }
    } finally {
      TierFixture.run("umount", mounted.toString());
    }
  }

  @Test
  void a_flipped_bit_elsewhere_in_the_block_does_not_hurt_a_range() throws Exception {
    store(BLOCK);
    flipBit(fileOf(BLOCK), 140_000);
    assertThat(tier.readRange(BLOCK, 10, ByteBuffer.allocate(100))).isTrue();
    assertThat(tier.readRange(BLOCK, 139_000, ByteBuffer.allocate(2_000))).isFalse();
    assertThat(fileOf(BLOCK)).doesNotExist();
  }

  private static void flipBit(Path file, int at) throws IOException {
    byte[] bytes = Files.readAllBytes(file);
    bytes[at] ^= 0x10;
    Files.write(file, bytes);
  }

  @Test
  void a_torn_file_is_a_miss_and_goes_at_the_next_start_at_the_latest() throws Exception {
    store(BLOCK);
    byte[] whole = Files.readAllBytes(fileOf(BLOCK));
    for (int length : new int[] {0, 1, 149_999, 150_000, whole.length - 1}) {
      Files.write(fileOf(BLOCK), Arrays.copyOf(whole, length));
      assertThat(tier.read(BLOCK)).isNull();
    }
    Files.write(fileOf(BLOCK), Arrays.copyOf(whole, whole.length + 1));
    assertThat(tier.read(BLOCK)).isNull();
    Files.write(fileOf(BLOCK), Arrays.copyOf(whole, 100));
    reopen(1L << 30, 1000);
    assertThat(fileOf(BLOCK)).doesNotExist();
    assertThat(tier.statistics().entries()).isZero();
  }

  @Test
  void a_right_file_under_a_wrong_name_is_a_miss() throws Exception {
    store(small(1));
    store(small(2));
    Files.copy(fileOf(small(1)), fileOf(small(2)), StandardCopyOption.REPLACE_EXISTING);
    assertThat(tier.read(small(2))).isNull();
    assertAndRelease(tier.read(small(1)), small(1));
  }

  @Test
  void the_block_of_another_file_system_is_a_miss() throws Exception {
    store(BLOCK);
    UUID other = new UUID(3, 4);
    try (DiskTier elsewhere = DiskTier.open(options(other, 1 << 20, 10), pool, clock)) {
      TierFixture.awaitScan(elsewhere); // it would delete what is still being copied below
      assertThat(elsewhere.read(BLOCK)).isNull();
      Path copy = Path.of(fileOf(BLOCK).toString().replace(NAMESPACE.toString(), other.toString()));
      Files.createDirectories(copy.getParent());
      Files.copy(fileOf(BLOCK), copy);
      assertThat(elsewhere.read(BLOCK)).isNull();
      assertThat(elsewhere.statistics().errors()).isEqualTo(1);
    }
  }

  @Test
  void everything_is_gone_after_dropping_all_even_what_others_wrote() throws Exception {
    store(BLOCK);
    try (DiskTier other = DiskTier.open(options(NAMESPACE, 1 << 20, 10), pool, clock)) {
      PagedBytes content = TestBlocks.content(pool, small(1));
      other.offer(small(1), content);
      content.release();
      other.awaitWrites(LONG);
    }
    tier.dropAll();
    assertThat(tier.read(BLOCK)).isNull();
    assertThat(tier.read(small(1))).isNull();
    assertThat(tier.statistics().entries()).isZero();
    store(BLOCK);
    assertAndRelease(tier.read(BLOCK), BLOCK);
  }

  @Test
  void two_processes_see_and_survive_each_others_files_coming_and_going() throws Exception {
    try (DiskTier other = open(1L << 30, 1000)) {
      store(BLOCK);
      assertAndRelease(other.read(BLOCK), BLOCK);
      assertThat(other.statistics().entries()).isEqualTo(1);
      other.dropAll();
      assertThat(tier.statistics().entries()).isEqualTo(1); // a belief
      assertThat(tier.read(BLOCK)).isNull();
      assertThat(tier.statistics().entries()).isZero();
      store(BLOCK);
      assertAndRelease(other.read(BLOCK), BLOCK);
    }
  }

  @Test
  void half_written_files_of_a_crash_go_but_not_those_being_written() throws Exception {
    store(BLOCK);
    Path abandoned = fileOf(BLOCK).resolveSibling(".x-1.tmp");
    Path fresh = fileOf(BLOCK).resolveSibling(".x-2.tmp");
    Path foreign = fileOf(BLOCK).resolveSibling("README");
    for (Path file : new Path[] {abandoned, fresh, foreign}) {
      Files.writeString(file, "half");
      Files.setLastModifiedTime(file, FileTime.from(clock.instant().minus(Duration.ofDays(1))));
    }
    Files.setLastModifiedTime(fresh, FileTime.from(clock.instant()));
    reopen(1L << 30, 1000);
    assertThat(abandoned).doesNotExist();
    assertThat(fresh).exists();
    assertThat(foreign).exists();
    assertThat(tier.statistics().entries()).isEqualTo(1);
  }

  @Test
  void a_failing_disk_is_left_alone_and_tried_again_after_a_while() throws Exception {
    store(BLOCK);
    Path shard = fileOf(BLOCK).getParent();
    Path aside = parent.resolve("aside");
    Files.move(shard, aside);
    Files.writeString(shard, "not a directory: every access fails");
    for (int i = 0; i < 10; i++) {
      assertThat(tier.read(BLOCK)).isNull();
    }
    assertThat(tier.statistics().errors()).isEqualTo(CircuitBreaker.ERRORS_MAX);
    assertThat(tier.statistics().entries()).as("it is not gone").isEqualTo(1);
    clock.move(Duration.ofSeconds(30));
    assertThat(tier.read(BLOCK)).isNull(); // the probe fails
    assertThat(tier.read(BLOCK)).isNull();
    assertThat(tier.statistics().errors()).isEqualTo(CircuitBreaker.ERRORS_MAX + 1);

    Files.delete(shard);
    Files.move(aside, shard);
    assertThat(tier.read(BLOCK)).isNull(); // not yet
    clock.move(Duration.ofSeconds(30));
    assertAndRelease(tier.read(BLOCK), BLOCK);
    assertAndRelease(tier.read(BLOCK), BLOCK);
  }

  @Test
  void writes_that_fail_are_counted_and_leave_nothing_behind() throws Exception {
    Path shard = fileOf(BLOCK).getParent();
    Files.writeString(shard, "not a directory");
    for (int i = 0; i < 5; i++) {
      store(BLOCK);
    }
    assertThat(tier.statistics().errors()).isEqualTo(CircuitBreaker.ERRORS_MAX);
    assertThat(tier.statistics().drops()).isEqualTo(2);
    assertThat(tier.statistics().entries()).isZero();
    Files.delete(shard);
    clock.move(Duration.ofSeconds(30));
    store(BLOCK);
    assertAndRelease(tier.read(BLOCK), BLOCK);
  }

  @Test
  void a_block_whose_file_cannot_be_deleted_is_still_counted() throws Exception {
    store(small(1));
    Files.delete(fileOf(small(1)));
    Files.createDirectories(fileOf(small(1)).resolve("in the way"));
    assertThatThrownBy(() -> tier.evict(small(1))).isInstanceOf(IOException.class);
    assertThat(tier.statistics().entries()).isEqualTo(1);
    spare.set(-1);
    TierFixture.look(tier); // evicts
    assertThat(tier.statistics().entries()).isEqualTo(1);
    assertThat(tier.statistics().errors()).isEqualTo(1);
    Files.delete(fileOf(small(1)).resolve("in the way"));
    TierFixture.look(tier);
    assertThat(tier.statistics().entries()).isZero();
  }

  @Test
  void who_asks_for_the_room_does_not_wait_again_and_again_for_a_look_that_fails()
      throws Exception {
    tier.close();
    Files.writeString(root.resolve("blocks/00"), "not a directory: it cannot be listed");
    tier =
        DiskTier.open(
            options(NAMESPACE, 1L << 30, 1000), pool, clock, System::nanoTime, path -> spare::get);
    clock.move(DiskTier.INITIAL_SCAN_TIMEOUT);
    assertTimeoutPreemptively(Duration.ofSeconds(15), tier::capacity);
    clock.move(DiskTier.INITIAL_SCAN_TIMEOUT.multipliedBy(-3)); // somebody sets the clock back
    assertTimeoutPreemptively(Duration.ofSeconds(15), tier::capacity);
  }

  @Test
  void a_first_look_that_takes_long_keeps_no_writer_waiting() throws Exception {
    CountDownLatch listed = new CountDownLatch(1);
    InstantSource slow =
        () -> {
          if (Thread.currentThread().getName().equals("curvefs-cache-watch")) {
            Threads.await(listed);
          }
          return Instant.EPOCH;
        };
    tier.close();
    tier =
        DiskTier.open(
            options(NAMESPACE, 64 * 4096, 1000), pool, slow, System::nanoTime, path -> spare::get);
    for (int i = 0; i < 8; i++) { // after each of them another look is due
      PagedBytes content = TestBlocks.content(pool, small(i));
      tier.offer(small(i), content);
      content.release();
    }
    boolean written = tier.awaitWrites(Duration.ofSeconds(10));
    listed.countDown();
    assertThat(written).isTrue();
    TierFixture.awaitScan(tier);
    assertThat(tier.statistics().entries()).isEqualTo(8);
  }

  @Test
  void blocks_are_read_from_a_directory_whose_name_is_not_valid_text() throws Exception {
    Path directory = Path.of(URI.create(parent.toUri() + "a+%FF%C3%A9"));
    try (TierFixture fixture = new TierFixture()) {
      DiskTier other = fixture.open(List.of(directory), 1L << 30, 1000);
      fixture.offer(other, BLOCK);
      assertThat(fixture.reads(other, BLOCK)).isTrue();
    }
  }
}
