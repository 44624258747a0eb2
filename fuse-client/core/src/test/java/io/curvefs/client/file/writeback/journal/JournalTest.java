package io.curvefs.client.file.writeback.journal;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.tuple;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.testing.LossySegments;
import io.curvefs.id.InodeId;
import io.curvefs.proto.BlockPlacement;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.random.RandomGenerator;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** What a journal takes, what it refuses, and its format. */
class JournalTest extends JournalFixture {
  @Test
  void a_journal_gives_back_what_was_put_into_it_now_and_after_a_restart(@TempDir Path directory)
      throws IOException {
    Random random = new Random(1);
    byte[] small = random(random, 1000);
    byte[] large = random(random, 4 << 20);
    Put first;
    Put second;
    try (Journal journal = open(JournalSegmentDirectory.open(directory))) {
      first = put(journal, 5, small);
      second = put(journal, 6, large);
      first.await();
      second.await();
      assertThat(content(journal, first.id())).isEqualTo(small);
      assertThat(content(journal, second.id())).isEqualTo(large);
      ByteBuffer part = ByteBuffer.allocate(100_000);
      assertThat(journal.read(second.id(), 3_000_000, 100_000, List.of(part))).isTrue();
      assertThat(part.array()).isEqualTo(Arrays.copyOfRange(large, 3_000_000, 3_100_000));
      journal.appendMtime(new InodeId(6), second.sequence(), at(99)).join();
    }
    assertThat(JournalSegmentDirectory.bytesIn(directory)).isGreaterThan(4 << 20);
    try (Journal journal = open(JournalSegmentDirectory.open(directory))) {
      List<StagedBlock> recovered = journal.recovered();
      assertThat(recovered)
          .extracting(StagedBlock::sequence)
          .containsExactly(first.sequence(), second.sequence());
      assertThat(recovered).extracting(StagedBlock::mtime).containsExactly(at(1), at(99));
      assertThat(journal.recovered()).as("told once").isEmpty();
      assertThat(content(journal, second.id())).isEqualTo(large);
      assertThat(journal.usage().oldest()).isEqualTo(at(7));
      assertThat(journal.usage().files()).isEqualTo(2);
      done(journal, 5, first.sequence()).join();
      done(journal, 6, second.sequence()).join();
      assertThat(journal.read(first.id(), 0, 10, List.of(ByteBuffer.allocate(10)))).isFalse();
    }
    assertThat(JournalSegmentDirectory.bytesIn(directory))
        .as("left by a journal without blocks")
        .isZero();
  }

  @ParameterizedTest
  @ValueSource(longs = {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12})
  @Tag("extended")
  void after_a_power_cut_all_that_was_acknowledged_is_there_in_order(long seed) throws Exception {
    Random random = new Random(seed);
    LossySegments store = new LossySegments();
    Map<Long, Put> puts = new ConcurrentHashMap<>();
    Map<Long, Long> doneSafely = new TreeMap<>();
    Map<Long, Long> doneAtAll = new TreeMap<>();
    Map<Long, List<Put>> byInode = new TreeMap<>();
    List<Runnable> acknowledged = new ArrayList<>();
    Journal journal = open(store, 8 << 20); // segments of 1 MiB
    int steps = 50 + random.nextInt(150);
    for (int step = 0; step < steps; step++) {
      long inode = 1 + random.nextInt(4);
      List<Put> ofInode = byInode.computeIfAbsent(inode, i -> new ArrayList<>());
      if (random.nextInt(4) == 0 && !ofInode.isEmpty()) {
        Put some = ofInode.get(random.nextInt(ofInode.size()));
        some.await();
        CompletableFuture<Void> safe = done(journal, inode, some.sequence());
        doneAtAll.merge(inode, some.sequence(), Math::max);
        acknowledged.add(
            () -> {
              if (safe.isDone() && !safe.isCompletedExceptionally()) {
                doneSafely.merge(inode, some.sequence(), Math::max);
              }
            });
      } else {
        Put put = put(journal, inode, random(random, 1 + random.nextInt(100_000)));
        if (put != null) {
          ofInode.add(put);
          puts.put(put.sequence(), put);
        }
      }
    }
    store.cutPower();
    try {
      journal.close();
    } catch (IOException e) {
      // the power is off
    }
    acknowledged.forEach(Runnable::run);

    try (Journal recovered = open(store.afterPowerCut(random), 8 << 20)) {
      TreeMap<Long, StagedBlock> found = new TreeMap<>();
      recovered.recovered().forEach(block -> found.put(block.sequence(), block));
      byInode.forEach(
          (inode, all) -> {
            boolean ended = false;
            for (Put put : all) {
              boolean here = found.containsKey(put.sequence());
              boolean mayBeDone = put.sequence() <= doneAtAll.getOrDefault(inode, 0L);
              boolean isDone = put.sequence() <= doneSafely.getOrDefault(inode, 0L);
              String what = "seed " + seed + ", block " + put.sequence() + " of inode " + inode;
              if (put.isSafe() && !mayBeDone) {
                assertThat(here).as(what).isTrue();
              }
              if (isDone) {
                assertThat(here).as(what + " is done").isFalse();
              }
              if (here) {
                assertThat(ended).as(what + " follows one that is missing").isFalse();
              }
              ended |= !here && !mayBeDone;
            }
          });
      for (StagedBlock block : found.values()) {
        assertThat(content(recovered, block.id()))
            .as("seed %s, block %s", seed, block.sequence())
            .isEqualTo(puts.get(block.sequence()).bytes());
      }
    }
  }

