package io.curvefs.client.tree.control;

import static io.curvefs.id.InodeId.ROOT;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.MountPoints;
import io.curvefs.client.caller.MountPoints.Access;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.text.MountInfoLine;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.TreeRequest;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Iterator;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("extended")
class CallerMountsTest {
  private static final String CONTAINER = "2 1 0:9 /tree /data rw";

  private static LocalCluster cluster;
  private static LocalMount mount;
  private static CallerMounts mounts;
  private static InodeId tree;

  @BeforeAll
  static void createTree(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 1, 1);
    cluster.createFileSystem("fs");
    mount = new LocalMount(cluster, "fs");
    mounts = new CallerMounts(mount.namespace, ROOT);
    mounts.setDevice("0:9");
    tree = make(ROOT, "tree", FileType.DIRECTORY);
    make(make(tree, "a", FileType.DIRECTORY), "file", FileType.REGULAR);
    make(tree, "b", FileType.DIRECTORY);
    make(tree, "c - \n\\", FileType.DIRECTORY);
  }

  @AfterAll
  static void unmount() throws IOException {
    mount.close();
    cluster.close();
  }

  private static InodeId make(InodeId parent, String name, FileType type) throws IOException {
    return mount
        .vfs
        .entries()
        .make(new CallerIdentity(0, 0), parent, bytes(name), type, 0755, 0)
        .id();
  }

  private static ByteString bytes(String text) {
    return ByteString.copyFromUtf8(text);
  }

  private static List<MountInfoLine> table(String... lines) {
    return MountInfoLine.parseAll(
        String.join(" - type source rw\n", lines) + " - type source rw\n");
  }

  private static Stream<String> denied(Access needed, String... lines) throws IOException {
    return paths(mounts.of(() -> table(lines)), needed);
  }

  private static Stream<String> paths(MountPoints points, Access needed) {
    return points.below(tree, needed).stream().map(ByteString::toStringUtf8);
  }

  @Test
  void mounts_on_a_bound_subdirectory_cover_its_files_and_directories() throws IOException {
    assertThat(
            denied(
                Access.READ,
                CONTAINER,
                "3 2 0:1 /null /data/a/file rw",
                "4 2 0:2 / /data/c\\040-\\040\\012\\134 rw",
                "5 2 0:3 / /data/removed rw",
                "6 1 0:4 / /data/b rw")) // under the bind mount, and not on it
        .containsExactly("a/file", "c - \n\\");
  }

  @Test
  void a_directory_that_is_bound_onto_itself_keeps_the_access_of_its_topmost_mount()
      throws IOException {
    String[] lines = {CONTAINER, "3 2 0:9 /tree/a /data/a ro,nosuid", "4 2 0:9 /tree/b /data/b rw"};
    assertThat(denied(Access.READ, lines)).isEmpty();
    assertThat(denied(Access.WRITE, lines)).containsExactly("a");
    assertThat(denied(Access.ALL, lines)).containsExactly("a", "b");
    assertThat(denied(Access.READ, CONTAINER, lines[1], "5 3 0:2 / /data/a rw"))
        .containsExactly("a");
    assertThat(denied(Access.READ, CONTAINER, "3 2 0:9 /tree/b /data/a rw")).containsExactly("a");
  }

  @Test
  void the_mount_points_of_all_bind_mounts_count() throws IOException {
    assertThat(
            denied(
                Access.READ,
                CONTAINER,
                "3 1 0:9 / / ro",
                "4 3 0:2 / /tree/b rw",
                "5 2 0:9 /tree/b /data/b rw"))
        .containsExactly("b");
  }

  @Test
  void a_rename_during_the_lookups_does_not_lose_a_mount_point() throws IOException {
    List<MountInfoLine> renamed = table(CONTAINER, "3 2 0:2 / /data/a/file rw");
    Iterator<List<MountInfoLine>> tables =
        List.of(table(CONTAINER, "3 2 0:2 / /data/old/file rw"), renamed, renamed).iterator();

    assertThat(paths(mounts.of(tables::next), Access.READ)).containsExactly("a/file");
  }

  @Test
  void a_table_without_the_mount_is_rejected() {
    assertThatThrownBy(() -> denied(Access.READ, "3 2 0:2 / /a rw"))
        .hasMessageContaining("bind-mount the directory");
  }

  @Test
  void the_lists_of_both_releases_serve_a_caller_in_another_pid_namespace() throws IOException {
    TreeRequest.Builder request = TreeRequest.newBuilder().addMountPoints(bytes("tree/a"));
    request.getRollBackBuilder().setSource(bytes("tree")).addMountPoints(bytes("b"));

    assertThat(paths(mounts.listedIn(request.build(), ROOT, null), Access.READ))
        .containsExactly("a", "b");
  }
}
