package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.curvefs.client.state.FileHandleRecord;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.testing.FaultyLink;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.id.InodeId;
import io.curvefs.proto.KeepOpenRequest;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** A removed file that is open is stored like any other. */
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

  /** The kernel sends no open for an O_PATH descriptor, through which a program can reopen it. */
  @Test
  void a_temporary_file_is_whole_when_it_is_reopened_after_its_last_release() throws IOException {
    try (FaultyLink link = new FaultyLink(cluster)) {
      // The file ends once its close is reported.
      link.healExcept(
          request -> request instanceof KeepOpenRequest report && report.getClosedCount() > 0);
      cluster.connectThrough(link.address());
      unmount();
      mount();
      long handle = create();
      InodeId file = vfs.handles().inodeOf(handle);
      vfs.entries().unlink(root, name("f"));

      writeAndClose(handle, BYTES);

      assertThat(read(vfs, file, 0, BYTES)).isEqualTo(random(1, BYTES));
      link.heal();
      unmount();
    } finally {
      cluster.connectThrough(null);
      mount();
    }
  }

  @Test
  void the_close_of_a_duplicate_descriptor_commits_a_temporary_file() throws IOException {
    long handle = create();
    vfs.entries().unlink(root, name("f"));
    vfs.writes().write(handle, 0, random(1, BYTES));

    vfs.writes().flushOnClose(handle);

    assertThat(mount.namespace.freshAttributes(vfs.handles().inodeOf(handle)).length())
        .isEqualTo(BYTES);
    vfs.handles().release(handle);
  }

  /** Only a handle with both marks stops an upgrade: release 0.9 flushes the others before it. */
  @ParameterizedTest
  @CsvSource({"0, 0, false", "1, 0, false", "0, 1, false", "1, 1, true"})
  void an_upgrade_is_refused_if_it_would_hide_a_loss(
      long hasLostData, long skippedFlush, boolean isRefused, @TempDir Path directory)
      throws IOException {
    Path file = Files.createFile(directory.resolve("state"));
    MountState state = MountState.open(file);
    state.add(RecordKind.FILE_HANDLE, 7, 1, 0, 1, 1, hasLostData, 0, 0, 0, 0, skippedFlush);

    Throwable failure = catchThrowable(() -> FileHandleRecord.requireNoHiddenLoss(file));

    assertThat(failure instanceof IOException).isEqualTo(isRefused);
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

    assertThat(mount.namespace.freshAttributes(file).length()).isEqualTo(BYTES);
  }
}