  @Test
  void a_segment_goes_after_those_before_it_and_makes_room() throws IOException {
    LossySegments store = new LossySegments();
    try (Journal journal = open(store, 8 << 20)) {
      List<Put> puts = new ArrayList<>();
      Put put = put(journal, 1, new byte[700_000]);
      while (put != null) {
        puts.add(put);
        put.await();
        put = put(journal, 1 + puts.size(), new byte[700_000]);
      }
      assertThat(puts).as("blocks that fit").hasSize(11);
      int segments = store.list().size();
      for (int i = 1; i < puts.size(); i++) {
        done(journal, 1 + i, puts.get(i).sequence()).join();
      }
      assertThat(put(journal, 50, new byte[700_000])).as("while the oldest is not done").isNull();
      assertThat(store.list().size()).isGreaterThanOrEqualTo(segments);
      done(journal, 1, puts.get(0).sequence()).join();
      // What one more record comes to is done behind the drop.
      journal.appendMtime(new InodeId(1), 0, at(1)).join();
      journal.appendMtime(new InodeId(1), 0, at(1)).join();
      assertThat(journal.usage().storedBytes()).isLessThan(2 << 20);
      assertThat(put(journal, 51, new byte[700_000])).isNotNull();
    }
  }

  @Test
  void a_full_disk_refuses_what_waits_and_later_is_used_again() throws IOException {
    LossySegments store = new LossySegments();
    Put kept;
    Put later;
    try (Journal journal = open(store)) {
      kept = put(journal, 1, new byte[1000]);
      kept.await();
      store.fail(true);
      Put refused = put(journal, 1, new byte[1000]);
      assertThatThrownBy(() -> refused.safe().get(60, TimeUnit.SECONDS))
          .hasMessageContaining("no space left");
      assertThat(put(journal, 1, new byte[1000])).as("in the pause").isNull();
      store.fail(false);
      done(journal, 1, 0).join(); // by now the pause has begun
      now.addAndGet(TimeUnit.SECONDS.toNanos(11));
      later = put(journal, 1, new byte[1000]);
      later.await();
      assertThat(content(journal, kept.id())).hasSize(1000);
    }
    try (Journal recovered = open(store)) {
      assertThat(recovered.recovered())
          .extracting(StagedBlock::sequence)
          .containsExactly(kept.sequence(), later.sequence());
    }
  }

  @Test
  void what_cannot_be_forced_is_not_acknowledged_and_cut() throws Exception {
    LossySegments store = new LossySegments();
    try (Journal journal = open(store)) {
      Put kept = put(journal, 1, new byte[1000]);
      kept.await();
      int whole = store.forcedBytes(1);
      store.failForces(true);
      Put refused = put(journal, 1, new byte[1000]);
      assertThatThrownBy(() -> refused.safe().get(60, TimeUnit.SECONDS))
          .hasMessageContaining("input/output error");
      assertThat(store.bytes(1)).hasSize(whole);
      store.failForces(false);
    }
  }

  @Test
  void a_journal_that_cannot_be_cut_takes_nothing_more_and_keeps_what_it_has() throws Exception {
    LossySegments store = new LossySegments();
    Put kept;
    try (Journal journal = open(store)) {
      kept = put(journal, 1, new byte[1000]);
      kept.await();
      store.failForces(true);
      store.failCuts(true);
      Put refused = put(journal, 1, new byte[1000]);
      assertThatThrownBy(() -> refused.safe().get(60, TimeUnit.SECONDS))
          .hasMessageContaining("input/output error");
      store.failForces(false);
      store.failCuts(false);
      now.addAndGet(TimeUnit.SECONDS.toNanos(11));
      assertThat(put(journal, 1, new byte[1000])).as("until the next mount").isNull();
      assertThat(content(journal, kept.id())).hasSize(1000);
    }
    try (Journal recovered = open(store)) {
      assertThat(recovered.recovered()).extracting(StagedBlock::sequence).contains(kept.sequence());
    }
  }

