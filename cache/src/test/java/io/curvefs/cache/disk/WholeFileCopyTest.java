package io.curvefs.cache.disk;

import static java.nio.file.StandardOpenOption.WRITE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assumptions.assumeThat;

import io.curvefs.cache.FileContentVersionId;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.TestBlocks;
import io.curvefs.cache.Threads;
import io.curvefs.cache.WarmupHold;
import io.curvefs.cache.page.PagedBytes;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.LongSupplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Files that the disk tier keeps whole. */
@Timeout(120)
class WholeFileCopyTest {
  private static final long ROOM = 64L << 20;
  private static final WarmupHold JOB = new WarmupHold(1, false);
  private static final WarmupHold PINNED = new WarmupHold(2, true);

  /** A file whose blocks were others before a compaction. */
  private static final FileContentVersionId COMPACTED = new FileContentVersionId(1, 3, 8 << 20);

  private static final List<SliceBlockId> BEFORE =
      List.of(new SliceBlockId(8, 0, 1 << 20), new SliceBlockId(9, 0, 3 << 20));
  private static final List<SliceBlockId> AFTER =
      List.of(new SliceBlockId(10, 0, 4 << 20), new SliceBlockId(10, 1, 4 << 20));

  @TempDir Path parent;

  private final TierFixture fixture = new TierFixture();

  @AfterEach
  void close() {
    fixture.close();
  }

  private DiskTier open(String... directories) throws Exception {
    List<Path> paths = Stream.of(directories).map(parent::resolve).toList();
    return fixture.open(paths, ROOM, 1000);
  }

  /** Blocks of a file of 9 MiB and some, the last ones not on page boundaries. */
  private static List<SliceBlockId> blocks(int file) {
    return List.of(
        new SliceBlockId(file * 10L, 0, 4 << 20),
        new SliceBlockId(file * 10L, 1, 1_234_567),
        new SliceBlockId(file * 10L + 1, 0, 4 << 20),
        new SliceBlockId(file * 10L + 1, 1, 77));
  }

  private static FileContentVersionId file(int number) {
    return new FileContentVersionId(
        number, 3, blocks(number).stream().mapToLong(SliceBlockId::length).sum());
  }

  private static byte[] content(int file) throws IOException {
    ByteArrayOutputStream all = new ByteArrayOutputStream();
    for (SliceBlockId id : blocks(file)) {
      all.write(TestBlocks.bytesOf(id));
    }
    return all.toByteArray();
  }

  private void warm(DiskTier tier, int file, WarmupHold hold) throws IOException {
    tier.cacheWholeFile(file(file), 0, blocks(file), true);
    for (SliceBlockId id : blocks(file)) {
      fixture.warm(tier, id, hold);
    }
  }

  private void assertPlain(DiskTier tier, int file) throws IOException {
    Path plain = tier.plainFile(file(file));
    assertThat(plain).isNotNull();
    assertThat(Arrays.mismatch(Files.readAllBytes(plain), content(file))).isEqualTo(-1);
  }

  private void assertReads(DiskTier tier, int file) throws IOException {
    for (SliceBlockId id : blocks(file)) {
      assertThat(fixture.reads(tier, id)).as("%s", id).isTrue();
    }
  }

  @Test
  @Tag("extended")
  void whole_blocks_of_a_copy_are_read_and_verified_without_filling_the_page_cache()
      throws Exception {
    assumeThat(Files.getFileStore(parent).type()).isIn("ext4", "xfs");
    DiskTier tier = open("cache");
    SliceBlockId last = new SliceBlockId(10, 2, 1_234_567);
    List<SliceBlockId> blocks = List.of(AFTER.get(0), AFTER.get(1), last);
    FileContentVersionId file = new FileContentVersionId(1, 3, (8 << 20) + last.length());
    tier.cacheWholeFile(file, 0, blocks, true);
    for (SliceBlockId id : blocks) {
      fixture.warm(tier, id, JOB);
    }
    Path plain = tier.plainFile(file);
    DiskTierTest.dropPages(plain);

    for (SliceBlockId id : blocks) {
      assertThat(fixture.reads(tier, id)).as("%s", id).isTrue();
    }
    try (ReadOnlyFile content = ReadOnlyFile.open(plain)) {
      assertThat(List.of(0L, 4L << 20, 8L << 20)).allMatch(content::isUncached);
    }
    try (RandomAccessFile damaged = new RandomAccessFile(plain.toFile(), "rw")) {
      damaged.seek(file.length() - 1);
      damaged.write(~TestBlocks.bytesOf(last)[last.length() - 1]);
    }
    DiskTierTest.dropPages(plain);
    assertThat(tier.read(last)).isNull();
  }

