package io.curvefs.client.vfs;

import static io.curvefs.client.vfs.WritebackFixture.awaitThat;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.testing.LocalMount;
import io.curvefs.id.InodeId;
import io.curvefs.proto.SetAttributes;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Mapped files on a kernel whose munmap(2) only queues their pages. */
@Timeout(120)
class MappedFileRecallTest extends OnLocalMount {
  private static final int PAGE = 4096;

  private LocalMount other;
  private InodeId file;
  private OldKernel kernel;

  /** Has the file open for reading and writing, and sends queued pages only at a sync. */
  private final class OldKernel implements AutoCloseable {
    final Vfs vfs;
    final long handle;
    final Queue<Integer> queuedPages = new ConcurrentLinkedQueue<>();
    final AtomicInteger syncs = new AtomicInteger();
    volatile CompletableFuture<Boolean> gate = CompletableFuture.completedFuture(true);

    OldKernel(LocalMount mount) throws IOException {
      vfs = mount.vfs;
      mount.kernel.onSyncPages = this::sync;
      vfs.resume();
      handle = vfs.handles().open(file, OpenMode.WRITE).handle();
      vfs.handles().allowMapping(handle);
    }

    void closeDescriptor() throws IOException {
      vfs.handles().registerIfMappable(handle);
      vfs.writes().flushOnClose(handle);
    }

    private void sync() {
      syncs.incrementAndGet();
      gate.join();
      for (Integer page = queuedPages.poll(); page != null; page = queuedPages.poll()) {
        try {
          vfs.writes().writeFully(handle, (long) page * PAGE, random(page, PAGE));
        } catch (IOException e) {
          throw new UncheckedIOException(e);
        }
      }
    }

    @Override
    public void close() throws IOException {
      if (vfs.handles().isOpen(handle)) {
        vfs.handles().release(handle);
      }
    }
  }

  @BeforeEach
  void openSparseFile() throws IOException {
    other = new LocalMount(cluster, fileSystem);
    long created = vfs.handles().createOpen(CALLER, root, name("mapped"), 0644).handle();
    file = vfs.handles().inodeOf(created);
    vfs.attributes().set(SetAttributes.newBuilder().setInode(file.value()).setLength(8L * PAGE));
    vfs.handles().release(created);
    kernel = new OldKernel(mount);
  }

  @AfterEach
  void release() throws IOException {
    kernel.close();
    other.close();
  }

  private ByteBuffer page(Vfs reader, int page) throws IOException {
    return read(reader, file, (long) page * PAGE, PAGE);
  }

  @Test
  void each_open_of_another_mount_gets_the_queued_pages() throws IOException {
    kernel.closeDescriptor();
    for (int page = 1; page <= 3; page++) {
      kernel.queuedPages.add(page);
      assertThat(page(other.vfs, page)).isEqualTo(random(page, PAGE));
    }
    assertThat(kernel.syncs).hasValue(3);
  }

  @Test
  void a_mount_registers_once_and_until_its_last_mappable_handle_is_released() throws IOException {
    try (OldKernel second = new OldKernel(mount)) {
      kernel.closeDescriptor();
      kernel.closeDescriptor();
      kernel.close();
      assertThat(mount.requests("SET_MAPPED")).isOne();
      second.queuedPages.add(1);
      assertThat(page(other.vfs, 1)).isEqualTo(random(1, PAGE));
    }
    assertThat(mount.requests("SET_MAPPED")).isEqualTo(2);
  }

  @Test
  void a_write_only_handle_costs_no_request_and_no_sync() throws IOException {
    long handle = vfs.handles().open(file, OpenMode.WRITE).handle();
    vfs.handles().registerIfMappable(handle);
    page(other.vfs, 0);
    vfs.handles().release(handle);
    assertThat(kernel.syncs).hasValue(0);
    assertThat(mount.requests("SET_MAPPED")).isZero();
  }

  @Test
  void a_mount_on_a_new_kernel_does_not_register() throws IOException {
    long handle = other.vfs.handles().open(file, OpenMode.WRITE).handle();
    other.vfs.handles().allowMapping(handle);
    other.vfs.handles().registerIfMappable(handle);
    other.vfs.handles().release(handle);

    assertThat(other.requests("SET_MAPPED")).isZero();
  }

  @Test
  void two_mapped_writers_can_recall_each_other_at_once() throws Exception {
    try (OldKernel theirs = new OldKernel(other)) {
      kernel.closeDescriptor();
      theirs.closeDescriptor();
      CompletableFuture<Boolean> gate = new CompletableFuture<>();
      kernel.gate = gate;
      theirs.gate = gate;
      kernel.queuedPages.add(1);
      theirs.queuedPages.add(2);
      FutureTask<Long> here = openForWriting(vfs);
      FutureTask<Long> there = openForWriting(other.vfs);
      awaitThat("both recalls", () -> kernel.syncs.get() == 1 && theirs.syncs.get() == 1);
      assertThat(here.isDone() || there.isDone()).isFalse();

      gate.complete(true);

      vfs.handles().release(here.get());
      other.vfs.handles().release(there.get());
      assertThat(page(vfs, 2)).isEqualTo(random(2, PAGE));
      assertThat(page(other.vfs, 1)).isEqualTo(random(1, PAGE));
    }
  }

  private FutureTask<Long> openForWriting(Vfs opener) {
    FutureTask<Long> open =
        new FutureTask<>(() -> opener.handles().open(file, OpenMode.WRITE).handle());
    new Thread(open).start();
    return open;
  }

  @Test
  void a_mapped_writer_holds_no_lock_on_the_file() throws IOException {
    kernel.closeDescriptor();
    assertThat(other.namespace.locks().of(file)).isEmpty();
  }

  @Test
  void readers_clones_and_snapshots_on_the_same_host_get_the_queued_pages() throws IOException {
    kernel.queuedPages.add(1);
    assertThat(page(vfs, 1)).isEqualTo(random(1, PAGE));
    kernel.queuedPages.add(2);
    vfs.trees().drain(file);
    assertThat(page(other.vfs, 2)).isEqualTo(random(2, PAGE));
    kernel.queuedPages.add(3);
    vfs.trees().drainAll();
    assertThat(page(other.vfs, 3)).isEqualTo(random(3, PAGE));
    assertThat(kernel.syncs).hasValue(3);
  }

  @Test
  void a_create_that_finds_the_file_does_not_sync_because_the_kernel_has_locked_the_directory()
      throws IOException {
    vfs.handles().release(vfs.handles().openInLockedDirectory(file, OpenMode.READ).handle());

    assertThat(kernel.syncs).hasValue(0);
  }

  @Test
  void a_rename_does_not_sync_because_the_kernel_has_locked_the_file() throws IOException {
    vfs.entries().rename(root, name("mapped"), root, name("renamed"));
    assertThat(kernel.syncs).hasValue(0);
  }
}
