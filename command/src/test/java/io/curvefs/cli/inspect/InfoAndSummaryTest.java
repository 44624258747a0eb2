package io.curvefs.cli.inspect;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import io.curvefs.client.testing.LocalVolumeMount;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectKeys;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.net.URI;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.JsonNode;

/** Questions about files and trees. */
class InfoAndSummaryTest extends InspectionFixture {
  private static List<String> texts(JsonNode array) {
    return array.valueStream().map(JsonNode::asString).toList();
  }

  @Test
  void a_path_an_inode_and_an_object_lead_to_each_other() throws IOException {
    InodeId deep = directory(directory(root, "a"), "b");
    InodeId file = write(deep, "file", random(1, BLOCK + 1000));
    overwrite(file, BLOCK + 100, random(2, 50));
    mount.namespace.mutator().link(file, root, name("link"));
    cloneTo(file, deep, "clone");
    List<String> keys = keysOf(file);

    JsonNode byPath = curvefs("info", fileSystem, "a/b/file", "--json").json();
    assertThat(texts(byPath.get("paths"))).containsExactly("/a/b/file", "/link");
    assertThat(byPath.get("raft_group").asInt()).isEqualTo(reads.groupOf(file));
    assertThat(texts(byPath.get("metaservers")))
        .containsExactly(cluster.addresses().get(0).toString());
    assertThat(byPath.get("pieces").valueStream())
        .extracting(
            piece -> piece.get("offset_bytes").asInt(),
            piece -> piece.get("length_bytes").asInt(),
            piece -> piece.get("object").asString(),
            piece -> piece.get("object_offset_bytes").asInt())
        .containsExactly(
            tuple(0, BLOCK, keys.get(0), 0),
            tuple(BLOCK, 100, keys.get(1), 0),
            tuple(BLOCK + 100, 50, keys.get(2), 0),
            tuple(BLOCK + 150, 850, keys.get(1), 150));
    assertThat(curvefs("info", fileSystem, file, "--json").json()).isEqualTo(byPath);
    assertThat(curvefs("info", fileSystem, deep).out()).contains("/a/b\n", "directory");
    assertThat(curvefs("info", fileSystem, "/link", "--pieces", 1).out())
        .contains("3 more extents");

    String key = keys.get(1);
    for (String typed :
        List.of(key, "s3://bucket/" + key, key.substring(key.lastIndexOf('/') + 1))) {
      JsonNode byObject = curvefs("info", fileSystem, typed, "--json").json();
      assertThat(byObject.get("size_bytes").asInt()).isEqualTo(1000);
      assertThat(byObject.at("/files/0/paths/0").asString()).isEqualTo("/a/b/clone");
      assertThat(byObject.at("/files/1/inode").asLong()).isEqualTo(file.value());
      assertThat(byObject.at("/files/1/pieces/1/offset_bytes").asInt()).isEqualTo(BLOCK + 150);
    }
    assertThat(curvefs("info", fileSystem, leak(1)).out()).contains("none; 'curvefs gc");
  }

  @Test
  void what_is_in_the_trash_has_the_path_that_it_had() throws IOException {
    useTrash();
    InodeId gone = directory(directory(root, "a"), "gone");
    InodeId file = write(gone, "odd\nname", random(1, 10));
    vfs.entries().unlink(gone, name("odd\nname"));
    vfs.entries().removeDirectory(vfs.paths().child(root, name("a")), name("gone"));

    assertThat(curvefs("info", fileSystem, file).out())
        .contains("/a/gone/odd\\nname (in the trash)");
    assertThat(curvefs("summary", fileSystem, "--json").json().get("files").asInt()).isZero();
  }

