package io.curvefs.client.meta.namespace;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.client.vfs.OpenResult;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.FileType;
import io.curvefs.slice.SmallHoles;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The read of many files' attributes and extents at once. */
@Timeout(120)
@Tag("extended")
class ManyFilesTest {
  private static final CallerIdentity CALLER = new CallerIdentity(0, 0);

  private static LocalCluster cluster;
  private static int number;

  private LocalMount mount;
  private NamespaceClient namespace;

  @BeforeAll
  static void startCluster(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 1, 3);
  }

  @AfterAll
  static void stopCluster() {
    cluster.close();
  }

  @BeforeEach
  void mount() throws IOException {
    String fileSystem = "fs" + ++number;
    cluster.createFileSystem(fileSystem);
    mount = new LocalMount(cluster, fileSystem);
    namespace = new NamespaceClient(mount.meta, MetaOptions.DEFAULTS);
  }

  @AfterEach
  void unmount() throws IOException {
    mount.close();
  }

  private InodeId file(InodeId directory, String name, long... oneByteAt) throws IOException {
    OpenResult opened =
        mount.vfs.handles().createOpen(CALLER, directory, ByteString.copyFromUtf8(name), 0644);
    for (long at : oneByteAt) {
      mount.vfs.writes().write(opened.handle(), at, ByteBuffer.wrap(new byte[] {1}));
    }
    mount.vfs.writes().flush(opened.handle());
    InodeId inode = mount.vfs.handles().inodeOf(opened.handle());
    mount.vfs.handles().release(opened.handle());
    return inode;
  }

  @Test
  void many_files_of_a_directory_are_one_request_and_what_is_gone_is_left_out() throws IOException {
    List<InodeId> files = new ArrayList<>();
    for (int i = 0; i < 50; i++) {
      files.add(file(InodeId.ROOT, "f" + i, i));
    }
    mount.meta.opens().reportNow(); // what is known to be closed goes with its name
    mount.vfs.entries().unlink(InodeId.ROOT, ByteString.copyFromUtf8("f7"));
    double before = mount.requests("GET_FILES");

    List<FileChunks> found = namespace.files(files, 2);

    assertThat(mount.requests("GET_FILES") - before).isEqualTo(1);
    assertThat(found).hasSize(49);
    for (FileChunks file : found) {
      assertThat(file.getChunksKnown()).isEqualTo(2);
      assertThat(file.getChunksList()).hasSize(1);
      assertThat(file.getChunks(0).getChunk().getExtents(0).getChunkOffset())
          .isEqualTo((int) file.getInode().getLength() - 1);
    }
    assertThat(namespace.lastCached(files.get(3))).as("attributes are remembered").isNotNull();
  }

  @Test
  void a_listing_that_was_walked_ahead_is_used_only_while_all_of_it_is_known() throws IOException {
    for (int i = 0; i < 50; i++) {
      file(InodeId.ROOT, "f" + i, 0);
    }
    Duration hour = Duration.ofHours(1);
    NamespaceClient patient =
        new NamespaceClient(
            mount.meta, new MetaOptions(hour, hour, Duration.ZERO, hour, Duration.ofMinutes(1)));
    patient.listWithAttributes(InodeId.ROOT, ByteString.EMPTY);
    double before = mount.requests("LIST_DIRECTORY");
    patient.list(InodeId.ROOT, ByteString.EMPTY, patient.beginListing());
    assertThat(mount.requests("LIST_DIRECTORY") - before).isZero();

    patient.invalidateName(InodeId.ROOT, ByteString.copyFromUtf8("f7"));
    double lookups = mount.requests("LOOKUP");
    patient.list(InodeId.ROOT, ByteString.EMPTY, patient.beginListing());
    assertThat(mount.requests("LIST_DIRECTORY") - before).isEqualTo(1);
    for (int i = 0; i < 50; i++) {
      patient.attributes(patient.child(InodeId.ROOT, ByteString.copyFromUtf8("f" + i)));
    }
    assertThat(mount.requests("LOOKUP")).isEqualTo(lookups);
  }

  @Test
  void files_of_several_groups_are_asked_of_each() throws IOException {
    List<InodeId> files = new ArrayList<>();
    for (int i = 0; i < 30; i++) {
      InodeId directory =
          mount
              .vfs
              .entries()
              .make(
                  CALLER,
                  InodeId.ROOT,
                  ByteString.copyFromUtf8("d" + i),
                  FileType.DIRECTORY,
                  0755,
                  0)
              .id();
      files.add(file(directory, "f", 0));
    }
    double before = mount.requests("GET_FILES");

    assertThat(namespace.files(files, 1)).hasSize(30);
    assertThat(mount.requests("GET_FILES") - before).isBetween(2.0, 3.0);
  }

  @Test
  void only_the_chunks_that_were_asked_for_come() throws IOException {
    InodeId sparse = file(InodeId.ROOT, "sparse", 0, 64L << 20, 192L << 20);

    FileChunks two = namespace.files(List.of(sparse), 2).get(0);
    FileChunks all = namespace.files(List.of(sparse), 4).get(0);

    assertThat(two.getChunksList()).extracting(chunk -> chunk.getIndex()).containsExactly(0, 1);
    assertThat(all.getChunksList()).extracting(chunk -> chunk.getIndex()).containsExactly(0, 1, 3);
  }

  @Test
  void files_of_too_many_extents_for_one_answer_come_in_several() throws IOException {
    long[] scattered = new long[12_000];
    for (int i = 0; i < scattered.length; i++) {
      scattered[i] = i * (SmallHoles.BYTES_MAX + 2L); // compaction would fill smaller holes
    }
    List<InodeId> files = new ArrayList<>();
    for (int i = 0; i < 4; i++) {
      files.add(file(InodeId.ROOT, "scattered" + i, scattered));
    }
    double before = mount.requests("GET_FILES");

    List<FileChunks> found = namespace.files(files, 1);

    Set<Long> ids = found.stream().map(file -> file.getInode().getId()).collect(Collectors.toSet());
    assertThat(ids).hasSize(4);
    assertThat(found)
        .extracting(file -> file.getChunks(0).getChunk().getExtentsCount())
        .containsOnly(scattered.length);
    assertThat(mount.requests("GET_FILES") - before).isEqualTo(2);
  }
}
