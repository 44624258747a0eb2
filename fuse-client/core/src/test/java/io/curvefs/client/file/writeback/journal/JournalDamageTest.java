package io.curvefs.client.file.writeback.journal;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.testing.LossySegments;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** What is found in a journal that was cut off, or whose disk has lost bytes. */
class JournalDamageTest extends JournalFixture {
  @Test
  @Tag("extended")
  void cut_at_any_byte_a_journal_is_what_was_whole_before() throws IOException {
    LossySegments store = new LossySegments();
    List<Put> puts = new ArrayList<>();
    List<Integer> ends = new ArrayList<>();
    try (Journal journal = open(store)) {
      for (int i = 0; i < 6; i++) {
        Put put = put(journal, 1 + i % 2, random(new Random(i), 1 + i * 37));
        put.await();
        puts.add(put);
        ends.add(store.forcedBytes(1));
      }
      byte[] whole = store.bytes(1);
      for (int length = 0; length <= whole.length; length++) {
        LossySegments cut = new LossySegments();
        cut.put(1, Arrays.copyOf(whole, length));
        int end = length;
        try (Journal recovered = open(cut)) {
          assertThat(recovered.recovered())
              .as("cut at %s", length)
              .extracting(StagedBlock::sequence)
              .containsExactlyElementsOf(
                  puts.stream()
                      .filter(put -> ends.get(puts.indexOf(put)) <= end)
                      .map(Put::sequence)
                      .toList());
        }
      }
    }
  }

  /** What of a block can be had; null: its bytes are refused. */
  private static byte[] contentIfAny(Journal journal, SliceBlockId id) throws IOException {
    try {
      return content(journal, id);
    } catch (UnreadableException e) {
      return null;
    }
  }

  @Test
  void whichever_bit_flips_all_blocks_are_there_and_their_bytes_are_right_or_refused()
      throws IOException {
    LossySegments store = new LossySegments();
    try (Journal journal = open(store)) {
      List<Put> puts =
          List.of(
              put(journal, 1, random(new Random(1), 200)),
              put(journal, 2, random(new Random(2), 200)));
      puts.forEach(Put::await);
      byte[] whole = store.bytes(1);
      int refused = 0;
      for (int at = 0; at < whole.length; at++) {
        byte[] flipped = whole.clone();
        flipped[at] ^= (byte) (1 << at % 8);
        LossySegments damaged = new LossySegments();
        damaged.put(1, flipped);
        try (Journal recovered = open(damaged)) {
          assertThat(recovered.recovered())
              .as("flipped at %s", at)
              .extracting(StagedBlock::sequence)
              .containsExactly(puts.get(0).sequence(), puts.get(1).sequence());
          for (Put put : puts) {
            byte[] found = contentIfAny(recovered, put.id());
            refused += found == null ? 1 : 0;
            assertThat(found == null || Arrays.equals(found, put.bytes()))
                .as("flipped at %s", at)
                .isTrue();
          }
          assertThat(recovered.usage().damaged()).as("flipped at %s", at).isEmpty();
        }
      }
      assertThat(refused).as("bytes that cost a block").isEqualTo(400);
    }
  }

  /** What is found when a disk has lost some bytes. */
  private static LossySegments withZeros(LossySegments store, int from, int to) {
    byte[] bytes = store.bytes(1);
    Arrays.fill(bytes, from, to, (byte) 0);
    LossySegments found = new LossySegments();
    found.put(1, bytes);
    return found;
  }

  @Test
  void a_sector_that_cannot_be_read_costs_the_blocks_that_lie_in_it() throws IOException {
    LossySegments store = new LossySegments();
    try (Journal journal = open(store)) {
      List<Put> puts = new ArrayList<>();
      for (int i = 0; i < 3; i++) {
        puts.add(put(journal, 1, random(new Random(i), 20_000)));
        puts.get(i).await();
      }
      LossySegments found = store.copy();
      found.failReads(1, 16 << 10, 20 << 10); // the end of the first and the record of the second
      try (Journal recovered = open(found)) {
        assertThat(recovered.recovered()).hasSize(3);
        assertThat(contentIfAny(recovered, puts.get(0).id())).isNull();
        assertThat(contentIfAny(recovered, puts.get(1).id())).isNull();
        assertThat(contentIfAny(recovered, puts.get(2).id())).isEqualTo(puts.get(2).bytes());
      }
    }
  }

  @Test
  void what_nobody_can_name_any_more_is_kept_aside_and_the_rest_goes_on() throws IOException {
    LossySegments store = new LossySegments();
    try (Journal journal = open(store)) {
      Put first = put(journal, 1, random(new Random(1), 200));
      first.await();
      int from = store.bytes(1).length;
      put(journal, 2, random(new Random(2), 200)).await();
      int to = store.bytes(1).length;
      Put last = put(journal, 3, random(new Random(3), 200));
      last.await();
      LossySegments found = withZeros(store, from, to); // the block, and what tells of it again
      byte[] left = found.bytes(1);
      try (Journal recovered = open(found)) {
        assertThat(recovered.recovered())
            .extracting(StagedBlock::sequence)
            .containsExactly(first.sequence(), last.sequence());
        assertThat(content(recovered, last.id())).isEqualTo(last.bytes());
        assertThat(recovered.usage().damaged()).hasSize(1);
        assertThat(recovered.usage().damaged().get(0))
            .contains("bytes " + from + " to " + to + " of memory/damaged/1")
            .contains("at 1970-01-01T00:00:07Z");
        done(recovered, 1, first.sequence()).join();
        found.deleteNotes();
        now.addAndGet(TimeUnit.MINUTES.toNanos(2));
        done(recovered, 3, last.sequence()).join();
        done(recovered, 3, last.sequence()).join(); // by now it has looked
        assertThat(recovered.usage().damaged()).as("once people have seen to it").isEmpty();
      }
      assertThat(found.list()).as("once all is done").isEmpty();
      assertThat(found.keptBytes("memory/damaged/1")).startsWith(left);
    }
  }

