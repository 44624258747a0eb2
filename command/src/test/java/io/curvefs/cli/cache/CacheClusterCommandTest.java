package io.curvefs.cli.cache;

import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.admin.cache.MemcachedProbe;
import io.curvefs.cache.memcached.MemcachedServerCapacity;
import io.curvefs.runtime.rpc.HostPort;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Which memcached servers are registered without being asked twice. */
class CacheClusterCommandTest {
  private static MemcachedProbe.ProbeResult server(int port, long itemBytesMax) {
    return new MemcachedProbe.ProbeResult(
        new HostPort("10.0.0.1", port),
        "1.6.18",
        0,
        0,
        MemcachedServerCapacity.NONE,
        itemBytesMax,
        null);
  }

  @Test
  void a_server_that_has_no_room_for_a_part_of_a_block_is_refused_with_the_remedy() {
    assertThatCode(
            () ->
                CacheClusterCommand.CacheClusterAddCommand.requireUsable(
                    List.of(server(1, 1 << 20))))
        .doesNotThrowAnyException();
    assertThatThrownBy(
            () ->
                CacheClusterCommand.CacheClusterAddCommand.requireUsable(
                    List.of(server(1, 1 << 20), server(2, 512 << 10), server(3, 64 << 10))))
        .hasMessage(
            "memcached server 10.0.0.1:2 (and 1 more) accepts items up to 512.0 KiB, which is too small for block parts: start it with '-I 1m' or more");
  }
}
