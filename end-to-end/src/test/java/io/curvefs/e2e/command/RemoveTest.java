package io.curvefs.e2e.command;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** {@code curvefs remove} through the kernel. Each test has a directory of its own. */
@Tag("volumes")
@Timeout(300)
@Tag("extended")
class RemoveTest {
  private static final String LIST = "find . -mindepth 1 -printf '%P\\n' | LC_ALL=C sort | xargs";

  private static Cluster cluster;

  /** Its kernel caches for longer than the tests run. */
  private static Mount one;

  private static Mount other;

  @BeforeAll
  static void mount() {
    cluster = SharedCluster.get();
    one = cluster.unmounted(SharedCluster.newFileSystem(), "entry_timeout=600", "attr_timeout=600");
    other = cluster.unmounted(one.fileSystem());
    Mount.mountAll(one, other);
  }

  @AfterAll
  static void unmount() {
    Mount.unmountAll(one, other);
  }

  private static Shell.Result remove(Object... arguments) {
    return InProcessCommand.curvefs(
        Stream.concat(Stream.of("remove"), Stream.of(arguments)).toArray());
  }

  @Test
  void a_tree_goes_while_links_and_open_files_keep_their_data() throws IOException {
    Shell.bash(
        one.root(),
"""
mkdir -p all/{tree/{a/b,empty,$'d\\xe9'},outside}; cd all
echo kept > outside/target; echo linked > outside/link; echo here > tree/a/here
echo there > tree/a/b/there; touch $'tree/d\\xe9/\\xff'; mkfifo tree/pipe
ln outside/link tree/a/link; ln -s ../outside tree/symlink; ln -s outside top
stat outside/link tree/a/b/there; ls -lR
""");
    try (InputStream here = Files.newInputStream(one.path("all/tree/a/here"));
        InputStream there = Files.newInputStream(other.path("all/tree/a/b/there"))) {
      JsonNode result =
          JsonMapper.shared()
              .readTree(
                  remove("--json", one.path("all/tree"), one.path("all/top") + "/").ok().out());
      assertThat(
              Stream.of("files", "directories", "bytes", "errors")
                  .map(key -> result.get(key).asLong()))
          .containsExactly(7L, 5L, 11L, 0L);
      assertThat(here).hasContent("here");
      assertThat(there).hasContent("there");
    }
    assertThat(
            Shell.bash(
                one.path("all"),
                "test ! -e tree; test ! -L top; stat -c %h . outside/link; cat outside/*"))
        .isEqualTo("3\n1\nlinked\nkept\n");
    assertThat(Shell.tryBash(other.path("all"), "cat tree/a/b/there").exit()).isOne();
    assertThat(Shell.bash(other.path("all"), LIST))
        .isEqualTo("outside outside/link outside/target\n");
  }

  @Test
  void a_caller_without_privileges_removes_exactly_what_rm_removes() {
    Shell.bash(
        one.root(),
"""
for tree in rights/{ours,rm}; do (
  mkdir -p $tree/{open,readonly/sub,unreadable,unsearchable,sticky/{mine,theirs},group,acl,denied,closed}
  cd $tree; touch {open,readonly,readonly/sub,unreadable,unsearchable,group,acl,denied}/f
  touch sticky/{own,foreign,mine/f,theirs/f}
  chown 5:6 readonly unreadable unsearchable sticky{,/foreign,/theirs} acl denied closed; chown 5:77 group
  chmod 733 unreadable; chmod 766 unsearchable; chmod 1777 sticky; chmod 777 sticky/theirs denied
  chmod 770 group; chmod 700 closed acl; setfacl -m g:77:rwx acl; setfacl -m u:0:rx denied
) done
""");
    String unprivileged = "setpriv --groups=77 --bounding-set=-all --inh-caps=-all ";
    assertThat(Shell.tryBash(one.root(), unprivileged + "rm -rf rights/rm").exit()).isOne();
    Shell.Result result =
        Shell.tryBash(one.root(), unprivileged + Checkout.CURVEFS + " remove rights/ours");

    assertThat(result.exit()).isOne();
    assertThat(result.err()).contains("rights/ours/sticky/foreign: ", "rights/ours/unreadable: ");
    assertThat(
            Shell.bash(one.path("rights/ours"), "test ! -e open/f; test ! -e sticky/own; " + LIST))
        .contains("denied/f", "readonly/sub")
        .doesNotContain("acl", "group", "closed")
        .isEqualTo(Shell.bash(one.path("rights/rm"), LIST));
  }

  @Test
  void mounts_below_the_path_are_left_alone() {
    Shell.bash(one.root(), "mkdir -p mounts/a/point; touch mounts/a/{f,point/covered}");
    Path point = one.path("mounts/a/point");
    Shell.run("mount", "-t", "tmpfs", "none", point).ok();
    try {
      Shell.bash(point, "touch inside");
      Shell.Result result = remove(one.path("mounts"));
      assertThat(result.exit()).isOne();
      assertThat(result.err()).contains(point + ": is a mount point");
      assertThat(remove(point).oneLineError()).contains("is a mount point");
      assertThat(Shell.bash(one.path("mounts"), LIST)).isEqualTo("a a/point a/point/inside\n");
    } finally {
      Shell.run("umount", point).ok();
    }
    assertThat(point.resolve("covered")).exists();
  }

  @Test
  void bad_paths_and_read_only_mounts_are_rejected(@TempDir Path local) {
    Shell.bash(one.root(), "mkdir -p no/d");
    Shell.bash(local, "touch f");
    assertThat(remove(one.root()).oneLineError()).contains("is a mount point");
    assertThat(remove(one.path("no") + "/.").oneLineError()).contains("ends in . or ..");
    assertThat(remove(one.path("no") + "/d/..").oneLineError()).contains("ends in . or ..");
    assertThat(Shell.tryBash(one.path("no"), Checkout.CURVEFS + " remove ''").oneLineError())
        .contains("is empty");
    assertThat(remove(one.path("no/x")).oneLineError()).contains("does not exist");
    assertThat(remove(local.resolve("f")).oneLineError()).contains("not in a CurveFS mount");
    Mount readOnly = cluster.mount(one.fileSystem(), "ro");
    assertThat(remove(readOnly.path("no")).oneLineError()).containsIgnoringCase("read-only");
    readOnly.unmount();
    assertThat(one.path("no/d")).exists();
    assertThat(local.resolve("f")).exists();
  }

  @Test
  void an_existing_path_is_not_an_argument_file() {
    Shell.bash(
        one.root(), "mkdir -p at/{cats,@a,@b}; cd at; echo cats | tee a > b; echo @b > list");

    assertThat(Shell.bash(one.path("at"), Checkout.CURVEFS + " remove @a @list >&2; ls | xargs"))
        .isEqualTo("a b cats list\n");
  }
}
