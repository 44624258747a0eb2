package io.curvefs.client.file.volume;

import static io.curvefs.client.file.volume.VolumeFixture.INODE;
import static io.curvefs.client.file.volume.VolumeFixture.filled;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.memory.MemoryTier;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.tier.TieredBlockCache;
import io.curvefs.cache.tier.TieredCacheOptions;
import io.curvefs.client.file.cached.MountReadAhead;
import io.curvefs.client.file.cached.VolumeFileVersion;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ReadReply;
import io.curvefs.space.device.fault.FaultyDevice.Operation;
import io.curvefs.testing.TestSeed;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.concurrent.Future;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Each open file stands for another mount. All but the fixture's own share one cache. */
@Timeout(120)
class CachedVolumeReaderTest {
  private static final int SIZE = 100_000;
  private static final int BLOCK = SliceBlockId.BYTES_MAX;

  private final VolumeFixture on = new VolumeFixture();
  private final PagePool pool = new PagePool(128 << 20);
  private final TieredBlockCache cache =
      new TieredBlockCache(
          pool,
          new MemoryTier(pool, 64 << 20, 32 << 20, () -> 0),
          null,
          null,
          new VolumeBlockLoader(on.store, on.transfers),
          TieredCacheOptions.DEFAULTS);

  /** The time since the file's last change. */
  private long ageSeconds = 86_400;

  @BeforeEach
  void createFile() throws IOException {
    VersionAdmission admission =
        new VersionAdmission(() -> on.meta.attributes(INODE).ctimeSeconds() + ageSeconds);
    on.cache =
        new VolumeCache(
            cache, () -> true, new MountReadAhead(cache, on.nanos::get), admission, on.nanos::get);
    commit(0, filled(SIZE, 1));
  }

  @AfterEach
  void close() {
    cache.close();
    on.close();
  }

  private void commit(long offset, byte[] data) throws IOException {
    on.write(offset, data);
    on.file.flush();
  }

  private List<SliceBlockId> blocks() {
    ReadReply reply = on.meta.chunks(INODE, 0, 2);
    VolumeFileVersion file = VolumeFileVersion.of(reply.getInodes(0), on.meta.history);
    return reply.getChunksList().stream().flatMap(chunk -> file.blocksOf(chunk).stream()).toList();
  }

  private void warm() throws IOException {
    for (SliceBlockId id : blocks()) {
      cache.read(id).release();
    }
  }

  @Test
  void a_cached_file_needs_neither_the_device_nor_a_fresh_mapping() throws IOException {
    on.assertHolds(filled(SIZE, 1));
    VolumeFile again = on.open();
    on.advance(Duration.ofDays(1));
    on.device.forget();
    assertThat(on.read(again, 0, SIZE)).isEqualTo(filled(SIZE, 1));
    assertThat(on.device.reads()).isEmpty();
    assertThat(on.meta.takeRequests()).isEmpty();
  }

  @Test
  void every_open_sees_the_last_overwrite_truncation_and_hole() throws IOException {
    long seed = TestSeed.get();
    Random random = new Random(seed);
    byte[] model = filled(SIZE, 1);
    VolumeFile writer = on.open();
    for (int step = 0; step < 30; step++) {
      int at =
          random.nextInt(3) * BLOCK + random.nextInt(2) * (BLOCK - SIZE) + random.nextInt(SIZE);
      int end = at + 1 + random.nextInt(SIZE);
      int kind = at < model.length ? random.nextInt(4) : 2;
      if (kind == 0) {
        on.meta.truncate(INODE, at);
        writer.changed();
        model = Arrays.copyOf(model, at);
      } else if (kind == 1) {
        assertThat(writer.punchHole(at, end - at)).isPresent();
        Arrays.fill(model, at, Math.min(end, model.length), (byte) 0);
      } else {
        byte[] data = new byte[end - at];
        random.nextBytes(data);
        writer.write(at, ByteBuffer.wrap(data));
        assertThat(on.read(writer, at, data.length)).as("seed %d", seed).isEqualTo(data);
        writer.flush();
        model = Arrays.copyOf(model, Math.max(end, model.length));
        System.arraycopy(data, 0, model, at, data.length);
      }
      if (random.nextBoolean()) {
        warm();
      }
      on.assertHolds(model);
    }
  }