  @Test
  void a_summary_counts_each_file_once_and_shows_the_largest_first() throws IOException {
    InodeId small = directory(root, "small");
    InodeId large = directory(root, "large");
    InodeId inner = directory(large, "inner");
    write(root, "top", random(1, 7));
    write(small, "file", random(1, 100));
    InodeId linked = write(directory(inner, "innermost"), "file", random(1, 1000));
    mount.namespace.mutator().link(linked, inner, name("link"));
    overwrite(write(large, "sparse", new byte[0]), 50_000, random(1, 10));
    vfs.entries().symlink(CALLER, large, name("symlink"), name("somewhere"));

    JsonNode all = curvefs("summary", fileSystem, "--depth", 2, "--json").json();
    assertThat(
            Stream.of(
                    "",
                    "/subdirectories/0",
                    "/subdirectories/0/subdirectories/0",
                    "/subdirectories/1")
                .map(all::at))
        .extracting(
            sums -> sums.get("path").asString(),
            sums -> sums.get("size_bytes").asInt(),
            sums -> sums.get("allocated_bytes").asInt(),
            sums -> sums.get("files").asInt(),
            sums -> sums.get("directories").asInt())
        .containsExactly(
            tuple("/", 51_117, 1117, 5, 4),
            tuple("/large", 51_010, 1010, 3, 2),
            tuple("/large/inner", 1000, 1000, 1, 1),
            tuple("/small", 100, 100, 1, 0));
    assertThat(all.at("/subdirectories/0/subdirectories/0/subdirectories")).isEmpty();
    assertThat(curvefs("summary", fileSystem, "--top", 1).out())
        .contains("/large", "(1 more in /)")
        .doesNotContain("/small");
    assertThat(curvefs("summary", fileSystem, "/top", "--json").json().get("size_bytes").asInt())
        .isEqualTo(7);
  }

  @Test
  void on_volumes_info_says_where_the_bytes_lie_and_objects_are_not_asked_for() throws IOException {
    String volumes = fileSystem + "-volumes";
    cluster.createVolumeFileSystem(volumes, 20, 256);
    byte[] content = random(1, 8192);
    try (LocalVolumeMount other = new LocalVolumeMount(cluster, volumes)) {
      long handle = other.vfs.handles().createOpen(CALLER, root, name("file"), 0644).handle();
      other.vfs.writes().writeFully(handle, 0, ByteBuffer.wrap(content));
      other.vfs.writes().flush(handle);
      other.vfs.handles().release(handle);
    }

    JsonNode piece = curvefs("info", volumes, "/file", "--json").json().at("/pieces/0");
    byte[] found = new byte[piece.get("length_bytes").asInt()];
    try (RandomAccessFile volume =
        new RandomAccessFile(URI.create(piece.get("volume").asString()).getPath(), "r")) {
      volume.seek(piece.get("volume_offset_bytes").asLong());
      volume.readFully(found);
    }
    assertThat(found).isEqualTo(content);
    assertThat(curvefs("summary", volumes, "--json").json().get("size_bytes").asInt())
        .isEqualTo(8192);
    assertThat(curvefs("fsck", volumes).out()).contains("no block has more than one owner");
    assertThat(curvefs("fsck", volumes, "--read").err()).contains("omit --read");
    assertThat(curvefs("gc", volumes).err()).contains("is on volumes");
    assertThat(curvefs("compact", volumes).err()).contains("volume defrag");
  }

  @Test
  void what_is_not_there_is_said_in_one_line() throws IOException {
    write(root, "file", new byte[0]);
    String foreign = ObjectKeys.block(UUID.randomUUID().toString(), 5, 0, 5);
    Map<List<String>, String> complaints =
        Map.of(
            List.of("info", fileSystem, "/file/below"), "has no /file/below",
            List.of("info", fileSystem, "0"), "has no inode 0",
            List.of("info", fileSystem, "9000000000000000000"), "has no inode",
            List.of("info", fileSystem, "99999999999999999999"), "has no inode",
            List.of("info", fileSystem, foreign), "does not belong to '" + fileSystem,
            List.of("info", "/"), "not in a CurveFS mount",
            List.of("summary", "nosuch"), "no file system 'nosuch'",
            List.of("summary", fileSystem, "--depth", "-1"), "--depth",
            List.of("compact", fileSystem, ""), "PATH is empty",
            List.of("gc", fileSystem, "--age", "soon"), "--age=soon");
    complaints.forEach(
        (command, complaint) -> {
          Said said = curvefs(command.toArray());
          assertThat(said.exit()).as("%s", command).isEqualTo(1);
          assertThat(said.err()).contains(complaint).hasLineCount(1);
        });
  }
}
