package io.curvefs.cache.disk;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.SliceBlockId;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Jobs of hours and days against an index, with a simulated clock and no files. */
@Tag("extended")
class DiskEvictionPolicyTest {
  private static final int ROOM = 1500;
  private static final Duration MINUTE = Duration.ofMinutes(1);
  private static final Duration HOUR = Duration.ofHours(1);
  private static final Duration SLOW_EPOCH = Duration.ofDays(3);

  /** The sketch overestimates the count of a few new blocks, which admits them. */
  private static final int COLLISIONS = 10;

  private final MovableClock clock = new MovableClock();
  private final DiskCacheIndex index =
      new DiskCacheIndex(
          4 * ROOM,
          Runnable::run,
          clock,
          new RemovedFiles() {
            @Override
            public Set<Long> among(Set<Long> inodes) throws IOException {
              return removedAmong(inodes);
            }

            @Override
            public boolean isOutdated(SliceBlockId block) {
              return block.dataVersion() == outdatedVersion;
            }
          });
  private long outdatedVersion = -1;
  private final Set<Long> removed = new HashSet<>();
  private final Random random = new Random(1);
  private long lastInode;
  private int inodesAsked;
  private boolean isOutage;

  private Set<Long> removedAmong(Set<Long> inodes) throws IOException {
    assertThat(Thread.holdsLock(index)).isFalse();
    inodesAsked += inodes.size();
    if (isOutage) {
      throw new IOException("no metaserver responds");
    }
    return inodes.stream().filter(removed::contains).collect(Collectors.toSet());
  }

  private List<SliceBlockId> files(int count) {
    List<SliceBlockId> files = new ArrayList<>();
    for (int i = 0; i < count; i++) {
      lastInode++;
      files.add(new SliceBlockId(lastInode, 0, 4096, new SliceBlockId.InBucket(lastInode)));
    }
    return files;
  }

  private void offer(SliceBlockId id) {
    if (EvictionPolicies.claim(index, id, ROOM)) {
      index.recordWritten(id, null);
    }
  }

  private void read(List<SliceBlockId> files, Duration total) {
    int burst = total.toDays() > 0 ? 30 : 1; // or each refusal would start a search
    Duration pause = total.multipliedBy(burst).dividedBy(files.size());
    int count = 0;
    for (SliceBlockId id : files) {
      if (count++ % burst == 0) {
        clock.move(pause);
      }
      if (index.contains(id)) {
        index.recordHit(id);
      } else {
        index.recordMiss(id);
        offer(id);
      }
    }
  }

  private List<SliceBlockId> train(int count, Duration epoch) {
    List<SliceBlockId> dataset = files(count);
    for (int i = 0; i < 4; i++) {
      read(dataset, epoch);
    }
    return dataset;
  }

  private void saveCheckpoint(int blocks) {
    files(blocks).forEach(id -> offer(id.writtenTo(id.inode())));
  }

  private long cached(List<SliceBlockId> files) {
    return files.stream().filter(index::contains).count();
  }

  private void assertThatOneLoadCachesAModel() {
    List<SliceBlockId> model = files(ROOM / 2);
    read(model, Duration.ofSeconds(1));
    assertThat(cached(model)).isEqualTo(model.size());
  }

  @ParameterizedTest
  @ValueSource(ints = {ROOM, 2 * ROOM})
  void a_model_replaces_a_removed_dataset(int size) {
    train(size, MINUTE).forEach(id -> removed.add(id.inode()));
    clock.move(Duration.ofSeconds(2));
    assertThatOneLoadCachesAModel();
  }

  @Test
  void a_model_replaces_the_earlier_version_of_a_file_on_volumes() {
    SliceBlockId.OnVolumes file = new SliceBlockId.OnVolumes(++lastInode, 0, 5, List.of());
    for (int epoch = 0; epoch < 4; epoch++) {
      read(
          IntStream.range(0, ROOM).mapToObj(at -> SliceBlockId.of(file, at, 4096)).toList(),
          MINUTE);
    }
    outdatedVersion = 5;
    clock.move(Duration.ofSeconds(2));
    assertThatOneLoadCachesAModel();
  }

