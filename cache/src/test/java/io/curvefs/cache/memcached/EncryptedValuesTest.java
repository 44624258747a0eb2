package io.curvefs.cache.memcached;

import static io.curvefs.cache.TestBlocks.assertAndRelease;
import static io.curvefs.cache.TestBlocks.assertContent;
import static io.curvefs.cache.TestBlocks.readWhole;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.cache.FakeSource;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.TestBlocks;
import io.curvefs.cache.memory.MemoryTier;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.PagedBytes;
import io.curvefs.cache.tier.TieredBlockCache;
import io.curvefs.cache.tier.TieredCacheOptions;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.UUID;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** With a key, on a real server that others write to as well. */
@Tag("packages")
class EncryptedValuesTest {
  private static final int FORGED = 1000;
  private static final int KINDS = 10;
  private static final byte[] KEY = key(1);
  private static final SliceBlockId LARGE =
      new SliceBlockId(9, 2, 2 * MemcachedPartLayout.BYTES + 5);

  private static MemcachedProcess server;

  private final UUID namespace = UUID.randomUUID();
  private final MemcachedPartFormat encrypted =
      MemcachedPartFormat.encrypted(namespace, new EncryptingPartCodec(KEY, new JdkGcmCipher()));
  private final MemcachedPartFormat plain = MemcachedPartFormat.plain(namespace);
  private final PagePool pool = new PagePool(128L << 20);
  private final List<AutoCloseable> open = new ArrayList<>();

  @BeforeAll
  static void startServer() throws IOException {
    server = MemcachedProcess.start("-m", "128");
  }

  @AfterAll
  static void killServer() throws IOException {
    server.close();
  }

  @AfterEach
  void no_page_leaked() throws Exception {
    for (AutoCloseable one : open) {
      one.close();
    }
    assertThat(pool.inUse()).isZero();
  }

  private static byte[] key(int seed) {
    byte[] key = new byte[EncryptingPartCodec.KEY_BYTES];
    new Random(seed).nextBytes(key);
    return key;
  }

  private MemcachedTier host() {
    MemcachedTier tier = new MemcachedTier(TestOptions.patient(namespace), pool);
    tier.setServers(List.of(server.server()));
    open.add(tier);
    return tier;
  }

  private MemcachedTier host(byte[] key) {
    MemcachedTier tier = host();
    tier.encryptWith(key, new JdkGcmCipher());
    return tier;
  }

  private void store(MemcachedTier tier, SliceBlockId id) throws IOException {
    PagedBytes content = TestBlocks.content(pool, id);
    try {
      tier.store(id, content, 1);
    } finally {
      content.release();
    }
  }

  private static byte[] value(MemcachedPartFormat format, SliceBlockId id, byte[] content) {
    ByteBuffer value = ByteBuffer.allocate(format.valueBytes(id, 0));
    format.encode(value, id, 0, List.of(ByteBuffer.wrap(content)));
    return value.array();
  }

  /** A wrong value for a block of one part, made of all that can be had without the key. */
  private byte[] forged(int kind, SliceBlockId id, Random random) {
    byte[] wrong = new byte[id.length()];
    random.nextBytes(wrong);
    byte[] right = value(encrypted, id, TestBlocks.bytesOf(id));
    int tagAt =
        encrypted.headerBytes() - new EncryptingPartCodec(KEY, new JdkGcmCipher()).tagBytes();
    SliceBlockId other = new SliceBlockId(id.slice() + 1, id.index(), id.length());
    MemcachedPartFormat ofOtherFileSystem =
        MemcachedPartFormat.encrypted(
            new UUID(1, 2), new EncryptingPartCodec(KEY, new JdkGcmCipher()));
    return switch (kind) {
      case 0 -> value(plain, id, wrong);
      case 1 -> Arrays.copyOf(value(plain, id, wrong), right.length);
      case 2 ->
          value(
              MemcachedPartFormat.encrypted(
                  namespace, new EncryptingPartCodec(key(2), new JdkGcmCipher())),
              id,
              wrong);
      case 3 -> value(encrypted, other, wrong);
      case 4 -> with(value(encrypted, other, wrong), 0, Arrays.copyOf(right, tagAt));
      case 5 -> with(value(ofOtherFileSystem, id, wrong), 0, Arrays.copyOf(right, tagAt));
      case 6 -> with(right, encrypted.headerBytes(), wrong);
      case 7 -> with(with(right, encrypted.headerBytes(), wrong), tagAt, new byte[32]);
      case 8 -> Arrays.copyOf(right, random.nextInt(right.length));
      default -> {
        right[random.nextInt(right.length)] ^= (byte) (1 << random.nextInt(8));
        yield right;
      }
    };
  }

  private static byte[] with(byte[] value, int at, byte[] bytes) {
    return ByteBuffer.wrap(value).put(at, bytes).array();
  }

