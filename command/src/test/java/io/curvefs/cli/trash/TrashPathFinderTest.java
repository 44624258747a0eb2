package io.curvefs.cli.trash;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.trash.TrashClient;
import io.curvefs.client.testing.Crowd;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.testing.LocalVolumeMount;
import io.curvefs.client.trash.TrashEntry;
import io.curvefs.client.trash.TrashPathFinder;
import io.curvefs.client.trash.TrashPurger;
import io.curvefs.client.trash.TrashRestorer;
import io.curvefs.client.trash.TrashScope;
import io.curvefs.client.trash.TrashTotals;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.trash.TrashRestoreJob;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.client.vfs.OpenMode;
import io.curvefs.client.vfs.OpenResult;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.SpaceCheck;
import io.curvefs.proto.TrashSelection;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/**
 * What was removed through a mount, found and brought back beside it; directories in all groups.
 */
@Timeout(120)
class TrashPathFinderTest {
  private static final CallerIdentity CALLER = new CallerIdentity(1000, 1000);
  private static final int DAY = 24 * 3600;

  /** More of one group than one request takes. */
  private static final int FILES = 600;

  private static LocalCluster cluster;
  private static int number;

  private String fileSystem;
  private LocalMount mount;
  private Vfs vfs;
  private InodeId root;
  private MetaClient meta;
  private TrashPathFinder tree;
  private final List<String> left = new ArrayList<>();

