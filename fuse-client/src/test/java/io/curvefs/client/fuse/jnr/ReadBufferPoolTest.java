package io.curvefs.client.fuse.jnr;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class ReadBufferPoolTest {
  private static final int LARGE = 1 << 20;

  private final ReadBufferPool pool = new ReadBufferPool();

  @Test
  void each_large_read_gets_the_first_free_buffer_until_none_is_left() {
    assertThat(pool.acquire(4096)).isEqualTo(ReadBufferPool.NONE);
    for (int i = 0; i < ReadBufferPool.BUFFERS; i++) {
      assertThat(pool.acquire(LARGE)).isEqualTo(i);
    }
    pool.release(ReadBufferPool.NONE);
    assertThat(pool.acquire(LARGE)).isEqualTo(ReadBufferPool.NONE);

    pool.release(ReadBufferPool.BUFFERS - 1);
    pool.release(3);
    assertThat(pool.acquire(LARGE)).isEqualTo(3);
    assertThat(pool.acquire(LARGE)).isEqualTo(ReadBufferPool.BUFFERS - 1);
    assertThat(pool.acquire(LARGE)).isEqualTo(ReadBufferPool.NONE);
  }

  @Test
  void a_trim_discards_the_memory_only_while_no_buffer_is_in_use() {
    int number = pool.acquire(LARGE);
    pool.buffer(number).putLong(42);
    pool.trim();
    assertThat(pool.buffer(number).getLong()).isEqualTo(42);

    pool.release(number);
    pool.trim();
    assertThat(pool.buffer(pool.acquire(LARGE)).getLong()).isZero();
  }
}
