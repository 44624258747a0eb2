package io.curvefs.client.file;

import static io.curvefs.client.file.PageChecksums.PAGE_BYTES;
import static io.curvefs.client.file.PageChecksums.UNKNOWN;
import static org.assertj.core.api.Assertions.assertThat;

import java.nio.ByteBuffer;
import org.junit.jupiter.api.Test;

class PageChecksumsTest {
  private static final int OF_ZEROS = PageChecksums.of(ByteBuffer.allocate(PAGE_BYTES));

  private final PageChecksums.FileChecksums file = new PageChecksums(1000).new FileChecksums();

  @Test
  void a_write_of_a_part_of_a_page_leaves_it_unknown_but_the_end_of_the_file_does_not() {
    long first = 62L * PAGE_BYTES;
    file.onRead(first, ByteBuffer.allocate(4 * PAGE_BYTES + 1));
    file.onWritten(first + 1, ByteBuffer.allocate(2 * PAGE_BYTES), WriteKind.REWRITE);
    file.remove(first + 3 * PAGE_BYTES + 1, first + 3 * PAGE_BYTES + 2);

    assertThat(file.get(first, first + 6 * PAGE_BYTES))
        .containsExactly(UNKNOWN, OF_ZEROS, UNKNOWN, UNKNOWN, OF_ZEROS, UNKNOWN);
  }

  @Test
  void the_least_recently_used_checksums_are_evicted() {
    for (long megabyte : new long[] {0, 1, 0, 2}) {
      file.onRead(megabyte << 20, ByteBuffer.allocate(PAGE_BYTES));
    }
    assertThat(file.get(0, 1)).containsExactly(OF_ZEROS);
    assertThat(file.get(1 << 20, (1 << 20) + 1)).containsExactly(UNKNOWN);
  }
}