  @BeforeAll
  static void startCluster(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 1, 3);
    cluster.setTrash(DAY);
  }

  @AfterAll
  static void stopCluster() {
    cluster.close();
  }

  @BeforeEach
  void mount() throws IOException {
    fileSystem = "fs" + ++number;
    cluster.createFileSystem(fileSystem);
    mount = new LocalMount(cluster, fileSystem);
    vfs = mount.vfs;
    root = vfs.root();
    meta = cluster.connect(fileSystem);
    tree =
        new TrashPathFinder(new NamespaceClient(meta, MetaOptions.DEFAULTS), meta, TrashScope.ALL);
  }

  @AfterEach
  void unmount() throws IOException {
    meta.close();
    mount.close();
  }

  private static ByteString name(String text) {
    return ByteString.copyFromUtf8(text);
  }

  private TrashRestorer restorer() {
    return restorer(Instant.EPOCH);
  }

  private TrashRestorer restorer(Instant since) {
    TrashSelection selection =
        TrashSelection.newBuilder().setSinceMillis(since.toEpochMilli()).build();
    return new TrashRestoreJob(
            new NamespaceClient(meta, MetaOptions.DEFAULTS), meta, null, selection)
        .restorer(
            new TreeJobContext(JobCaller.ROOT, root, 1),
            tree,
            (path, reason) -> left.add(path.toStringUtf8() + " " + reason));
  }

  private InodeId directory(InodeId parent, String name) throws IOException {
    return vfs.entries().make(CALLER, parent, name(name), FileType.DIRECTORY, 0755, 0).id();
  }

  private static void write(Vfs vfs, InodeId parent, String file, byte[] content)
      throws IOException {
    OpenResult opened = vfs.handles().createOpen(CALLER, parent, name(file), 0644);
    assertThat(vfs.writes().write(opened.handle(), 0, ByteBuffer.wrap(content)))
        .isEqualTo(content.length);
    vfs.writes().flush(opened.handle());
    vfs.handles().release(opened.handle());
  }

  private void write(InodeId parent, String file, String content) throws IOException {
    write(vfs, parent, file, content.getBytes(StandardCharsets.UTF_8));
  }

  private static String read(Vfs vfs, InodeId inode) throws IOException {
    OpenResult opened = vfs.handles().open(inode, OpenMode.READ);
    try {
      ByteBuffer content = ByteBuffer.allocate((int) vfs.attributes().get(inode).length());
      while (content.hasRemaining()) {
        assertThat(vfs.reads().read(opened.handle(), content.position(), content)).isPositive();
      }
      return ByteString.copyFrom(content.flip()).toStringUtf8();
    } finally {
      vfs.handles().release(opened.handle());
    }
  }

  /** Every path below a directory, with what is to come back: the inode and its content. */
  private Map<String, String> whole(InodeId directory, String path) throws IOException {
    Map<String, String> found = new TreeMap<>();
    ByteString after = ByteString.EMPTY;
    NamespaceClient.PageWithAttributes page;
    mount.namespace.invalidateAll();
    do {
      page = mount.namespace.listWithAttributes(directory, after);
      for (NamespaceClient.EntryWithAttributes entry : page.entries()) {
        after = entry.name();
        String at = path + "/" + entry.name().toStringUtf8();
        Attributes inode = entry.attributes();
        String content = inode.isRegular() && inode.length() > 0 ? read(vfs, inode.id()) : "";
        found.put(at, inode.id() + " " + inode.nlink() + " " + inode.mode() + " " + content);
        if (inode.isDirectory()) {
          found.putAll(whole(inode.id(), at));
        }
      }
    } while (!page.last());
    return found;
  }

  /** As rm -rf does. */
  private void removeAll(InodeId parent, String name) throws Exception {
    InodeId directory = vfs.paths().child(parent, name(name));
    NamespaceClient.PageWithAttributes page;
    do {
      mount.namespace.invalidateAll();
      page = mount.namespace.listWithAttributes(directory, ByteString.EMPTY);
      List<ByteString> others = new ArrayList<>();
      for (NamespaceClient.EntryWithAttributes entry : page.entries()) {
        if (entry.attributes().isDirectory()) {
          removeAll(directory, entry.name().toStringUtf8());
        } else {
          others.add(entry.name());
        }
      }
      Crowd.make(others.size(), i -> vfs.entries().unlink(directory, others.get(i)));
    } while (!page.last());
    vfs.entries().removeDirectory(parent, name(name));
    while (new TrashClient(meta).named(parent, name(name)).isEmpty()) {
      Thread.sleep(5); // one raft group hears of it a moment after the other has answered
    }
  }

  /**
   * Directories two deep, enough for all groups, with a file in each.
   *
   * @param files more, in the uppermost one
   */
  private InodeId makeTree(int files) throws Exception {
    InodeId top = directory(root, "tree");
    for (int i = 0; i < 8; i++) {
      InodeId one = directory(top, "d" + i);
      write(one, "f", "content " + i);
      write(directory(one, "deeper"), "g", "deeper " + i);
    }
    vfs.entries().symlink(CALLER, top, name("link"), name("d1/f"));
    Crowd.make(
        files, i -> vfs.entries().make(CALLER, top, name("n" + i), FileType.REGULAR, 0600, 0));
    return top;
  }

  private List<String> listed(String path) throws IOException {
    List<String> listed = new ArrayList<>();
    tree.visitBelow(
        name(path), same -> same.forEach(removed -> listed.add(removed.path().toStringUtf8())));
    return listed;
  }

  @Test
  @Tag("extended")
  void entries_deleted_before_the_given_time_stay_in_the_trash() throws Exception {
    InodeId top = makeTree(0);
    write(vfs.paths().child(top, name("d1")), "rotated", "old");
    vfs.entries().unlink(vfs.paths().child(top, name("d1")), name("rotated"));
    removeAll(top, "d2");
    Instant since = tree.at(name("/tree/d2")).get(0).deleted().plusMillis(1);
    Thread.sleep(2);
    Map<String, String> before = whole(root, "");
    removeAll(root, "tree");

    restorer(since).restore(tree.at(name("/tree")).get(0), root);

    assertThat(whole(root, "")).isEqualTo(before);
    assertThat(listed("/tree")).containsExactlyInAnyOrder("/tree/d1/rotated", "/tree/d2");
  }

  @Test
  @Tag("extended")
  void a_removed_tree_is_one_thing_and_comes_back_as_it_was() throws Exception {
    makeTree(FILES);
    Map<String, String> before = whole(root, "");
    assertThat(before).hasSize(1 + 8 * 4 + 1 + FILES);
    removeAll(root, "tree");
    assertThat(whole(root, "")).isEmpty();

    assertThat(listed("/")).containsExactly("/tree");
    TrashEntry top = tree.at(name("/tree/")).get(0);
    assertThat(tree.totals(top)).isEqualTo(new TrashTotals(FILES + 8 * 2 + 1, 1 + 8 * 2, 8 * 17));
    TrashRestorer restorer = restorer();
    restorer.restore(top, top.parent());

    assertThat(whole(root, "")).isEqualTo(before);
    assertThat(restorer.restored())
        .isEqualTo(new TrashTotals(FILES + 8 * 2 + 1, 1 + 8 * 2, 8 * 17));
    assertThat(left).isEmpty();
    assertThat(listed("/")).isEmpty();
  }

  @Test
  @Tag("extended")
  void who_was_interrupted_gets_the_rest() throws Exception {
    InodeId top = makeTree(20);
    Map<String, String> before = whole(root, "");
    removeAll(root, "tree");
    // What a killed restorer has done: the directory, and one in it.
    new TrashClient(meta).restore(root, List.of(top));
    new TrashClient(meta).restore(top, List.of(tree.at(name("/tree/d3")).get(0).id()));

    assertThat(tree.at(name("/tree"))).isEmpty();
    assertThat(listed("/tree")).contains("/tree/d2", "/tree/d3/f").doesNotContain("/tree/d2/f");
    assertThat(listed("/tree/d3")).containsExactly("/tree/d3/deeper", "/tree/d3/f");
    TrashRestorer restorer = restorer();
    tree.visitBelow(name("/tree"), same -> restorer.restore(same.get(0), same.get(0).parent()));
    assertThat(whole(root, "")).isEqualTo(before);
  }

  @Test
  void each_version_that_another_file_was_renamed_over_is_kept() throws Exception {
    for (String version : List.of("one", "two", "three")) {
      write(root, "new", version);
      vfs.entries().rename(root, name("new"), root, name("f"));
    }
    List<TrashEntry> versions = tree.at(name("/f"));
    assertThat(versions).hasSize(2);
    assertThat(versions.get(0).inode().getTrashed().getTime())
        .isGreaterThanOrEqualTo(versions.get(1).inode().getTrashed().getTime());
    TrashRestorer restorer = restorer();
    restorer.restore(versions.get(0), root);
    assertThat(left).containsExactly("/f EEXIST");

    InodeId old = directory(root, "old");
    restorer.restore(versions.get(0), tree.directory(name("/old")));
    assertThat(read(vfs, vfs.paths().child(old, name("f")))).isEqualTo("two");
    assertThat(read(vfs, vfs.paths().child(root, name("f")))).isEqualTo("three");
  }

  @Test
  @Tag("extended")
  void a_name_that_is_taken_keeps_no_other_from_coming_back() throws Exception {
    InodeId top = makeTree(20);
    removeAll(root, "tree");
    new TrashClient(meta).restore(root, List.of(top));
    write(top, "n7", "new");
    TrashRestorer restorer = restorer();
    tree.visitBelow(name("/tree"), same -> restorer.restore(same.get(0), top));

    assertThat(left).containsExactly("/tree/n7 EEXIST");
    assertThat(whole(root, "")).hasSize(1 + 8 * 4 + 1 + 20);
    assertThat(read(vfs, vfs.paths().child(top, name("n7")))).isEqualTo("new");
    assertThat(listed("/")).containsExactly("/tree/n7");
  }

  @Test
  void what_was_removed_in_a_removed_directory_comes_back_elsewhere_or_after_it() throws Exception {
    InodeId top = directory(root, "d");
    write(top, "f", "content");
    removeAll(root, "d");
    TrashEntry file = tree.at(name("/d/f")).get(0);
    TrashRestorer restorer = restorer();
    restorer.restore(file, file.parent());
    assertThat(left).containsExactly("/d/f ESTALE");
    assertThatThrownBy(() -> tree.directory(name("/d")))
        .isInstanceOfSatisfying(
            ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.ENOENT));

    restorer.restore(file, root);
    assertThat(read(vfs, vfs.paths().child(root, name("f")))).isEqualTo("content");
  }

  @Test
  void an_entry_whose_directory_was_purged_is_restored_by_its_listed_path() throws Exception {
    write(directory(root, "d"), "f", "content");
    removeAll(root, "d");
    new TrashClient(meta).empty(List.of(tree.at(name("/d")).get(0).inode()));
    assertThat(listed("/")).containsExactly("?/f");

    restorer().restore(tree.at(name("?/f")).get(0), root);

    assertThat(read(vfs, vfs.paths().child(root, name("f")))).isEqualTo("content");
  }

  @Test
  void a_file_in_the_trash_is_read_on_by_who_has_it_open_and_opened_by_nobody() throws Exception {
    write(root, "f", "content");
    InodeId inode = vfs.paths().child(root, name("f"));
    OpenResult opened = vfs.handles().open(inode, OpenMode.READ);
    vfs.entries().unlink(root, name("f"));
    ByteBuffer content = ByteBuffer.allocate(7);
    assertThat(vfs.reads().read(opened.handle(), 0, content)).isEqualTo(7);
    try (LocalMount other = new LocalMount(cluster, fileSystem)) {
      assertThatThrownBy(() -> other.vfs.handles().open(inode, OpenMode.READ))
          .isInstanceOfSatisfying(
              ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.ENOENT));
    }
    vfs.handles().release(opened.handle());
  }

  @Test
  void what_is_let_go_does_not_come_back_and_later_things_stay() throws Exception {
    write(root, "f", "content");
    vfs.entries().unlink(root, name("f"));
    TrashEntry first = tree.at(name("/f")).get(0);
    long until = first.inode().getTrashed().getTime();
    TrashPurger early = new TrashPurger(new TrashClient(meta), until - 1, false);
    early.add(first);
    assertThat(early.finish()).isEqualTo(TrashTotals.NONE);
    assertThat(listed("/")).hasSize(1);

    TrashPurger emptier = new TrashPurger(new TrashClient(meta), until, false);
    emptier.add(first);
    assertThat(emptier.finish()).isEqualTo(new TrashTotals(1, 0, 7));
    assertThat(listed("/")).isEmpty();
    restorer().restore(first, root);
    assertThat(left).containsExactly("/f ENOENT");
  }

  @Test
  @Tag("extended")
  void a_full_volume_takes_new_bytes_and_gives_up_the_oldest_in_the_trash() throws Exception {
    String full = fileSystem + "-full";
    cluster.createVolumeFileSystem(full, 4, 41);
    byte[] content = new byte[15 << 20];
    new Random(5).nextBytes(content);
    try (LocalVolumeMount other = new LocalVolumeMount(cluster, full)) {
      InodeId home = other.vfs.root();
      write(other.vfs, home, "old", content);
      other.meta.opens().reportNow();
      other.vfs.entries().unlink(home, name("old"));
      // In another raft group, so that its blocks have to be lent.
      InodeId away;
      int directories = 0;
      do {
        away =
            other
                .vfs
                .entries()
                .make(CALLER, home, name("d" + directories++), FileType.DIRECTORY, 0755, 0)
                .id();
      } while (other.meta.groupOf(away).equals(other.meta.groupOf(home)));
      write(other.vfs, away, "new", content);
      InodeId group = away;
      cluster.inHaste(() -> write(other.vfs, group, "newer", content));

      assertThat(new TrashClient(other.meta).named(home, name("old"))).isEmpty();
      String seen = read(other.vfs, other.vfs.paths().child(away, name("newer")));
      assertThat(seen.equals(ByteString.copyFrom(content).toStringUtf8())).isTrue();
    }
    for (SpaceCheck check : cluster.checkSpace(full)) {
      assertThat(check.getProblemsList()).isEmpty();
    }
  }
}