  @Test
  void stray_files_in_the_directory_of_a_copy_are_ignored() throws Exception {
    DiskTier first = open("cache");
    warm(first, 1, JOB);
    Path directory = first.plainFile(file(1)).getParent();
    SliceBlockId block = blocks(1).get(0);
    for (String suffix :
        List.of(
            "@12.bak", "@", "@-1", "@007", "@0~", "@" + file(1).length(), "@" + "9".repeat(30))) {
      Files.createFile(directory.resolve(block + suffix));
    }
    for (int i = 0; i < 20; i++) { // some are listed before the content
      Files.createFile(directory.resolve(".nfs%04d".formatted(i)));
    }
    Files.createFile(Path.of(first.plainFile(file(1)) + ".bak"));

    DiskTier next = open("cache");
    next.cacheWholeFile(file(1), 0, blocks(1), false);
    assertPlain(next, 1);
    assertReads(next, 1);
  }

  @Test
  void blocks_in_any_order_make_one_plain_file() throws Exception {
    DiskTier tier = open("cache");
    tier.cacheWholeFile(file(1), 0, blocks(1), false);
    List<SliceBlockId> order = new ArrayList<>(blocks(1));
    Collections.shuffle(order, new Random(4));
    for (SliceBlockId id : order) {
      assertThat(tier.plainFile(file(1))).isNull();
      fixture.offer(tier, id);
      assertThat(fixture.reads(tier, id)).isTrue();
    }
    assertPlain(tier, 1);
    assertThat(tier.statistics().entries()).isEqualTo(1);
  }

  @Test
  void blocks_that_a_compaction_has_made_take_the_place_of_those_it_made_them_of()
      throws Exception {
    DiskTier tier = open("cache");
    tier.cacheWholeFile(COMPACTED, 0, BEFORE, false);
    fixture.offer(tier, BEFORE.get(0));
    fixture.offer(tier, BEFORE.get(1));
    tier.cacheWholeFile(COMPACTED, 0, AFTER, false);
    assertThat(tier.contains(BEFORE.get(0))).isFalse();
    for (SliceBlockId id : AFTER) {
      fixture.warm(tier, id, JOB);
    }
    assertThat(tier.contains(AFTER.get(0))).isTrue();
    assertThat(tier.plainFile(COMPACTED)).isNotNull().hasSize(8 << 20);
  }

  @Test
  void blocks_that_overlap_make_no_file_with_a_hole_and_what_was_stored_is_there()
      throws Exception {
    DiskTier tier = open("cache");
    tier.cacheWholeFile(COMPACTED, 0, BEFORE, false);
    tier.cacheWholeFile(COMPACTED, 0, AFTER, false);
    fixture.offer(tier, BEFORE.get(0)); // by a reader that has not heard of the compaction
    fixture.offer(tier, BEFORE.get(1));
    fixture.warm(tier, AFTER.get(0), JOB);
    assertThat(tier.plainFile(COMPACTED)).isNull();
    assertThat(tier.contains(AFTER.get(0))).isTrue();
    fixture.warm(tier, AFTER.get(1), JOB);
    tier.moveIntoCopies(AFTER);
    assertThat(tier.plainFile(COMPACTED)).isNotNull().hasSize(8 << 20);
  }

  @Test
  void a_file_complete_before_its_compaction_goes_with_the_blocks_it_has_now() throws Exception {
    DiskTier tier = open("cache");
    List<SliceBlockId> parts = List.of(BEFORE.get(0), BEFORE.get(1), AFTER.get(1));
    tier.cacheWholeFile(COMPACTED, 0, parts, false);
    for (SliceBlockId id : parts) {
      fixture.warm(tier, id, JOB);
    }
    tier.cacheWholeFile(COMPACTED, 0, AFTER, false);
    fixture.warm(tier, AFTER.get(0), JOB);
    assertThat(tier.plainFile(COMPACTED)).isNotNull();
    for (SliceBlockId id : AFTER) {
      assertThat(tier.evict(id)).isTrue();
    }
    assertThat(tier.statistics().bytes()).isZero();
  }

