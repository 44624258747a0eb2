package io.curvefs.objectstore.s3.http;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class EndpointAddressSelectorTest {
  private static final Duration AVOID = Duration.ofSeconds(10);

  private final InetAddress a = address(4, 1);
  private final InetAddress b = address(4, 2);
  private final InetAddress c = address(4, 3);
  private long now;
  private final EndpointAddressSelector addresses = new EndpointAddressSelector(0, () -> now);

  private static InetAddress address(int length, int last) {
    byte[] bytes = new byte[length];
    bytes[length - 1] = (byte) last;
    try {
      return InetAddress.getByAddress(bytes);
    } catch (UnknownHostException e) {
      throw new AssertionError(e);
    }
  }

  private List<InetAddress> firstChoices(int count, InetAddress... resolved) {
    return IntStream.range(0, count)
        .mapToObj(i -> addresses.order(List.of(resolved)).get(0))
        .toList();
  }

  @Test
  void connections_are_spread_evenly_over_the_preferred_ip_version() {
    InetAddress six = address(16, 1);
    assertThat(firstChoices(6, a, b, c, six)).containsExactlyInAnyOrder(a, a, b, b, c, c);
    assertThat(addresses.order(List.of(a, b, c, six))).endsWith(six);
  }

  @Test
  void a_failed_address_is_tried_last_for_a_while() {
    addresses.failed(a, AVOID);
    assertThat(firstChoices(4, a, b, c)).containsExactlyInAnyOrder(b, b, c, c);
    assertThat(addresses.order(List.of(a, b, c))).endsWith(a);
    assertThat(addresses.isAvoided(a)).isTrue();

    now += AVOID.toNanos();
    assertThat(addresses.isAvoided(a)).isFalse();
    assertThat(firstChoices(3, a, b, c)).containsExactlyInAnyOrder(a, b, c);
  }

  @Test
  void when_all_have_failed_none_is_avoided() {
    addresses.failed(a, AVOID.multipliedBy(2));
    addresses.failed(b, AVOID);
    assertThat(addresses.order(List.of(a, b))).containsExactly(b, a);
    assertThat(addresses.isAvoided(a)).isFalse();
  }

  @Test
  void only_errors_in_a_row_make_an_address_avoided() {
    assertThat(addresses.order(List.of(a, b))).hasSize(2);
    for (int i = 0; i < 10; i++) {
      addresses.succeeded(a);
      addresses.erred(a);
      addresses.erred(a);
    }
    assertThat(addresses.isAvoided(a)).isFalse();

    addresses.erred(a);
    assertThat(addresses.isAvoided(a)).isTrue();
  }
}