  @Test
  void removed_blocks_go_before_older_live_ones() {
    List<SliceBlockId> dataset = train(ROOM, HOUR);
    dataset.subList(ROOM / 2, ROOM).forEach(id -> removed.add(id.inode()));
    assertThatOneLoadCachesAModel();
    assertThat(cached(dataset.subList(0, ROOM / 2))).isEqualTo(ROOM / 2);
  }

  @Test
  void blocks_that_a_clone_reads_outlive_the_removed_original() {
    List<SliceBlockId> dataset = train(ROOM, HOUR);
    dataset.forEach(id -> removed.add(id.inode()));
    assertThat(index.wouldAdmit(files(1).get(0), Long.MAX_VALUE, ROOM)).isFalse();
    assertThat(index.wouldAdmit(files(1).get(0), Long.MAX_VALUE, ROOM))
        .as("after its search")
        .isTrue();
    SliceBlockId.Origin clone = new SliceBlockId.InBucket(++lastInode);
    read(dataset.stream().map(id -> new SliceBlockId(id.slice(), 0, 4096, clone)).toList(), HOUR);
    read(files(ROOM), MINUTE);
    assertThat(cached(dataset)).isEqualTo(ROOM);
  }

  @ParameterizedTest
  @ValueSource(ints = {0, 1, 72})
  void a_model_replaces_a_dataset_that_was_idle_for_a_day_despite_a_few_reads(int epochHours) {
    List<SliceBlockId> dataset = train(ROOM, Duration.ofHours(epochHours));
    clock.move(Duration.ofDays(1));
    read(dataset.subList(0, 100), MINUTE);
    assertThatOneLoadCachesAModel();
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void scans_and_checkpoints_do_not_evict_a_dataset_whose_epoch_takes_days(boolean shuffled) {
    List<SliceBlockId> dataset = train(ROOM * 9 / 10, SLOW_EPOCH);
    for (int epoch = 0; epoch < 2; epoch++) {
      if (shuffled) {
        Collections.shuffle(dataset, random);
      }
      read(dataset, SLOW_EPOCH);
      read(files(3 * ROOM), HOUR);
      saveCheckpoint(2 * ROOM);
      assertThat(cached(dataset)).isGreaterThan(dataset.size() - COLLISIONS);
    }
  }

  @Test
  void the_cached_part_of_a_large_dataset_stays_through_days_without_a_hit() {
    List<SliceBlockId> dataset = train(2 * ROOM, SLOW_EPOCH);
    List<SliceBlockId> part = dataset.stream().filter(index::contains).toList();
    read(dataset.subList(0, ROOM), SLOW_EPOCH.dividedBy(2));
    assertThat(cached(part)).isGreaterThan(ROOM * 99 / 100);
  }

  @Test
  void checkpoints_do_not_evict_a_dataset_in_its_first_epoch() {
    List<SliceBlockId> dataset = files(ROOM * 8 / 10);
    for (int from = 0; from < dataset.size(); from += ROOM / 10) {
      read(dataset.subList(from, from + ROOM / 10), Duration.ofHours(9));
      saveCheckpoint(ROOM / 10);
    }
    assertThat(cached(dataset)).isEqualTo(dataset.size());
  }

  @Test
  void random_samples_of_a_large_dataset_are_rarely_worth_a_block() {
    List<SliceBlockId> dataset = train(2 * ROOM, MINUTE);
    int loads = 0;
    for (int sample = 0; sample < 30 * ROOM; sample++) {
      SliceBlockId id = dataset.get(random.nextInt(dataset.size()));
      if (index.contains(id)) {
        index.recordHit(id);
        continue;
      }
      index.recordMiss(id);
      if (index.wouldAdmit(id, Long.MAX_VALUE, ROOM)) {
        loads++;
        offer(id);
      }
    }
    assertThat(loads).isLessThan(ROOM / 100);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void a_cache_that_keeps_refusing_asks_about_a_few_inodes_a_second(boolean outage) {
    isOutage = outage;
    List<SliceBlockId> dataset = train(ROOM, HOUR);
    assertThat(inodesAsked).isZero();
    read(files(2 * ROOM), HOUR);
    assertThat(inodesAsked).isBetween(1, 6 * 3600);
    assertThat(cached(dataset)).isGreaterThan(ROOM - COLLISIONS);
  }
}
