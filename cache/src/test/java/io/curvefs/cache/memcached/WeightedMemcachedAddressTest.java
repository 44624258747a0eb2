package io.curvefs.cache.memcached;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.NetworkInterface;
import org.junit.jupiter.api.Test;

class WeightedMemcachedAddressTest {
  @Test
  void a_server_is_on_this_host_if_an_interface_has_its_address() throws IOException {
    assertThat(NetworkInterface.networkInterfaces().flatMap(NetworkInterface::inetAddresses))
        .isNotEmpty()
        .allMatch(
            address -> new WeightedMemcachedAddress(address.getHostAddress(), 1).isOnThisHost());
    assertThat(new WeightedMemcachedAddress("203.0.113.77", 1).isOnThisHost()).isFalse();
  }
}