  @Test
  void the_pause_of_a_failing_disk_begins_when_all_that_was_lost_is_told_of() throws Exception {
    LossySegments store = new LossySegments();
    try (Journal journal = open(store)) {
      put(journal, 1, new byte[1000]).await();
      store.onTruncate(() -> now.addAndGet(TimeUnit.SECONDS.toNanos(11))); // a slow disk
      List<Put> lost = new ArrayList<>();
      CompletableFuture<Put> whenTold = new CompletableFuture<>();
      inOneBatch(
          journal,
          () -> {
            store.fail(true);
            lost.add(put(journal, 1, new byte[1000]));
            lost.add(put(journal, 1, new byte[1000]));
            lost.get(0)
                .safe()
                .whenComplete(
                    (done, failure) -> whenTold.complete(put(journal, 1, new byte[1000])));
          });
      assertThat(whenTold.get(60, TimeUnit.SECONDS)).as("behind one that was lost").isNull();
      assertThatThrownBy(() -> lost.get(1).safe().get(60, TimeUnit.SECONDS))
          .hasMessageContaining("no space left");
      store.fail(false);
    }
  }

  @Test
  void a_disk_that_hangs_is_given_nothing_more_until_it_answers() throws Exception {
    LossySegments store = new LossySegments();
    try (Journal journal = open(store)) {
      store.hang(true);
      Put held = put(journal, 1, new byte[1000]);
      store.awaitHeld();
      journal.watchDisk();
      Put behind = put(journal, 1, new byte[1000]);
      assertThat(behind).as("while it may only be slow").isNotNull();

      now.addAndGet(TimeUnit.SECONDS.toNanos(6));
      journal.watchDisk();
      assertThat(behind.safe()).as("what waits behind").isCompletedExceptionally();
      assertThat(held.safe()).as("what the disk has").isNotDone();
      assertThat(put(journal, 1, new byte[1000])).as("while it hangs").isNull();

      store.hang(false);
      held.await();
      done(journal, 1, 0).join(); // by now the disk has answered
      journal.watchDisk();
      put(journal, 1, new byte[1000]).await();
    }
  }

  @Test
  void extents_cost_memory_too_and_are_bounded() throws Exception {
    try (Journal journal = open(new LossySegments())) {
      List<Put> puts = new ArrayList<>();
      int fitting = (int) (JournalAppender.EXTENTS_MAX / 100_000);
      for (int i = 0; i < fitting + 4; i++) {
        Put put = put(journal, 1 + i, new byte[10], 100_000);
        if (put != null) {
          puts.add(put);
        }
      }
      assertThat(puts).as("blocks of 100,000 extents").hasSize(fitting);
      puts.forEach(Put::await);
      assertThat(put(journal, 9, new byte[10], 100_000)).as("stored, not queued").isNull();
      done(journal, 1, puts.get(0).sequence()).join();
      Put more = put(journal, 9, new byte[10], 100_000);
      assertThat(more).as("once one is done").isNotNull();
      more.await();
    }
  }

  @Test
  void two_tebibytes_on_eight_disks_take_a_few_hundred_segments() {
    int segments = 0;
    for (long stored = 0; stored < 256L << 30; segments++) {
      stored += JournalSegmentLog.segmentBytes(stored, 1L << 40);
    }
    assertThat(8 * segments).isLessThan(600);
  }

  @Test
  void a_full_segment_keeps_one_descriptor_and_is_readable_after_its_deletion(@TempDir Path path)
      throws Exception {
    try (Journal journal = open(JournalSegmentDirectory.open(path), 8 << 20)) {
      List<Put> puts = new ArrayList<>();
      for (int i = 0; i < 5; i++) {
        puts.add(put(journal, 1, new byte[600_000]));
        puts.get(i).await();
      }
      Path second = path.toRealPath().resolve("0000000000000002.segment");
      try (Stream<Path> open = Files.list(Path.of("/proc/self/fd"))) {
        assertThat(open.filter(link -> isSameFile(link, second))).hasSize(1);
      }
      assertThat(journal.isCrashSafe(new InodeId(1))).isTrue();

      Files.delete(second);
      assertThat(journal.isCrashSafe(new InodeId(1))).isFalse();
      assertThat(content(journal, puts.get(1).id())).isEqualTo(puts.get(1).bytes());
    }
  }