  @Test
  @Tag("extended")
  void of_a_thousand_forged_values_none_is_served_and_each_is_counted_and_replaced()
      throws IOException {
    Random random = new Random(31);
    List<SliceBlockId> blocks = new ArrayList<>();
    for (int i = 0; i < FORGED; i++) {
      SliceBlockId id = new SliceBlockId(1, i, 16 + random.nextInt(10_000));
      blocks.add(id);
      server.set(encrypted.key(id, 0), forged(i % KINDS, id, random));
    }
    MemcachedTier reader = host(KEY);
    try (TieredBlockCache cache =
        new TieredBlockCache(
            pool,
            new MemoryTier(pool, 1 << 20),
            null,
            reader,
            new FakeSource(),
            TieredCacheOptions.DEFAULTS)) {
      for (SliceBlockId id : blocks) {
        assertContent(readWhole(cache, id), id);
        if (id.index() % 50 == 49) {
          TestOptions.untilIdle(reader); // no more wait to be stored than may
        }
      }
      assertThat(reader.statistics().hits()).isZero();
      assertThat(reader.statistics().misses()).isEqualTo(FORGED);
      assertThat(reader.statistics().errors()).isEqualTo(FORGED);
    }

    MemcachedTier next = host(KEY);
    for (SliceBlockId id : blocks) {
      assertAndRelease(next.read(id), id);
    }
    assertThat(next.statistics().errors()).isZero();
  }

  @Test
  void the_server_gets_none_of_the_content_and_the_caller_keeps_it() throws IOException {
    SliceBlockId id = new SliceBlockId(3, 0, 17_000);
    String line = "private-record-0\n";
    ByteBuffer content = StandardCharsets.US_ASCII.encode(line.repeat(1000));
    MemcachedTier tier = host(KEY);

    tier.put(id, List.of(content));

    assertThat(server.get(encrypted.key(id, 0)))
        .asString(StandardCharsets.ISO_8859_1)
        .hasSizeGreaterThan(id.length())
        .doesNotContain("private");
    assertThat(content)
        .isEqualTo(StandardCharsets.US_ASCII.encode(line.repeat(1000)))
        .isEqualTo(host(KEY).get(id));
  }

  /** A writer copies a pending file to the cache only for readers with its own id. */
  @Test
  void only_hosts_with_the_same_key_count_as_users_of_the_same_cache() {
    assertThat(host(KEY).clusterId())
        .isEqualTo(host(KEY).clusterId())
        .isNotIn(0L, host(key(2)).clusterId(), host().clusterId());
  }

  @Test
  void parts_of_one_block_cannot_change_places_whether_all_is_read_or_a_range() throws IOException {
    MemcachedTier tier = host(KEY);
    store(tier, LARGE);
    assertAndRelease(tier.read(LARGE), LARGE);
    byte[] identityOfSecond = Arrays.copyOf(server.get(encrypted.key(LARGE, 1)), 52);
    byte[] swapped = with(server.get(encrypted.key(LARGE, 0)), 0, identityOfSecond);

    server.set(encrypted.key(LARGE, 1), swapped);
    assertThat(tier.read(LARGE)).isNull();
    server.set(encrypted.key(LARGE, 1), swapped);
    ByteBuffer range = ByteBuffer.allocate(10);
    assertThat(tier.readRange(LARGE, MemcachedPartLayout.BYTES, range, (parts, start) -> {}))
        .isZero();
    assertThat(range.array()).containsOnly(0);
    assertThat(server.get(encrypted.key(LARGE, 1))).isNull();
    assertThat(tier.readRange(LARGE, 0, range, (parts, start) -> {})).isPositive();
  }

  @Test
  void once_a_running_tier_has_the_key_it_knows_nothing_of_what_was_stored_without()
      throws IOException {
    MemcachedTier tier = host();
    store(tier, LARGE);
    long before = tier.generation();

    tier.encryptWith(KEY, new JdkGcmCipher());
    long after = tier.generation();
    assertThat(after).as("warmups look anew").isNotEqualTo(before);
    assertThat(tier.read(LARGE)).isNull();
    assertThat(tier.contains(LARGE)).isFalse();
    store(tier, LARGE);
    assertThat(tier.contains(LARGE)).isTrue();
    tier.encryptWith(KEY, new JdkGcmCipher());
    assertThat(tier.generation()).isEqualTo(after);
    assertThat(tier.evict(LARGE)).isTrue();
    assertThat(server.get(encrypted.key(LARGE, 0))).isNull();
  }

  @Test
  void hosts_with_another_key_or_none_leave_each_others_values_alone() throws IOException {
    List<MemcachedTier> hosts = List.of(host(), host(KEY), host(key(2)));
    for (MemcachedTier tier : hosts) {
      assertThat(tier.read(LARGE)).isNull();
      store(tier, LARGE);
    }
    for (MemcachedTier tier : hosts) {
      assertAndRelease(tier.read(LARGE), LARGE);
      assertThat(tier.statistics().errors()).isZero();
    }
  }

  @Test
  void a_key_of_another_length_is_refused() {
    assertThatThrownBy(() -> host(new byte[16])).hasMessageContaining("32 bytes, not 16");
  }
}
