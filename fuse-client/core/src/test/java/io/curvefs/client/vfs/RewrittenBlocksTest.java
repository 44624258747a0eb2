package io.curvefs.client.vfs;

import static io.curvefs.client.vfs.WritebackFixture.awaitThat;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** A program that writes the same blocks again and again does not upload each pass. */
@Timeout(120)
class RewrittenBlocksTest extends OnLocalMount {
  private static final int BYTES = 8 << 20;

  private long puts() {
    return mount.objects.metrics().snapshot().puts();
  }

  private void flushInBackground(InodeId file, long length) throws Exception {
    awaitThat(
        "the periodic flush",
        () -> {
          mount.data.flushOlderThan(Duration.ZERO);
          return mount.namespace.freshAttributes(file).length() == length;
        });
  }

  @Test
  void passes_after_the_first_commit_wait_for_the_close() throws Exception {
    long handle = vfs.handles().createOpen(CALLER, root, name("f"), 0644).handle();
    InodeId file = vfs.handles().inodeOf(handle);
    vfs.writes().write(handle, 0, random(0, BYTES));
    flushInBackground(file, BYTES);
    vfs.trees().drain(file);

    for (int pass = 1; pass <= 8; pass++) {
      vfs.writes().write(handle, 0, random(pass, BYTES));
      mount.data.flushOlderThan(Duration.ZERO);
    }
    vfs.writes().flushOnClose(handle);
    vfs.handles().release(handle);

    assertThat(puts()).as("two blocks, twice").isEqualTo(4);
    mount.dropBlocks();
    assertThat(read(vfs, file, 0, BYTES)).isEqualTo(random(8, BYTES));
  }

  @Test
  void the_first_commit_and_a_small_rewrite_are_not_postponed() throws Exception {
    long handle = vfs.handles().createOpen(CALLER, root, name("f"), 0644).handle();
    InodeId file = vfs.handles().inodeOf(handle);
    vfs.writes().write(handle, 0, random(0, BYTES));
    vfs.writes().write(handle, 0, random(1, BYTES + 1));
    flushInBackground(file, BYTES + 1);

    vfs.writes().write(handle, BYTES, random(2, 100));
    flushInBackground(file, BYTES + 100);

    assertThat(mount.data.find(file).failures()).isZero();
    vfs.handles().release(handle);
  }

  @Test
  void a_rewrite_is_flushed_at_its_own_age() throws Exception {
    long handle = vfs.handles().createOpen(CALLER, root, name("f"), 0644).handle();
    InodeId file = vfs.handles().inodeOf(handle);
    vfs.writes().write(handle, 0, random(0, BYTES));
    vfs.trees().drain(file);
    vfs.writes().write(handle, 0, random(1, BYTES + 1));

    awaitThat(
        "the flush of the rewrite",
        () -> {
          mount.data.flushOlderThan(Duration.ofSeconds(-25)); // as if those had passed
          return mount.namespace.freshAttributes(file).length() == BYTES + 1;
        });

    vfs.handles().release(handle);
  }

  @Test
  void an_overwrite_after_an_fsync_is_uploaded_as_its_blocks_fill() throws Exception {
    long handle = vfs.handles().createOpen(CALLER, root, name("f"), 0644).handle();
    vfs.writes().write(handle, 0, random(0, BYTES));
    vfs.writes().flush(handle);

    vfs.writes().write(handle, 0, random(1, BYTES));

    awaitThat("the uploads", () -> puts() == 4);
    vfs.handles().release(handle);
  }
}
