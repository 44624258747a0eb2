package io.curvefs.cache.memcached;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.memcached.MemcachedAdmission.Block;
import io.curvefs.cache.memcached.MemcachedAdmission.Source;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Random;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Eight hosts share a model of one server. */
class MemcachedAdmissionTest {
  private static final int FITS = 1000;
  private static final int RECORDS_PER_PAGE = MemcachedOccupancy.PAGE_BYTES / 120;
  private static final UUID NAMESPACE = new UUID(1, 2);
  private static final Duration EPOCH = Duration.ofDays(3);
  private static final Duration LOAD = Duration.ofMinutes(1);

  private final LruServer server = new LruServer();
  private final Set<Long> removed = new HashSet<>();
  private final Random random = new Random(1);
  private long now;
  private final List<MemcachedAdmission> hosts =
      Stream.generate(() -> new MemcachedAdmission(server, NAMESPACE, removed::contains, () -> now))
          .limit(8)
          .toList();

  private final class LruServer implements MemcachedAdmission.Server {
    final Map<Block, Long> usedAt = new LinkedHashMap<>();
    final Set<Block> fetched = new HashSet<>();
    final Map<String, Long> values = new HashMap<>();
    final Map<String, Long> expiries = new HashMap<>();
    int fits = FITS;

    boolean hit(Block block) {
      if (usedAt.containsKey(block) && !fetched.add(block)) { // memcached ignores the first hit
        usedAt.remove(block);
        usedAt.put(block, now);
      }
      return usedAt.containsKey(block);
    }

    void store(Block block) {
      if (usedAt.size() == fits) {
        usedAt.remove(usedAt.keySet().iterator().next());
      }
      fetched.remove(block);
      usedAt.put(block, now);
    }

    @Override
    public long capacityBytes() {
      return (long) fits * SliceBlockId.BYTES_MAX;
    }

    @Override
    public OptionalLong victimIdleMillis() {
      return usedAt.size() < fits
          ? OptionalLong.empty()
          : OptionalLong.of(now - usedAt.values().iterator().next());
    }

    @Override
    public OptionalLong get(String key) {
      return expiries.getOrDefault(key, 0L) > now
          ? OptionalLong.of(values.getOrDefault(key, 0L))
          : OptionalLong.empty();
    }

    @Override
    public void set(String key, long value, int ttlSeconds) {
      values.put(key, value);
      expiries.put(key, now + ttlSeconds * 1000L);
    }
  }

  private List<Block> file(long inode, int blocks) {
    return new ArrayList<>(
        random
            .longs(blocks)
            .mapToObj(hash -> new Block(hash, SliceBlockId.BYTES_MAX, inode))
            .toList());
  }

  /** Returns the hits. */
  private int pass(List<Block> blocks, Duration duration, Source source) throws IOException {
    int hits = 0;
    for (Block block : blocks) {
      now += duration.toMillis() / blocks.size();
      MemcachedAdmission host = hosts.get(random.nextInt(hosts.size()));
      if (server.hit(block)) {
        hits++;
        host.recordUse(block);
      } else if (host.admits(block, source, () -> false)) {
        server.store(block);
      }
    }
    return hits;
  }

  private List<Block> train() throws IOException {
    List<Block> dataset = file(1, FITS);
    assertThat(pass(dataset, EPOCH, Source.STORE)).isZero();
    assertThat(pass(dataset, EPOCH, Source.STORE)).isEqualTo(FITS);
    return dataset;
  }

  /** Loads a new model four times, one after the other. */
  private double downloadsOfModel(Source source) throws IOException {
    List<Block> model = file(2, FITS / 2);
    double misses = 0;
    for (int load = 0; load < 4; load++) {
      misses += model.size() - pass(model, LOAD, source);
    }
    return misses / model.size();
  }

  @ParameterizedTest
  @CsvSource({
    "1500,false,STORE",
    "1500,true,STORE",
    "4000,false,STORE",
    "4000,true,STORE",
    "1500,false,DISTANT_STORE"
  })
  void the_part_of_a_dataset_that_fits_stays(int blocks, boolean shuffled, Source source)
      throws IOException {
    List<Block> dataset = file(1, blocks);
    assertThat(pass(dataset, EPOCH, source)).isZero();
    for (int epoch = 2; epoch < 7; epoch++) {
      if (shuffled) {
        Collections.shuffle(dataset, random);
      }
      assertThat(pass(dataset, EPOCH, source)).as("epoch %d", epoch).isGreaterThan(FITS * 85 / 100);
    }
  }

  @Test
  void the_records_of_an_epoch_fit_in_one_page_of_a_large_server() throws IOException {
    server.fits = (int) ((256L << 30) / SliceBlockId.BYTES_MAX);
    assertThat(pass(file(1, 4 * server.fits), EPOCH, Source.STORE)).isZero();
    assertThat(server.values.size()).isBetween(1000, RECORDS_PER_PAGE);
  }

  @Test
  void scans_and_checkpoints_evict_no_dataset_in_use() throws IOException {
    List<Block> dataset = train();
    assertThat(pass(file(2, 2 * FITS), LOAD, Source.STORE)).isZero();
    assertThat(pass(file(3, 2 * FITS), LOAD, Source.WRITER)).isZero();
    assertThat(pass(dataset, EPOCH, Source.STORE)).isEqualTo(FITS);
  }

  @Test
  void a_model_replaces_an_idle_dataset_at_once() throws IOException {
    train();
    now += Duration.ofDays(1).toMillis();
    assertThat(downloadsOfModel(Source.STORE)).isOne();
  }

  @Test
  void a_model_replaces_a_removed_dataset_at_once() throws IOException {
    train();
    removed.add(1L);
    assertThat(downloadsOfModel(Source.STORE)).isOne();
  }

  @Test
  void a_model_replaces_data_in_use_on_its_second_load() throws IOException {
    train();
    assertThat(downloadsOfModel(Source.STORE)).isEqualTo(2);
  }

  @Test
  void a_new_model_crosses_the_link_of_a_site_once() throws IOException {
    train();
    assertThat(downloadsOfModel(Source.DISTANT_STORE)).isOne();
  }
}
