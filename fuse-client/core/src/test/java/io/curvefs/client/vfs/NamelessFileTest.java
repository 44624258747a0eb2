package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.testing.LocalMount;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The data of a removed file is discarded only if nobody can ever read it. */
@Timeout(120)
class NamelessFileTest extends OnLocalMount {
  private static final int BYTES = 1 << 20;

  private long create() throws IOException {
    return vfs.handles().createOpen(CALLER, root, name("f"), 0644).handle();
  }

  private void writeAndClose(long handle, int bytes) throws IOException {
    vfs.writes().write(handle, 0, random(1, bytes));
    vfs.writes().flushOnClose(handle);
    vfs.handles().release(handle);
  }

  private static ByteBuffer content(Vfs on, long handle) throws IOException {
    ByteBuffer content = ByteBuffer.allocate(BYTES);
    on.reads().read(handle, 0, content);
    return content.flip();
  }

  private long puts() {
    return mount.objects.metrics().snapshot().puts();
  }

  /** Only the full blocks are uploaded, and they are committed, so that they do not leak. */
  @ParameterizedTest
  @ValueSource(ints = {0, 2})
  void a_temporary_file_costs_no_put_at_its_close(int fullBlocks) throws IOException {
    long handle = create();
    InodeId file = vfs.handles().inodeOf(handle);
    vfs.entries().unlink(root, name("f"));

    writeAndClose(handle, (fullBlocks << 22) + BYTES);

    assertThat(puts()).isEqualTo(fullBlocks);
    assertThat(mount.requests("COMMIT")).isEqualTo(Math.min(1, fullBlocks));
    assertThat(vfs.state().hasLostData()).isFalse();
    assertThat(mount.buffer.bytesUsed()).isZero();
    assertThat(refusal(() -> vfs.handles().open(file, OpenMode.READ))).isEqualTo(ErrorCode.ENOENT);
  }

  @Test
  void a_duplicate_descriptor_and_another_handle_still_read_the_data() throws IOException {
    long first = create();
    vfs.entries().unlink(root, name("f"));
    vfs.writes().write(first, 0, random(1, BYTES));

    vfs.writes().flushOnClose(first);

    assertThat(content(vfs, first)).isEqualTo(random(1, BYTES));
    assertThat(puts()).isZero();

    long second = vfs.handles().open(vfs.handles().inodeOf(first), OpenMode.READ).handle();
    vfs.writes().flushOnClose(first);
    vfs.handles().release(first);

    assertThat(puts()).isOne();
    assertThat(content(vfs, second)).isEqualTo(random(1, BYTES));
    vfs.handles().release(second);
  }

  @Test
  void fsync_still_uploads() throws IOException {
    long handle = create();
    vfs.entries().unlink(root, name("f"));
    vfs.writes().write(handle, 0, random(1, BYTES));

    vfs.writes().flush(handle);

    assertThat(puts()).isOne();
    vfs.handles().release(handle);
  }

  @Test
  void a_file_with_another_link_keeps_its_data() throws IOException {
    long handle = create();
    InodeId file = vfs.handles().inodeOf(handle);
    vfs.entries().link(file, root, name("g"));
    vfs.entries().unlink(root, name("f"));

    writeAndClose(handle, BYTES);

    assertThat(read(vfs, file, 0, BYTES)).isEqualTo(random(1, BYTES));
  }

  /** The second open of the other host is served under a lease, without a request. */
  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void another_host_that_has_the_file_open_reads_the_data(boolean isCached) throws IOException {
    long handle = create();
    InodeId file = vfs.handles().inodeOf(handle);
    try (LocalMount other = new LocalMount(cluster, fileSystem)) {
      if (isCached) {
        assertThat(read(other.vfs, file, 0, 1).remaining()).isZero();
        other.meta.opens().reportNow();
      }
      long theirs = other.vfs.handles().open(file, OpenMode.READ).handle();
      vfs.entries().unlink(root, name("f"));

      writeAndClose(handle, BYTES);

      assertThat(other.namespace.freshAttributes(file).length()).isEqualTo(BYTES);
      assertThat(content(other.vfs, theirs)).isEqualTo(random(1, BYTES));
      other.vfs.handles().release(theirs);
    }
  }

  @Test
  void a_file_in_the_trash_keeps_its_data() throws IOException {
    cluster.setTrash(3600);
    try {
      unmount();
      mount();
    } finally {
      cluster.setTrash(0);
    }
    long handle = create();
    InodeId file = vfs.handles().inodeOf(handle);
    vfs.entries().unlink(root, name("f"));

    writeAndClose(handle, BYTES);

    assertThat(puts()).isOne();
    assertThat(mount.namespace.freshAttributes(file).length()).isEqualTo(BYTES);
  }
}