  @Test
  void what_was_cached_before_is_moved_in() throws Exception {
    DiskTier tier = open("cache");
    fixture.offer(tier, blocks(1).get(0));
    fixture.offer(tier, blocks(1).get(2));
    tier.cacheWholeFile(file(1), 0, blocks(1).subList(0, 2), false);
    tier.cacheWholeFile(file(1), (4L << 20) + 1_234_567, blocks(1).subList(2, 4), false);
    tier.moveIntoCopies(blocks(1));
    assertThat(tier.hold(blocks(1).get(1), JOB)).isFalse();
    fixture.warm(tier, blocks(1).get(1), JOB);
    fixture.warm(tier, blocks(1).get(3), JOB);
    assertPlain(tier, 1);
    assertThat(tier.statistics().entries()).isEqualTo(1); // no block has a file of its own
  }

  @Test
  void a_warmup_moves_in_what_it_finds() throws Exception {
    DiskTier tier = open("cache");
    for (SliceBlockId id : blocks(1)) {
      fixture.offer(tier, id);
    }
    tier.cacheWholeFile(file(1), 0, blocks(1), true);
    for (SliceBlockId id : blocks(1)) {
      assertThat(tier.hold(id, JOB)).isTrue();
    }
    assertPlain(tier, 1);
    assertThat(tier.capacity().bytesHeld()).isEqualTo(DiskCacheIndex.chargedBytes(file(1)));
    tier.release(JOB.job());
    assertThat(tier.capacity().bytesHeld()).isZero();
  }

  @Test
  void parts_of_blocks_can_be_read() throws Exception {
    DiskTier tier = open("cache");
    warm(tier, 1, JOB);
    for (SliceBlockId id : blocks(1)) {
      int from = id.length() / 3;
      ByteBuffer some = ByteBuffer.allocate(id.length() / 2);
      assertThat(tier.readRange(id, from, some)).isTrue();
      assertThat(some.array())
          .isEqualTo(
              java.util.Arrays.copyOfRange(TestBlocks.bytesOf(id), from, from + id.length() / 2));
    }
  }

  @Test
  void files_are_there_after_a_restart_complete_or_not() throws Exception {
    DiskTier before = open("cache");
    warm(before, 1, JOB);
    before.cacheWholeFile(file(2), 0, blocks(2), true);
    fixture.offer(before, blocks(2).get(3));
    before.close();
    DiskTier after = open("cache");
    assertPlain(after, 1);
    assertReads(after, 1);
    assertThat(after.plainFile(file(2))).isNull();
    assertThat(fixture.reads(after, blocks(2).get(3))).isTrue();
    assertThat(after.statistics().bytes())
        .isEqualTo(DiskCacheIndex.chargedBytes(file(1)) + DiskCacheIndex.chargedBytes(file(2)));
  }

  @Test
  void a_file_that_is_made_while_the_directory_is_looked_at_is_not_forgotten() throws Exception {
    DiskTier before = open("cache");
    before.cacheWholeFile(file(1), 0, blocks(1), true);
    before.cacheWholeFile(file(2), 0, blocks(2), true);
    before.close();
    CacheDirectory directory = CacheDirectory.open(parent.resolve("cache"), TierFixture.NAMESPACE);
    WholeFileCopyRegistry copies = directory.copies();
    LongSupplier makingOne = // asked before each step on the disk
        () -> {
          try {
            return copies.all().size() == 1 ? copies.create(file(3)).file().id() : 0;
          } catch (IOException e) {
            throw new AssertionError(e);
          }
        };
    DiskHangDetector hangs =
        new DiskHangDetector("the disk", TierFixture.RETRY, makingOne, () -> {});
    new CacheDirectoryScanner(
            directory,
            new DiskCacheIndex(1000, Runnable::run, new MovableClock(), RemovedFiles.NONE),
            hangs,
            new InitialListing(),
            fixture.clock)
        .scan(0, Integer.MAX_VALUE);
    assertThat(copies.all()).extracting(WholeFileCopy::file).contains(file(1), file(2), file(3));
  }

  @Test
  void what_a_power_cut_has_torn_is_no_part_of_a_plain_file() throws Exception {
    DiskTier before = open("cache");
    before.cacheWholeFile(file(1), 0, blocks(1), true);
    for (SliceBlockId id : blocks(1).subList(0, 3)) {
      fixture.warm(before, id, JOB);
    }
    before.close();
    damage(1, 5_000_000);
    DiskTier after = open("cache");
    after.cacheWholeFile(file(1), 0, blocks(1), true);
    fixture.warm(after, blocks(1).get(3), JOB);
    TierFixture.completeCopies(after);
    assertThat(after.plainFile(file(1))).isNull();
    assertThat(after.contains(blocks(1).get(1))).isFalse();
    fixture.warm(after, blocks(1).get(1), JOB);
    assertPlain(after, 1);
  }

