package io.curvefs.client.fuse.jnr;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.Test;

class PageInvalidatorTest {
  @Test
  void only_a_wait_that_gives_up_is_counted() {
    SimpleMeterRegistry registry = new SimpleMeterRegistry();
    Semaphore kernel = new Semaphore(0);
    try (PageInvalidator pages =
        new PageInvalidator(inode -> kernel.acquireUninterruptibly(), registry)) {
      Counter timeouts = registry.get("curvefs.fuse.invalidations.timeouts").counter();
      pages.await();
      assertThat(timeouts.count()).isZero();

      pages.onStale(new InodeId(7));
      pages.await();
      assertThat(timeouts.count()).isOne();
    } finally {
      kernel.release();
    }
  }
}
