package io.curvefs.cache.tier;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.ReadMode;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.readahead.ReadPattern;
import io.curvefs.cache.tier.ReadPolicy.Fetch;
import java.util.Arrays;
import java.util.BitSet;
import org.junit.jupiter.api.Test;

class ReadPolicyTest {
  private static final SliceBlockId FULL = block(0);
  private static final int DATASET_BLOCKS = 10_000;
  private static final int PAGE = 4096;
  private static final int LARGE = 64 << 10;

  private final FakeTiers tiers = new FakeTiers();
  private final ReadPolicy policy = new ReadPolicy(tiers);

  private static final class FakeTiers implements ReadPolicy.TierState {
    boolean hasDisk;
    boolean isDiskFull;
    boolean isOnDisk;
    boolean isReserved;
    boolean canReserve;
    boolean hasPages = true;
    int diskLookups;

    @Override
    public long memoryBytes() {
      return 64 << 20;
    }

    @Override
    public long diskBlocks() {
      return hasDisk ? DATASET_BLOCKS : 0;
    }

    @Override
    public boolean wouldAdmitToDisk(SliceBlockId id) {
      return hasDisk && !isDiskFull;
    }

    @Override
    public boolean isOnDisk(SliceBlockId id) {
      diskLookups++;
      return isOnDisk;
    }

    @Override
    public boolean wasOnDisk(SliceBlockId id) {
      return isOnDisk;
    }

    @Override
    public boolean isReserved(SliceBlockId id) {
      return isReserved;
    }

    @Override
    public boolean tryReserve(SliceBlockId id) {
      isReserved |= canReserve;
      return canReserve;
    }

    @Override
    public boolean hasPlentyOfPages(SliceBlockId id) {
      return hasPages;
    }
  }

  private static SliceBlockId block(int index) {
    return new SliceBlockId(1, index, SliceBlockId.BYTES_MAX);
  }

  /** Counts the random reads that fetch a range before one loads the block, up to 1,000. */
  private int rangesBeforeLoad(SliceBlockId id, int length) {
    int ranges = 0;
    while (ranges < 1000 && policy.onMiss(ReadMode.RANGE, id, length) == Fetch.RANGE) {
      ranges++;
    }
    return ranges;
  }

  private Fetch stream(SliceBlockId id) {
    return policy.onMiss(ReadMode.STREAM, id, LARGE);
  }

  @Test
  void a_small_block_is_always_loaded_whole() {
    SliceBlockId small = new SliceBlockId(1, 0, 256 << 10);
    tiers.hasPages = false;
    for (ReadPattern pattern : ReadPattern.values()) {
      assertThat(policy.modeFor(small, pattern)).isEqualTo(ReadMode.WHOLE);
    }
    assertThat(policy.onMiss(ReadMode.WHOLE, small, 1)).isEqualTo(Fetch.BLOCK);
    assertThat(policy.modeFor(new SliceBlockId(1, 0, small.length() + 1), ReadPattern.RANDOM))
        .isEqualTo(ReadMode.RANGE);
    assertThat(tiers.diskLookups).isZero();
  }

  @Test
  void only_the_mode_of_a_short_run_depends_on_the_disk() {
    assertThat(policy.modeFor(FULL, ReadPattern.SHORT_RUN)).isEqualTo(ReadMode.STREAM);
    tiers.isOnDisk = true;
    assertThat(policy.modeFor(FULL, ReadPattern.SHORT_RUN)).isEqualTo(ReadMode.RANGE);
    assertThat(policy.modeFor(FULL, ReadPattern.LONG_RUN)).isEqualTo(ReadMode.STREAM);
    assertThat(policy.modeFor(FULL, ReadPattern.RANDOM)).isEqualTo(ReadMode.RANGE);
    assertThat(tiers.diskLookups).isEqualTo(2);
  }

  @Test
  void random_reads_load_a_block_after_half_of_it_was_transferred() {
    assertThat(rangesBeforeLoad(FULL, PAGE)).isEqualTo(512);
    policy.countMissed(block(1), 1 << 20);
    assertThat(rangesBeforeLoad(block(1), PAGE)).isEqualTo(256);
  }

  @Test
  void a_block_that_the_disk_would_keep_is_loaded_sooner() {
    tiers.hasDisk = true;
    assertThat(rangesBeforeLoad(FULL, PAGE)).isEqualTo(32);
    assertThat(rangesBeforeLoad(new SliceBlockId(2, 0, 1 << 20), PAGE)).isEqualTo(32);
    tiers.isOnDisk = true;
    assertThat(rangesBeforeLoad(block(1), PAGE)).isEqualTo(512);
  }

  @Test
  void only_large_random_reads_try_the_disk_first() {
    assertThat(policy.triesDiskFirst(ReadMode.RANGE, FULL, LARGE)).isTrue();
    assertThat(policy.triesDiskFirst(ReadMode.RANGE, FULL, LARGE - 1)).isFalse();
    assertThat(policy.triesDiskFirst(ReadMode.STREAM, FULL, LARGE)).isFalse();
    assertThat(policy.triesDiskFirst(ReadMode.WHOLE, FULL, LARGE)).isFalse();
  }