  @Test
  void a_damaged_block_is_a_miss_and_comes_anew_while_others_read_the_file() throws Exception {
    DiskTier tier = open("cache");
    warm(tier, 1, JOB);
    try (InputStream reader = Files.newInputStream(tier.plainFile(file(1)))) {
      damage(1, 5_000_000);
      assertThat(fixture.reads(tier, blocks(1).get(1))).isFalse();
      assertThat(tier.plainFile(file(1))).isNull();
      assertThat(fixture.reads(tier, blocks(1).get(0))).isTrue();
      fixture.offer(tier, blocks(1).get(1));
      assertPlain(tier, 1);
      assertThat(reader.readAllBytes()).isEqualTo(content(1));
    }
  }

  /** Where a cache directory keeps a file whole. */
  private Path copyIn(String directory, int file) {
    return parent
        .resolve(directory)
        .resolve(TierFixture.NAMESPACE.toString())
        .resolve("files")
        .resolve(file(file).toString());
  }

  private void damage(int file, long offset) throws IOException {
    for (Path path : CacheDirectory.filesOf(copyIn("cache", file))) {
      if (path.getFileName().toString().indexOf('@') < 0) {
        try (RandomAccessFile content = new RandomAccessFile(path.toFile(), "rw")) {
          content.seek(offset);
          int was = content.read();
          content.seek(offset);
          content.write(was ^ 1);
        }
      }
    }
  }

  @Test
  void a_file_is_evicted_as_a_whole_and_whoever_has_it_open_reads_on() throws Exception {
    DiskTier tier = open("cache");
    warm(tier, 1, JOB);
    tier.release(JOB.job());
    try (InputStream reader = Files.newInputStream(tier.plainFile(file(1)))) {
      for (int i = 2; i < 10; i++) {
        warm(tier, i, JOB);
        assertThat(tier.capacity().bytesUsed()).isLessThanOrEqualTo(ROOM);
        if (i < 6) {
          tier.release(JOB.job());
        }
        if (tier.plainFile(file(i)) == null) {
          break; // all that is there is held
        }
      }
      assertThat(tier.plainFile(file(1))).isNull();
      assertThat(fixture.reads(tier, blocks(1).get(0))).isFalse();
      assertThat(reader.readAllBytes()).isEqualTo(content(1));
    }
    assertThat(tier.statistics().evictions()).isPositive();
  }

  @Test
  void blocks_go_one_by_one_when_they_are_evicted_by_name() throws Exception {
    DiskTier tier = open("cache");
    warm(tier, 1, JOB);
    for (SliceBlockId id : blocks(1)) {
      assertThat(tier.contains(id)).isTrue();
      assertThat(tier.evict(id)).isTrue();
      assertThat(tier.evict(id)).isFalse();
      assertThat(tier.plainFile(file(1))).isNull();
    }
    assertThat(tier.statistics().bytes()).isZero();
    assertThat(parent.resolve("cache").resolve(TierFixture.NAMESPACE + "/files"))
        .isEmptyDirectory();
  }

  @Test
  void two_mounts_complete_a_file_together_and_hear_of_its_end() throws Exception {
    DiskTier one = open("cache");
    DiskTier other = open("cache");
    one.cacheWholeFile(file(1), 0, blocks(1), true);
    other.cacheWholeFile(file(1), 0, blocks(1), true);
    for (int i = 0; i < 4; i++) {
      fixture.offer(i % 2 == 0 ? one : other, blocks(1).get(i));
    }
    TierFixture.look(one);
    TierFixture.completeCopies(one);
    assertPlain(one, 1);
    TierFixture.look(other);
    assertPlain(other, 1);
    assertReads(other, 1);
    for (SliceBlockId id : blocks(1)) {
      one.evict(id);
    }
    assertThat(fixture.reads(other, blocks(1).get(0))).isFalse();
    TierFixture.look(other);
    assertThat(other.statistics().bytes()).isZero();
  }

  @Test
  void a_file_that_another_mount_has_just_completed_is_not_taken_for_deleted() throws Exception {
    DiskTier one = open("cache");
    one.cacheWholeFile(file(1), 0, blocks(1), true);
    DiskTier other = open("cache");
    warm(other, 1, JOB);
    fixture.offer(one, blocks(1).get(0)); // of which it does not know yet
    assertPlain(one, 1);
  }

