package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.testing.LocalMount;
import io.curvefs.id.InodeId;
import io.curvefs.proto.SetAttributes;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Files that are written through shared mappings. The tests play the part of the kernel. */
class MappedFilesTest extends OnLocalMount {
  private static final int PAGE = 4096;
  private static final int LENGTH = 16 * PAGE;

  private final List<InodeId> writtenBack = new ArrayList<>();
  private LocalMount other;
  private long handle;
  private InodeId file;

  @BeforeEach
  void mapNewFile() throws IOException {
    other = new LocalMount(cluster, fileSystem);
    handle = vfs.handles().createOpen(CALLER, root, name("mapped"), 0644).handle();
    file = vfs.handles().inodeOf(handle);
    vfs.handles().allowMapping(handle);
    vfs.attributes().set(SetAttributes.newBuilder().setInode(file.value()).setLength(LENGTH));
  }

  @AfterEach
  void unmap() throws IOException {
    vfs.handles().release(handle);
    other.close();
  }

  /** Has the kernel keep a dirty page until the mount asks for it. */
  private void dirtySecondPage() {
    vfs.setPageWriteBack(
        inode -> {
          writtenBack.add(inode);
          try {
            vfs.writes().writePages(handle, PAGE, random(1, PAGE), true);
          } catch (IOException e) {
            throw new UncheckedIOException(e);
          }
        });
  }

  private ByteBuffer secondPageElsewhere() throws IOException {
    return read(other.vfs, file, PAGE, PAGE);
  }

  @Test
  void pages_that_are_written_back_after_close_are_committed_before_the_reply() throws IOException {
    vfs.writes().flushOnClose(handle);
    vfs.writes().writePages(handle, PAGE, random(1, PAGE), true);
    assertThat(secondPageElsewhere()).isEqualTo(random(1, PAGE));
  }

  @Test
  void a_dirty_page_is_not_reported_as_a_hole() throws IOException {
    dirtySecondPage();
    assertThat(vfs.space().seek(file, 0, false)).isEqualTo(PAGE);
    assertThat(vfs.space().seek(file, PAGE, false)).isEqualTo(PAGE);
    assertThat(writtenBack).as("only an answer with a hole needs the pages").hasSize(1);
  }

  @Test
  void a_reader_that_opens_a_sparse_file_sees_blocks_for_its_dirty_pages() throws IOException {
    dirtySecondPage();
    vfs.handles().release(vfs.handles().open(file, OpenMode.READ).handle());
    assertThat(vfs.attributes().get(file).occupiedBytes()).isPositive();
  }

  @Test
  void a_clone_has_the_dirty_pages() throws IOException {
    dirtySecondPage();
    vfs.trees().drain(file);
    assertThat(secondPageElsewhere()).isEqualTo(random(1, PAGE));
  }

  @Test
  void a_snapshot_has_the_dirty_pages_and_leaves_other_files_cached() throws IOException {
    dirtySecondPage();
    long log = vfs.handles().createOpen(CALLER, root, name("log"), 0644).handle();
    assertThat(vfs.trees().drainAll()).isEmpty();
    vfs.handles().release(log);
    assertThat(secondPageElsewhere()).isEqualTo(random(1, PAGE));
    assertThat(writtenBack).containsExactly(file);
  }
}
