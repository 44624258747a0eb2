package io.curvefs.client.meta.table;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Arrays;
import java.util.Iterator;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Random;
import java.util.TreeMap;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Compares random operations on a {@link PackedMap} with a {@link TreeMap}. */
class PackedMapModelTest {
  private static final int STEPS = 40_000;

  @ParameterizedTest
  @ValueSource(longs = {1, 2, 3})
  void it_behaves_like_a_sorted_map_and_charges_exactly_its_records(long seed) {
    Random random = new Random(seed);
    CacheSpace space = new CacheSpace(1, 1);
    PackedMap map = new PackedMap(space);
    NavigableMap<byte[], byte[]> model = new TreeMap<>(Arrays::compareUnsigned);
    int number = 0;
    for (int step = 0; step < STEPS; step++) {
      number = random.nextBoolean() ? random.nextInt(3000) : number + random.nextInt(3) - 1;
      byte[] key = Arrays.copyOf(new byte[] {(byte) (number >> 4), (byte) number}, keySize(number));
      boolean isGrowing = step / 10_000 % 2 == 0;
      int choice = random.nextInt(100);
      if (choice < (isGrowing ? 60 : 5)) {
        byte[] value = new byte[random.nextInt(random.nextInt(500) == 0 ? 70_000 : 160)];
        random.nextBytes(value);
        long before = space.bytes();
        assertThat((long) map.put(key, value)).isEqualTo(space.bytes() - before);
        model.put(key, value);
      } else if (choice < 75) {
        assertThat(map.remove(key)).isEqualTo(model.remove(key));
      } else if (choice < 98) {
        assertThat(map.get(key)).isEqualTo(model.get(key));
      } else if (step % 50 == 0) {
        map.evictIdle(
            20_000, (evicted, value) -> assertThat(model.remove(evicted)).isEqualTo(value));
      } else {
        assertScan(map, model, key, 50);
      }
    }
    assertScan(map, model, new byte[0], Integer.MAX_VALUE);
    map.clear((key, value) -> assertThat(model.remove(key)).isEqualTo(value));
    assertThat(model).isEmpty();
    assertThat(space.bytes()).isZero();
  }

  private static int keySize(int number) {
    return number % 100 == 0 ? 255 : 2 + Math.floorMod(number, 3);
  }

  private static void assertScan(
      PackedMap map, NavigableMap<byte[], byte[]> model, byte[] after, int max) {
    Iterator<Map.Entry<byte[], byte[]>> expected =
        model.tailMap(after, false).entrySet().iterator();
    int[] count = {0};
    map.scan(
        after,
        (key, value) -> {
          Map.Entry<byte[], byte[]> next = expected.next();
          assertThat(key).isEqualTo(next.getKey());
          assertThat(value).isEqualTo(next.getValue());
          return ++count[0] < max;
        });
    assertThat(count[0] == max || !expected.hasNext()).isTrue();
  }
}