  @Test
  @Tag("root") // a pinned copy is read-only; only mounts of root make copies
  void what_another_mount_has_evicted_cannot_be_held_and_is_warmed_anew() throws Exception {
    DiskTier one = open("cache");
    DiskTier other = open("cache");
    for (int i = 1; i < 4; i++) {
      warm(one, i, JOB);
    }
    other.dropAll();
    assertThat(one.hold(blocks(1).get(0), JOB)).isFalse();
    assertThat(one.hold(blocks(2).get(0), PINNED)).isFalse();
    warm(one, 3, PINNED);
    assertPlain(one, 3);
    assertThat(one.capacity().bytesHeld()).isEqualTo(DiskCacheIndex.chargedBytes(file(3)));
    assertThat(one.statistics().errors()).isZero();
  }

  @Test
  @Tag("root") // a pinned copy is read-only; only mounts of root make copies
  void a_pinned_file_stays_whatever_another_mount_needs() throws Exception {
    DiskTier one = open("cache");
    warm(one, 1, PINNED);
    one.release(PINNED.job());
    one.close();
    DiskTier other = open("cache");
    assertThat(other.capacity().bytesHeld()).isEqualTo(DiskCacheIndex.chargedBytes(file(1)));
    for (int i = 2; i < 10; i++) {
      warm(other, i, JOB);
      other.release(JOB.job());
    }
    assertPlain(other, 1);
  }

  @Test
  @Tag("root") // a pinned copy is read-only; only mounts of root make copies
  void blocks_that_were_pinned_make_a_pinned_file() throws Exception {
    DiskTier tier = open("cache");
    for (int i = 1; i < 3; i++) {
      for (SliceBlockId id : blocks(i)) {
        fixture.warm(tier, id, PINNED);
      }
      tier.cacheWholeFile(file(i), 0, blocks(i), false);
    }
    tier.moveIntoCopies(blocks(1)); // by an open
    for (SliceBlockId id : blocks(2)) {
      assertThat(tier.hold(id, JOB)).isTrue(); // by a warmup that pins nothing
    }
    tier.close();
    DiskTier after = open("cache");
    assertPlain(after, 1);
    assertPlain(after, 2);
    assertThat(after.capacity().bytesHeld())
        .isEqualTo(DiskCacheIndex.chargedBytes(file(1)) + DiskCacheIndex.chargedBytes(file(2)));
    assertThat(after.unpinAll()).isEqualTo(file(1).length() + file(2).length());
    assertThat(after.capacity().bytesHeld()).isZero();
  }

  @Test
  @Tag("root") // a pinned copy is read-only; only mounts of root make copies
  void pinned_blocks_of_other_directories_make_a_pinned_file_too() throws Exception {
    DiskTier tier = open("a", "b", "c");
    for (SliceBlockId id : blocks(1)) {
      fixture.warm(tier, id, PINNED);
    }
    tier.cacheWholeFile(file(1), 0, blocks(1), false);
    tier.moveIntoCopies(blocks(1));
    tier.close();
    DiskTier after = open("a", "b", "c");
    assertPlain(after, 1);
    assertThat(after.capacity().bytesHeld()).isEqualTo(DiskCacheIndex.chargedBytes(file(1)));
  }

  @Test
  @Tag("root") // a pinned copy is read-only; only mounts of root make copies
  void a_file_stays_pinned_while_a_part_is_missing_and_whoever_completes_it() throws Exception {
    DiskTier tier = open("cache");
    fixture.warm(tier, blocks(1).get(0), PINNED);
    tier.cacheWholeFile(file(1), 0, blocks(1), false);
    tier.moveIntoCopies(blocks(1));
    tier.close();
    DiskTier after = open("cache");
    assertThat(after.capacity().bytesHeld()).isEqualTo(DiskCacheIndex.chargedBytes(file(1)));
    warm(after, 1, JOB);
    TierFixture.completeCopies(after);
    assertPlain(after, 1);
    after.close();
    assertThat(open("cache").capacity().bytesHeld())
        .isEqualTo(DiskCacheIndex.chargedBytes(file(1)));
  }

  @Test
  void what_cannot_be_moved_in_stays_where_it_is() throws Exception {
    DiskTier tier = open("a", "b", "c");
    for (SliceBlockId id : blocks(1)) {
      fixture.offer(tier, id);
    }
    tier.cacheWholeFile(file(1), 0, blocks(1), false);
    for (String directory : List.of("a", "b", "c")) {
      for (Path part : CacheDirectory.filesOf(copyIn(directory, 1))) {
        Files.delete(part);
        Files.createDirectory(part); // to write to it fails
      }
    }
    tier.moveIntoCopies(blocks(1));
    assertReads(tier, 1);
  }