  @Test
  void a_range_of_holes_takes_no_space_in_the_cache() throws IOException {
    commit(17L * BLOCK + 5, filled(10, 2));
    assertThat(blocks()).extracting(SliceBlockId::index).containsExactly(0, 17);
    warm();
    on.device.forget();
    assertThat(on.read(on.open(), 16L * BLOCK + 15, BLOCK))
        .startsWith(filled(100, 0))
        .endsWith(filled(10, 2));
    assertThat(on.device.reads()).isEmpty();
    assertThat(cache.statistics().sourceLoads()).isEqualTo(2);
  }

  /** A restore can make the earlier version current again. */
  @Test
  void a_load_that_an_overwrite_overtakes_is_not_stored() throws IOException {
    SliceBlockId earlier = blocks().get(0);
    on.faults.hold(Operation.READ);
    Future<?> load = on.background.submit(() -> cache.read(earlier));
    on.await(() -> on.faults.held(Operation.READ) == 1);
    commit(0, filled(4096, 2));
    on.faults.release(Operation.READ);

    assertThatThrownBy(load::get).hasMessageContaining("changed");
    assertThat(cache.isInMemory(earlier)).isFalse();
  }

  @Test
  void a_load_that_a_restore_overtakes_is_not_stored() {
    SliceBlockId earlier = blocks().get(0);
    on.meta.history = 7;

    assertThatThrownBy(() -> cache.read(earlier)).hasMessageContaining("changed");
    assertThat(cache.isInMemory(earlier)).isFalse();
  }

  @Test
  void nothing_is_stored_until_a_restore_has_its_time() throws IOException {
    on.meta.history = VolumeFileVersion.UNKNOWN_HISTORY;

    on.assertHolds(filled(SIZE, 1));
    assertThatThrownBy(this::warm).hasMessageContaining("changed");
    assertThat(cache.isInMemory(blocks().get(0))).isFalse();
  }

  @Test
  void only_a_file_system_that_was_never_restored_keeps_the_keys_of_earlier_releases() {
    FileSystem.Builder fileSystem = FileSystem.newBuilder();
    assertThat(VolumeFileVersion.historyOf(fileSystem.build())).isZero();
    assertThat(VolumeFileVersion.historyOf(fileSystem.setHasEarlierHistory(true).build()))
        .as("restored by release 0.8")
        .isOne();
    assertThat(VolumeFileVersion.historyOf(fileSystem.setRestoredMillis(500).build()))
        .isEqualTo(500);
  }

  @Test
  void the_cache_agrees_with_the_volume_after_a_writer_dies_before_its_commit() throws IOException {
    warm();
    on.write(0, filled(SIZE, 2));
    on.faults.failNth(Operation.FLUSH, 1);
    on.flushFails();
    on.file.close();
    on.assertHolds(filled(SIZE, 2));
  }

  @Test
  void only_the_first_overwrite_in_an_interval_costs_a_second_commit() throws IOException {
    on.meta.takeRequests();
    commit(SIZE, filled(10, 2));
    commit(BLOCK, filled(10, 2));
    commit(2 * SIZE, filled(10, 2));
    assertThat(on.meta.takeRequests())
        .as("appends and holes")
        .filteredOn("COMMIT"::equals)
        .hasSize(3);
    for (int second = 0; second < 6; second++) {
      commit(0, filled(10, second));
      on.advance(Duration.ofSeconds(1));
    }
    assertThat(on.meta.takeRequests()).filteredOn("COMMIT"::equals).hasSize(6 + 3);
  }

  @ParameterizedTest
  @CsvSource({"5, 0", "60, 1", "3000, 3"})
  void reads_store_few_versions_of_a_file_that_keeps_changing(int period, int stored)
      throws IOException {
    ageSeconds = period;
    for (int version = 0; version < 10; version++) {
      commit(0, filled(SIZE, version));
      on.assertHolds(filled(SIZE, version));
    }
    assertThat(cache.statistics().sourceLoads()).isEqualTo(stored);
  }

  @Test
  void a_warmup_caches_a_file_that_was_just_written() throws IOException {
    ageSeconds = 0;
    warm();
    on.device.forget();
    on.assertHolds(filled(SIZE, 1));
    assertThat(on.device.reads()).isEmpty();
  }
}