  @Test
  void a_damaged_segment_that_cannot_be_kept_aside_stays() throws IOException {
    LossySegments store = new LossySegments();
    try (Journal journal = open(store)) {
      put(journal, 1, random(new Random(1), 200)).await();
      int to = store.bytes(1).length;
      Put last = put(journal, 2, random(new Random(2), 200));
      last.await();
      LossySegments found = withZeros(store, 50, to);
      found.fail(true);
      try (Journal recovered = open(found)) {
        found.fail(false);
        done(recovered, 2, last.sequence()).join();
      }
      assertThat(found.list()).contains(1L);
    }
  }

  @Test
  void a_copy_of_a_journal_that_a_user_writes_is_not_taken_for_one() throws IOException {
    LossySegments store = new LossySegments();
    LossySegments other = new LossySegments();
    try (Journal journal = open(store);
        Journal copied = open(other)) {
      for (int i = 0; i < 3; i++) {
        put(copied, 9, random(new Random(i), 100)).await();
      }
      put(journal, 8, new byte[10]).await();
      int from = store.bytes(1).length;
      put(journal, 1, other.bytes(1)).await();
      Put last = put(journal, 2, random(new Random(2), 200));
      last.await();
      LossySegments found = store.copy();
      found.flip(1, from);
      try (Journal recovered = open(found)) {
        assertThat(recovered.recovered())
            .extracting(StagedBlock::inode)
            .containsExactly(new InodeId(8), new InodeId(1), new InodeId(2));
      }
    }
  }

  @Test
  void only_records_are_read_when_a_journal_is_opened() throws IOException {
    LossySegments store = new LossySegments();
    try (Journal journal = open(store)) { // segments of 8 MiB
      for (int i = 0; i < 40; i++) {
        put(journal, i + 1, new byte[500_000]).await();
      }
      LossySegments found = store.copy();
      AtomicLong told = new AtomicLong();
      try (Journal recovered =
          new Journal(
              found,
              FILE_SYSTEM,
              BYTES_MAX,
              true,
              () -> at(7),
              now::get,
              () -> WRITER,
              Scheduler.SYSTEM,
              told::incrementAndGet)) {
        assertThat(recovered.recovered()).hasSize(40);
        assertThat(found.bytesRead()).isLessThan(40 * 1000);
        assertThat(told.get()).as("signs of life").isEqualTo(found.list().size());
      }
    }
  }

  @Test
  void what_the_disk_does_not_give_after_a_power_cut_is_not_taken_for_cut_off() throws Exception {
    LossySegments store = new LossySegments();
    List<Put> puts = new ArrayList<>();
    try (Journal journal = open(store)) {
      put(journal, 1, random(new Random(1), 20_000)).await();
      inOneBatch(
          journal,
          () -> {
            for (int i = 0; i < 3; i++) {
              puts.add(put(journal, 1, random(new Random(i), 20_000)));
            }
          });
      puts.forEach(Put::await);
      LossySegments found = new LossySegments();
      found.put(1, Arrays.copyOf(store.bytes(1), store.forcedBytes(1)));
      found.failReads(1, 24 << 10, 28 << 10); // within the first of them
      long sequence;
      try (Journal recovered = open(found)) {
        assertThat(recovered.recovered())
            .extracting(StagedBlock::sequence)
            .contains(puts.get(1).sequence(), puts.get(2).sequence());
        assertThat(content(recovered, puts.get(2).id())).isEqualTo(puts.get(2).bytes());
        assertThat(recovered.usage().damaged()).hasSize(1);
        sequence = put(recovered, 1, new byte[10]).sequence();
      }
      assertThat(sequence).isGreaterThan(puts.get(2).sequence());
      assertThat(found.keptBytes("memory/damaged/1")).startsWith(found.bytes(1));
    }
  }

  @Test
  void what_was_forced_together_with_a_damaged_block_is_there() throws Exception {
    LossySegments store = new LossySegments();
    List<Put> puts = new ArrayList<>();
    try (Journal journal = open(store)) {
      put(journal, 1, random(new Random(1), 200)).await();
      int damagedFrom = store.bytes(1).length + 100; // behind the record that begins the batch
      inOneBatch(
          journal,
          () -> {
            for (int i = 0; i < 3; i++) {
              puts.add(put(journal, 1, random(new Random(i), 200)));
            }
          });
      puts.forEach(Put::await);
      put(journal, 1, random(new Random(9), 200)).await();
      LossySegments found = withZeros(store, damagedFrom, damagedFrom + 150);
      try (Journal recovered = open(found)) {
        assertThat(recovered.recovered()).hasSize(5);
        assertThat(contentIfAny(recovered, puts.get(0).id())).isNull();
        assertThat(contentIfAny(recovered, puts.get(2).id())).isEqualTo(puts.get(2).bytes());
      }
    }
  }

  @Test
  void damaged_bytes_are_never_given() throws IOException {
    LossySegments store = new LossySegments();
    try (Journal journal = open(store)) {
      Put put = put(journal, 1, random(new Random(1), 10_000));
      put.await();
      byte[] whole = store.bytes(1);
      LossySegments copy = new LossySegments();
      copy.put(1, whole);
      try (Journal other = open(copy)) {
        copy.flip(1, whole.length - 5000);
        assertThatThrownBy(() -> content(other, put.id())).hasMessageContaining("damaged");
      }
    }
  }
}