  @Test
  void with_several_directories_a_file_is_in_one_of_them() throws Exception {
    DiskTier tier = open("a", "b", "c");
    for (int i = 1; i < 4; i++) {
      for (SliceBlockId id : blocks(i)) {
        fixture.offer(tier, id);
      }
      tier.cacheWholeFile(file(i), 0, blocks(i), false);
      tier.moveIntoCopies(blocks(i));
      assertPlain(tier, i);
      assertReads(tier, i);
      for (SliceBlockId id : blocks(i)) {
        assertThat(tier.evict(id)).isTrue();
      }
    }
    assertThat(tier.statistics().entries()).isZero();
  }

  @Test
  void two_who_open_a_file_at_the_same_time_keep_it_whole_in_one_directory() throws Exception {
    AtomicReference<Runnable> meanwhile = new AtomicReference<>(() -> {});
    DiskTier tier =
        DiskTier.open(
            TierFixture.options(List.of(parent.resolve("a"), parent.resolve("b")), 2 * ROOM, 1000),
            fixture.pool,
            fixture.clock,
            System::nanoTime,
            path ->
                () -> {
                  meanwhile.getAndSet(() -> {}).run();
                  return ROOM;
                });
    fixture.closeLater(tier);
    TierFixture.awaitScan(tier);
    meanwhile.set(() -> tier.cacheWholeFile(file(1), 0, blocks(1), true));
    tier.cacheWholeFile(file(1), 0, blocks(1), true);
    assertThat(tier.statistics().entries()).isEqualTo(1);
  }

  @Test
  void nobody_waits_for_a_file_that_is_being_completed() throws Exception {
    DiskTier before = open("cache");
    warm(before, 1, JOB);
    Path plain = before.plainFile(file(1));
    before.close();
    Files.move(plain, plain.resolveSibling(plain.getFileName() + ".part"));
    CacheDirectory directory = CacheDirectory.open(parent.resolve("cache"), TierFixture.NAMESPACE);
    WholeFileCopy copy = directory.copies().open(file(1));
    Path tail = plain.resolveSibling(blocks(1).get(0) + "@0");
    byte[] bytes = Files.readAllBytes(tail);
    Files.delete(tail);
    TierFixture.run("mkfifo", tail.toString());
    Future<Boolean> completed =
        Threads.startAll(
                1,
                i ->
                    () -> {
                      copy.complete(); // checks what an earlier process has written
                      return true;
                    })
            .get(0);
    try (FileChannel pipe = FileChannel.open(tail, WRITE)) { // somebody reads it now
      assertThat(copy.refresh()).isTrue();
      assertThat(completed.isDone()).isFalse();
      pipe.write(ByteBuffer.wrap(bytes));
    }
    assertThat(completed.get()).isTrue();
    assertThat(copy.plainFile()).isNotNull().hasBinaryContent(content(1));
  }

  @Test
  void what_is_set_aside_and_not_taken_yet_is_not_given_to_others() throws Exception {
    AtomicLong spare = new AtomicLong(20L << 20);
    DiskTier tier =
        DiskTier.open(
            TierFixture.options(List.of(parent.resolve("cache")), ROOM, 1000),
            fixture.pool,
            fixture.clock,
            System::nanoTime,
            directory -> spare::get);
    fixture.closeLater(tier);
    TierFixture.awaitScan(tier);
    tier.cacheWholeFile(file(1), 0, blocks(1), false);
    spare.set(0);
    fixture.offer(tier, TierFixture.small(1));
    assertThat(tier.contains(TierFixture.small(1))).isFalse();
    spare.set(1 << 20);
    fixture.offer(tier, TierFixture.small(1));
    assertThat(tier.contains(TierFixture.small(1))).isTrue();
  }

  @Test
  void dropping_all_drops_files_that_are_kept_whole() throws Exception {
    DiskTier tier = open("cache");
    warm(tier, 1, JOB);
    tier.dropAll();
    assertThat(tier.plainFile(file(1))).isNull();
    assertThat(fixture.reads(tier, blocks(1).get(0))).isFalse();
    PagedBytes none = tier.read(blocks(1).get(2));
    assertThat(none).isNull();
    assertThat(tier.statistics().bytes()).isZero();
  }
}
