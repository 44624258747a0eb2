package io.curvefs.cache.memcached;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.NetworkInterface;
import org.junit.jupiter.api.Test;

class MemcachedServerTest {
  @Test
  void a_server_is_on_this_host_if_an_interface_has_its_address() throws IOException {
    assertThat(NetworkInterface.networkInterfaces().flatMap(NetworkInterface::inetAddresses))
        .isNotEmpty()
        .allMatch(address -> new MemcachedServer(address.getHostAddress(), 1).isOnThisHost());
    assertThat(new MemcachedServer("203.0.113.77", 1).isOnThisHost()).isFalse();
  }
}