  private static boolean isSameFile(Path descriptor, Path file) {
    try {
      return Files.readSymbolicLink(descriptor).equals(file);
    } catch (IOException e) {
      return false; // closed meanwhile
    }
  }

  @Test
  void a_full_journal_takes_no_times_either() throws Exception {
    try (Journal journal = open(new LossySegments(), 8 << 20)) {
      for (int length : new int[] {700_000, 10_000, 1}) {
        Put put = put(journal, 1, new byte[length]);
        while (put != null) {
          put.await();
          put = put(journal, 1, new byte[length]);
        }
      }
      assertThatThrownBy(
              () -> journal.appendMtime(new InodeId(1), 1, at(5)).get(60, TimeUnit.SECONDS))
          .hasMessageContaining("full");
    }
  }

  @Test
  void a_journal_of_another_file_system_is_refused() throws IOException {
    LossySegments store = new LossySegments();
    try (Journal journal = open(store)) {
      put(journal, 1, new byte[10]).await();
      LossySegments copy = store.copy();
      assertThatThrownBy(
              () ->
                  new Journal(
                      copy,
                      new UUID(1, 2),
                      BYTES_MAX,
                      true,
                      () -> at(1),
                      now::get,
                      () -> WRITER,
                      Scheduler.SYSTEM,
                      () -> {}))
          .hasMessageContaining("belongs to another file system")
          .hasMessageContaining("writeback_dir");
    }
  }

  @Test
  void a_directory_is_used_by_one_at_a_time_and_not_shared_with_others(@TempDir Path directory)
      throws IOException {
    Path journal = directory.resolve("journal");
    try (JournalSegmentDirectory first = JournalSegmentDirectory.open(journal)) {
      assertThat(first.list()).isEmpty();
      assertThatThrownBy(() -> JournalSegmentDirectory.open(journal))
          .isInstanceOf(JournalSegmentDirectory.InUseException.class)
          .hasMessageContaining("in use by process " + ProcessHandle.current().pid());
    }
    JournalSegmentDirectory.open(journal).close();
    Files.setPosixFilePermissions(journal, PosixFilePermissions.fromString("rwxrwxrwx"));
    assertThatThrownBy(() -> JournalSegmentDirectory.open(journal))
        .hasMessageContaining("chmod 700");
  }

  @Test
  void a_directory_that_is_none_is_told_of_with_its_remedy(@TempDir Path directory)
      throws IOException {
    Path file = Files.writeString(directory.resolve("file"), "no directory");
    for (Path journal : List.of(file, file.resolve("journal"))) {
      assertThatThrownBy(() -> JournalSegmentDirectory.open(journal))
          .as("%s", journal)
          .hasMessageMatching("(?i).*not a directory.*")
          .hasMessageContaining("writeback_dir=DIR");
    }
  }

  /**
   * The header of segment 1; then a frame with block 1_0_3 of inode 5 and its three bytes, by a
   * build whose journals had no writers.
   */
  private static final String GOLDEN_WITHOUT_WRITER =
      "4355525646534a4e00000001112233445566778899aabbccddeeff000000000000000001059a264c"
          + "4a4e4652000000000000000100000000000000280000001800000003f130f21e8eba6a56"
          + "0a1608051a06100318012803200130033a0208024202080e"
          + "010203";

  /** The same with a writer. */
  private static final String GOLDEN_UNBOUND =
      "4355525646534a4e00000001112233445566778899aabbccddeeff000000000000000001059a264c"
          + "4a4e4652000000000000000100000000000000280000002100000003f130f21ede1ca1d0"
          + "0a1f08051a06100318012803200130033a0208024202080e490102030405060708"
          + "010203";

  /** By now the frame is bound to its place, and followed by what tells of it again. */
  private static final String GOLDEN =
      "4355525646534a4e00000002112233445566778899aabbccddeeff00000000000000000177c77aeb"
          + "4a4e4652000000000000000100000000000000280000002100000003f130f21ee7eb38f9"
          + "0a1f08051a06100318012803200130033a0208024202080e490102030405060708"
          + "010203"
          + "4a4e465200000000000000000000000000000070000000320000000000000000e64cb2d5"
          + "22300828122c0801121f08051a06100318012803200130033a0208024202080e490102030405060708"
          + "186d20032d1ef230f1";