  @Test
  void only_a_reserved_block_is_loaded_while_pages_are_short() {
    tiers.hasDisk = true;
    tiers.hasPages = false;
    assertThat(policy.onMiss(ReadMode.RANGE, FULL, FULL.length())).isEqualTo(Fetch.RANGE);
    assertThat(stream(FULL)).isEqualTo(Fetch.RANGE);
    tiers.isReserved = true;
    assertThat(stream(FULL)).isEqualTo(Fetch.BLOCK);
  }

  @Test
  void one_large_read_loads_a_block_that_a_warmup_announced() {
    policy.expect(FULL);
    assertThat(rangesBeforeLoad(FULL, LARGE)).isZero();
    policy.resetMisses(FULL);
    assertThat(rangesBeforeLoad(FULL, LARGE)).isEqualTo(32);
  }

  @Test
  void a_stream_that_began_a_block_in_ranges_finishes_it_in_ranges() {
    assertThat(stream(FULL)).isEqualTo(Fetch.RANGE);
    tiers.canReserve = true;
    assertThat(stream(FULL)).isEqualTo(Fetch.RANGE);
    assertThat(policy.mayLoadForStream(FULL)).isFalse();
    assertThat(tiers.isReserved).isFalse();
    assertThat(stream(block(1))).isEqualTo(Fetch.BLOCK);
    assertThat(tiers.isReserved).isTrue();
  }

  @Test
  void a_stream_without_a_reservation_loads_each_block_to_disk_once() {
    tiers.hasDisk = true;
    assertThat(stream(FULL)).isEqualTo(Fetch.BLOCK_TO_DISK);
    assertThat(stream(FULL)).isEqualTo(Fetch.RANGE);
  }

  @Test
  void a_stream_loads_no_block_that_the_disk_would_refuse() {
    tiers.hasDisk = true;
    tiers.isDiskFull = true;
    assertThat(stream(FULL)).isEqualTo(Fetch.RANGE);
    tiers.isDiskFull = false;
    assertThat(stream(block(1))).isEqualTo(Fetch.BLOCK_TO_DISK);
  }

  @Test
  void the_next_stream_may_load_a_block_that_was_read_in_ranges() {
    assertThat(stream(FULL)).isEqualTo(Fetch.RANGE);
    policy.onReleased(FULL);
    tiers.canReserve = true;
    assertThat(stream(FULL)).isEqualTo(Fetch.BLOCK);
  }

  /** Reads samples of all blocks in turn, and returns how many blocks were loaded. */
  private int blocksLoadedBy(int samplesPerBlock, int sampleBytes, int transferredBytes) {
    BitSet loaded = new BitSet();
    for (int sample = 0; sample < samplesPerBlock; sample++) {
      for (int i = loaded.nextClearBit(0); i < DATASET_BLOCKS; i = loaded.nextClearBit(i + 1)) {
        if (policy.onMiss(ReadMode.RANGE, block(i), sampleBytes) == Fetch.BLOCK) {
          policy.resetMisses(block(i));
          loaded.set(i);
        } else if (transferredBytes > sampleBytes) {
          policy.countMissed(block(i), transferredBytes - sampleBytes);
        }
      }
    }
    return loaded.cardinality();
  }

  @Test
  void one_epoch_of_samples_loads_a_dataset_as_large_as_the_disk() {
    tiers.hasDisk = true;
    assertThat(blocksLoadedBy(16, 256 << 10, 256 << 10)).isGreaterThan(DATASET_BLOCKS * 98 / 100);
  }

  @Test
  void small_samples_from_memcached_load_their_block_after_four_parts() {
    tiers.hasDisk = true;
    assertThat(blocksLoadedBy(5, 8 << 10, 512 << 10)).isGreaterThan(DATASET_BLOCKS * 98 / 100);
  }

  @Test
  void samples_of_a_large_dataset_load_nothing_without_a_disk_or_with_a_full_one() {
    assertThat(blocksLoadedBy(8, 1 << 20, 1 << 20)).isZero();
    tiers.hasDisk = true;
    tiers.isDiskFull = true;
    assertThat(blocksLoadedBy(8, 1 << 20, 1 << 20)).isZero();
  }

  @Test
  void one_sample_of_each_block_loads_it_for_all_hosts_and_never_a_header_or_footer() {
    int[] loads = new int[FULL.length() / LARGE];
    for (int i = 0; i < 1000; i++) {
      for (int sample = 0; sample < loads.length; sample++) {
        loads[sample] += ReadPolicy.loadsForAllHosts(block(i), sample * LARGE, LARGE) ? 1 : 0;
      }
      assertThat(Arrays.stream(loads).sum()).isEqualTo(i + 1);
    }
    assertThat(loads).startsWith(0, 0).endsWith(0, 0);
    assertThat(Arrays.stream(loads).max().orElseThrow()).as("the worst stride").isLessThan(60);
  }
}
