package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import io.curvefs.testing.TestSeed;
import java.io.IOException;
import java.util.BitSet;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class HoleScannerTest extends OnLocalMount {
  private static final int BLOCK = 4096;
  private static final int BLOCKS = 40;

  @Test
  void holes_are_the_whole_blocks_that_nothing_was_written_to() throws IOException {
    long seed = TestSeed.get();
    Random random = new Random(seed);
    long handle = vfs.handles().createOpen(CALLER, root, name("sparse"), 0644).handle();
    InodeId inode = vfs.handles().inodeOf(handle);
    BitSet written = new BitSet();
    for (int i = 0; i < 20; i++) {
      int at = random.nextInt((BLOCKS - 3) * BLOCK);
      int bytes = 1 + random.nextInt(i % 2 == 0 ? 10 : BLOCK);
      vfs.writes().write(handle, at, random(i, bytes));
      written.set(at / BLOCK, (at + bytes - 1) / BLOCK + 1);
    }
    int length = BLOCKS * BLOCK - 7;
    vfs.writes().write(handle, length - 1, random(0, 1));
    written.set(BLOCKS - 1);

    for (int at = 0; at < length; at += BLOCK / 2) {
      assertThat(vfs.space().seek(inode, at, false))
          .as("data from %d, seed %d", at, seed)
          .isEqualTo(Math.max(at, written.nextSetBit(at / BLOCK) * BLOCK));
      assertThat(vfs.space().seek(inode, at, true))
          .as("hole from %d, seed %d", at, seed)
          .isEqualTo(Math.min(length, Math.max(at, written.nextClearBit(at / BLOCK) * BLOCK)));
    }
    vfs.handles().release(handle);
  }
}
