package io.curvefs.localcluster;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import org.junit.jupiter.api.Test;

class LoopbackPortsTest {
  @Test
  void who_looks_before_the_servers_of_another_listen_gets_other_ports() throws IOException {
    int preferred = LoopbackPorts.findFree(24_500, 8);
    try (LoopbackPorts.PortReservation one = LoopbackPorts.reserve(preferred, 2);
        LoopbackPorts.PortReservation other = LoopbackPorts.reserve(preferred, 2)) {
      assertThat(one.first()).isEqualTo(preferred);
      assertThat(other.first()).isGreaterThan(one.first() + 1);
    }
  }
}