  @Test
  void what_was_written_before_frames_were_bound_to_their_place_can_be_read() throws IOException {
    LossySegments store = new LossySegments();
    store.put(1, HexFormat.of().parseHex(GOLDEN_UNBOUND));
    try (Journal journal = open(store)) {
      StagedBlock block = journal.recovered().get(0);
      assertThat(block.writerId()).isEqualTo(WRITER);
      assertThat(content(journal, block.id())).containsExactly(1, 2, 3);
    }
  }

  @Test
  void what_was_written_before_journals_had_writers_can_be_read() throws IOException {
    LossySegments store = new LossySegments();
    store.put(1, HexFormat.of().parseHex(GOLDEN_WITHOUT_WRITER));
    try (Journal journal = open(store)) {
      StagedBlock block = journal.recovered().get(0);
      assertThat(block.writerId()).isZero();
      assertThat(block.sequence()).isEqualTo(1);
      assertThat(block.inode()).isEqualTo(new InodeId(5));
      assertThat(content(journal, block.id())).containsExactly(1, 2, 3);
      put(journal, 5, new byte[10]).await();
      try (Journal next = open(store.copy())) {
        assertThat(next.recovered())
            .extracting(StagedBlock::writerId, StagedBlock::sequence)
            .containsExactly(tuple(0L, 1L), tuple(WRITER, 2L));
      }
    }
  }

  @Test
  void a_block_says_which_file_of_its_inode_id_is_meant() throws Exception {
    LossySegments store = new LossySegments();
    try (Journal journal = open(store)) {
      CompletableFuture<Void> safe = new CompletableFuture<>();
      NewBlock block =
          new NewBlock(
              new InodeId(5),
              new SliceBlockId(1, 0, 3),
              0,
              List.of(),
              3,
              at(1),
              77,
              -1,
              BlockPlacement.AT_OFFSET,
              -1,
              0);
      journal.append(block, List.of(ByteBuffer.wrap(new byte[3])), failure -> safe.complete(null));
      safe.join();
      put(journal, 6, new byte[3]).await();
      try (Journal next = open(store.copy())) {
        assertThat(next.recovered())
            .extracting(StagedBlock::generation)
            .as("of an earlier release it is not known")
            .containsExactly(77, -1);
      }
    }
  }

  @Test
  void each_opening_has_a_name_of_its_own_which_is_never_0() throws IOException {
    Iterator<Long> draws = List.of(0L, 7L, 8L).iterator();
    LossySegments store = new LossySegments();
    try (Journal journal = named(store, draws::next)) {
      assertThat(journal.writerId()).isEqualTo(7);
      assertThat(journal.lastAccepted()).isZero();
      assertThat(put(journal, 1, new byte[10]).sequence()).isEqualTo(journal.lastAccepted());
      put(journal, 1, new byte[10]).await();
      try (Journal next = named(store.copy(), draws::next)) {
        assertThat(next.writerId()).isEqualTo(8);
        assertThat(next.lastAccepted()).isZero();
        assertThat(put(next, 1, new byte[10]).sequence()).isEqualTo(3);
        assertThat(next.recovered()).extracting(StagedBlock::writerId).containsExactly(7L, 7L);
      }
    }
  }

  private Journal named(JournalSegmentStore store, RandomGenerator random) throws IOException {
    return new Journal(
        store,
        FILE_SYSTEM,
        BYTES_MAX,
        true,
        () -> at(7),
        now::get,
        random,
        Scheduler.SYSTEM,
        () -> {});
  }

  @Test
  void the_format_is_frozen() throws IOException {
    LossySegments store = new LossySegments();
    try (Journal journal = open(store)) {
      put(journal, 5, new byte[] {1, 2, 3}).await();
      assertThat(HexFormat.of().formatHex(store.bytes(1))).isEqualTo(GOLDEN);
    }
  }

  @Test
  void the_default_size_limit_follows_the_space_that_other_users_of_the_disk_leave()
      throws Exception {
    LossySegments disk = new LossySegments();
    disk.setAvailableBytes(40L << 30);
    try (Journal journal = open(disk, Journal.FOLLOW_DISK)) {
      assertThat(journal.usage().storedBytesMax()).isEqualTo(20L << 30);

      disk.setAvailableBytes(1L << 30);
      put(journal, 2, new byte[100_000]).await();
      inOneBatch(
          journal,
          () -> assertThat(journal.usage().storedBytesMax()).isBetween(511L << 20, 513L << 20));

      disk.setAvailableBytes(0);
      put(journal, 2, new byte[1]).await();
      inOneBatch(journal, () -> assertThat(journal.usage().storedBytesMax()).isEqualTo(64L << 20));
    }
  }
}
