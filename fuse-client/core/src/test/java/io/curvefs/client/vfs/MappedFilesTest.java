package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.testing.LocalMount;
import io.curvefs.id.InodeId;
import io.curvefs.proto.SetAttributes;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Files that are written through shared mappings. The tests play the part of the kernel. */
class MappedFilesTest extends OnLocalMount {
  private static final int PAGE = 4096;
  private static final int LENGTH = 64 * PAGE;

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
    mount.kernel.onDropPages =
        (inode, from) -> {
          writtenBack.add(inode);
          try {
            vfs.writes().writePages(handle, PAGE, random(1, PAGE), true);
          } catch (IOException e) {
            throw new UncheckedIOException(e);
          }
        };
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
  void the_padding_of_a_page_does_not_undo_another_hosts_truncation() throws IOException {
    other.vfs.attributes().set(SetAttributes.newBuilder().setInode(file.value()).setLength(4));
    mount.namespace.freshAttributes(file);

    vfs.writes().writePages(handle, 0, ByteBuffer.allocate(PAGE).put(0, (byte) 1), true);
    vfs.writes().writePages(handle, PAGE, ByteBuffer.allocate(PAGE), true);
    vfs.writes().flush(handle);

    assertThat(other.namespace.freshAttributes(file).length()).isEqualTo(4);
    assertThat(contentElsewhere(4)).containsExactly(1, 0, 0, 0);
  }

  /** One host's cached pages of the file. */
  private static final class Mapping {
    final Vfs vfs;
    final long handle;
    final byte[] pages = new byte[LENGTH];

    Mapping(Vfs vfs, long handle) throws IOException {
      this.vfs = vfs;
      this.handle = handle;
      vfs.handles().allowMapping(handle);
      vfs.reads().readPages(handle, 0, ByteBuffer.wrap(pages));
    }

    void writeBack(int length) throws IOException {
      vfs.writes().writePages(handle, 0, ByteBuffer.wrap(pages, 0, length), false);
    }

    void sync(int length) throws IOException {
      writeBack(length);
      vfs.writes().flush(handle);
    }
  }

  private void writeElsewhere(long offset, byte[] content) throws IOException {
    long theirs = other.vfs.handles().open(file, OpenMode.WRITE).handle();
    other.vfs.writes().write(theirs, offset, ByteBuffer.wrap(content));
    other.vfs.handles().release(theirs);
  }

  private byte[] contentElsewhere(int length) throws IOException {
    return read(other.vfs, file, 0, length).array();
  }

  @ParameterizedTest
  @CsvSource({"256, 8192", "3072, 262144", "131000, 262144"})
  void two_hosts_fill_alternate_rows(int rowBytes, int length) throws IOException {
    long theirs = other.vfs.handles().open(file, OpenMode.WRITE).handle();
    List<Mapping> hosts = List.of(new Mapping(vfs, handle), new Mapping(other.vfs, theirs));
    byte[] expected = random(2, length).array();
    for (int at = 0; at < length; at += 4) {
      expected[at] = 0; // as in many floats
    }
    for (int pass = 0; pass < 2; pass++) {
      for (int row = 0; row * rowBytes < length; row++) {
        int at = row * rowBytes;
        if (row / 2 % 2 == pass) {
          byte[] pages = hosts.get(row % 2).pages;
          System.arraycopy(expected, at, pages, at, Math.min(rowBytes, length - at));
        }
      }
      for (Mapping host : hosts) {
        host.writeBack(length); // before either knows of the other
      }
      for (Mapping host : hosts) {
        host.vfs.writes().flush(host.handle);
      }
    }
    other.vfs.handles().release(theirs);
    assertThat(Arrays.mismatch(contentElsewhere(length), expected)).isEqualTo(-1);
  }

  @Test
  void one_host_stores_whole_pages_whatever_they_hold() throws IOException {
    Mapping mapping = new Mapping(vfs, handle);
    for (int pass = 1; pass <= 2; pass++) {
      for (int at = pass; at < LENGTH; at += 1000) {
        mapping.pages[at] = 1;
      }
      mapping.sync(LENGTH);
    }
    assertThat(mount.namespace.chunks(file, 0, 1).getChunks(0).getChunk().getExtentsCount())
        .isLessThanOrEqualTo(2);
    assertThat(contentElsewhere(LENGTH)).isEqualTo(mapping.pages);
  }

  @ParameterizedTest
  @CsvSource({"4096", "262144"})
  void unchanged_pages_overwrite_nothing(int length) throws IOException {
    Mapping mapping = new Mapping(vfs, handle);
    writeElsewhere(0, random(3, length).array());
    mapping.sync(length);
    assertThat(contentElsewhere(length)).isEqualTo(random(3, length).array());
  }

  @ParameterizedTest
  @CsvSource({"4096", "16384", "65536"})
  void the_padding_of_the_last_page_overwrites_nothing_when_the_file_grows(int pageBytes)
      throws IOException {
    vfs.attributes().set(SetAttributes.newBuilder().setInode(file.value()).setLength(100));
    byte[] page = new byte[pageBytes];
    vfs.reads().readPages(handle, 0, ByteBuffer.wrap(page));
    vfs.writes().write(handle, pageBytes, ByteBuffer.allocate(1));
    vfs.writes().flush(handle);
    writeElsewhere(pageBytes - 1, new byte[] {2});

    page[0] = 1;
    vfs.writes().writePages(handle, 0, ByteBuffer.wrap(page), true);
    vfs.writes().flush(handle);

    byte[] stored = contentElsewhere(pageBytes);
    assertThat(new byte[] {stored[0], stored[pageBytes - 1]}).containsExactly(1, 2);
  }

  @ParameterizedTest
  @CsvSource({"mapping", "write", "truncate", "punch"})
  void a_value_that_returns_is_stored_again(String zeroedBy) throws IOException {
    Mapping mapping = new Mapping(vfs, handle);
    writeElsewhere(LENGTH - 1, new byte[] {1});
    mapping.pages[9] = 7;
    mapping.sync(PAGE);

    mapping.pages[9] = 0;
    switch (zeroedBy) {
      case "mapping" -> mapping.writeBack(PAGE);
      case "write" -> vfs.writes().write(handle, 9, ByteBuffer.allocate(1));
      case "punch" -> vfs.space().punchHole(handle, 9, 1);
      default -> {
        for (int length : new int[] {9, LENGTH}) {
          vfs.attributes().set(SetAttributes.newBuilder().setInode(file.value()).setLength(length));
        }
      }
    }
    vfs.writes().flush(handle);
    assertThat(contentElsewhere(PAGE)).isEqualTo(new byte[PAGE]);

    mapping.pages[9] = 7;
    mapping.sync(PAGE);
    assertThat(contentElsewhere(PAGE)[9]).isEqualTo((byte) 7);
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
