package io.curvefs.cache.memcached;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class HashRingTest {
  private static final int BLOCKS = 20_000;
  private final List<String> ten = IntStream.range(0, 10).mapToObj(i -> "host" + i + ":1").toList();

  private static Map<Long, String> place(HashRing<String> ring, List<String> usable) {
    SplittableRandom random = new SplittableRandom(1);
    Map<Long, String> places = new HashMap<>();
    for (int i = 0; i < BLOCKS; i++) {
      long hash = random.nextLong();
      places.put(hash, ring.find(hash, usable::contains));
    }
    return places;
  }

  @Test
  void shares_are_even() {
    Map<Long, String> places = place(equallyWeighted(ten), ten);
    for (String server : ten) {
      assertThat(Collections.frequency(places.values(), server))
          .isBetween(BLOCKS / 10 * 7 / 10, BLOCKS / 10 * 13 / 10);
    }
  }

  @Test
  void the_order_in_which_servers_are_named_does_not_matter() {
    List<String> reversed = new ArrayList<>(ten);
    Collections.reverse(reversed);
    assertThat(place(equallyWeighted(reversed), ten)).isEqualTo(place(equallyWeighted(ten), ten));
  }

  @Test
  void a_server_that_is_unusable_or_gone_moves_its_own_share_only() {
    Map<Long, String> all = place(equallyWeighted(ten), ten);
    List<String> nine = ten.subList(1, 10);
    Map<Long, String> without = place(equallyWeighted(ten), nine);
    assertThat(place(equallyWeighted(nine), nine)).isEqualTo(without);
    all.forEach(
        (hash, server) -> {
          if (server.equals(ten.get(0))) {
            assertThat(without.get(hash)).isIn(nine);
          } else {
            assertThat(without.get(hash)).isEqualTo(server);
          }
        });
    assertThat(
            ten.stream()
                .filter(
                    server ->
                        all.entrySet().stream()
                            .anyMatch(
                                block ->
                                    block.getValue().equals(ten.get(0))
                                        && server.equals(without.get(block.getKey()))))
                .count())
        .as("servers among which a lost share is spread")
        .isEqualTo(9);
  }

  @Test
  void none_is_found_when_none_is_usable_or_there_are_none() {
    assertThat(equallyWeighted(ten).find(5, server -> false)).isNull();
    assertThat(equallyWeighted(List.<String>of()).find(5, server -> true)).isNull();
  }

  @Test
  void the_ends_of_the_ring_meet() {
    HashRing<String> ring = equallyWeighted(ten);
    assertThat(ring.find(Long.MAX_VALUE, server -> true))
        .isEqualTo(ring.find(Long.MIN_VALUE, server -> true));
  }

  private static final Map<String, Integer> WEIGHTS =
      Map.of("a:1", 100, "b:1", 100, "c:1", 200, "d:1", 400);

  private static Map<Long, String> place(Map<String, Integer> weights) {
    return place(HashRing.of(weights.keySet(), weights::get), List.copyOf(weights.keySet()));
  }

  @Test
  void shares_follow_the_weights() {
    Map<Long, String> places = place(WEIGHTS);
    WEIGHTS.forEach(
        (server, weight) ->
            assertThat(Collections.frequency(places.values(), server))
                .as(server)
                .isBetween(BLOCKS * weight / 800 * 8 / 10, BLOCKS * weight / 800 * 12 / 10));
  }

  @Test
  void a_new_or_heavier_server_takes_its_share_and_nothing_moves_between_the_others() {
    Map<Long, String> before = place(WEIGHTS);
    Map.of("e:1", 200 / 1000.0, "a:1", 200 / 900.0 - 100 / 800.0)
        .forEach(
            (server, share) -> {
              Map<String, Integer> changed = new HashMap<>(WEIGHTS);
              changed.put(server, 200);
              Map<Long, String> moved = place(changed);
              moved.entrySet().removeAll(before.entrySet());
              assertThat(moved.values()).containsOnly(server);
              assertThat((double) moved.size() / BLOCKS).isBetween(0.75 * share, 1.25 * share);
            });
  }

  /** The expected value was computed by the ring of release 42136e6f. */
  @Test
  void placement_with_the_default_weight_is_frozen() {
    assertThat(
            place(HashRing.of(ten, server -> WeightedMemcachedAddress.weightOf(0)), ten).hashCode())
        .isEqualTo(-1517164443);
  }

  private static HashRing<String> equallyWeighted(List<String> servers) {
    return HashRing.of(servers, server -> WeightedMemcachedAddress.WEIGHT_DEFAULT);
  }
}
