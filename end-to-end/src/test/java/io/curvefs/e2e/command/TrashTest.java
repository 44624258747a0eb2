package io.curvefs.e2e.command;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** {@code curvefs trash} beside a mount. */
@Tag("volumes")
@Timeout(300)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
@Tag("extended")
class TrashTest {
  private static final Duration FREED_MAX = Duration.ofSeconds(60);

  private static Cluster cluster;
  private static Mount mount;

  @BeforeAll
  static void mount() {
    cluster = SharedCluster.get();
    cluster.createFileSystem("trash", "--trash", "7d");
    mount = cluster.mount("trash");
  }

  @AfterAll
  static void unmount() {
    mount.unmount();
  }

  private static JsonNode json(Shell.Result result) {
    return JsonMapper.shared().readTree(result.ok().out());
  }

  @Test
  @Order(Integer.MAX_VALUE) // it turns the trash off
  void a_removed_tree_comes_back_and_what_is_let_go_frees_its_space() throws IOException {
    String name = mount.fileSystem();
    Shell.bash(
        mount.root(),
        """
        mkdir -p tree/a/b
        head -c 5M /dev/urandom > tree/a/big
        echo small > tree/a/b/small
        ln -s a/big tree/link
        stat -c '%%n %%i %%a %%s %%Y' tree/a/big tree/a/b/small tree/link > ../stat-%1$s
        md5sum tree/link tree/a/b/small > ../sums-%1$s
        echo old > note
        rm -r tree
        """
            .formatted(name));
    Files.delete(mount.path("note"));

    JsonNode listed = json(cluster.trash("list", name, "--json"));
    assertThat(listed.findValuesAsString("path")).containsExactly("/note", "/tree");
    assertThat(listed.at("/1/files").asInt()).isEqualTo(3);
    assertThat(listed.at("/1/bytes").asLong()).isEqualTo((5 << 20) + 6);
    JsonNode info = json(cluster.fs("info", name, "--json"));
    assertThat(info.at("/trash_bytes").asLong()).isGreaterThanOrEqualTo((5 << 20) + 6 + 4);

    Shell.bash(mount.root(), "echo new > note");
    assertThat(cluster.trash("restore", name, "/tree").ok().out())
        .isEqualTo("restored 3 files (5.0 MiB) and 3 directories\n");
    assertThat(cluster.trash("restore", name, "/note").oneLineError()).contains("--to DIR");
    mount.dropCaches();
    Shell.bash(
        mount.root(),
        """
        stat -c '%%n %%i %%a %%s %%Y' tree/a/big tree/a/b/small tree/link | diff ../stat-%1$s -
        md5sum --quiet -c ../sums-%1$s
        rm -r tree note
        """
            .formatted(name));

    assertThat(cluster.trash("empty", name, "/note").ok().out()).contains("2 files (8 B)");
    cluster.fs("set", name, "--trash", "off").ok();
    assertThat(cluster.trash("list", name).oneLineError()).contains("--trash 7d");
    Await.until(
        "nothing of it is left",
        FREED_MAX,
        () ->
            Storage.CHOSEN == Storage.VOLUME
                ? cluster.usage(name).used() == 0
                : cluster.objects().stream()
                    .noneMatch(
                        object ->
                            object.toString().contains(info.at("/uuid").asString() + "/data/")));
  }

  @Test
  void restore_says_how_to_undo_only_the_last_removal() {
    String name = mount.fileSystem();
    Shell.bash(
        mount.root(),
        "for d in a b; do mkdir $d; touch $d/{old,new}; done; rm */old; sleep 1.1; rm -r a b");

    String hint = cluster.trash("restore", name, "/a").ok().out();
    assertThat(hint)
        .contains("restored 2 files")
        .contains("had been deleted before the last removal; --since '");
    String since = hint.substring(hint.indexOf('\'') + 1, hint.lastIndexOf('\''));
    assertThat(cluster.trash("restore", name, "/b", "--since", since).ok().out())
        .isEqualTo("restored 1 files (0 B) and 1 directories\n");
    assertThat(cluster.trash("restore", name, "/b", "--since", since).oneLineError())
        .contains("nothing in the trash that was deleted since " + since);
    assertThat(cluster.trash("restore", name, "/b", "--since", "soon").oneLineError())
        .contains("is not a time such as");
    assertThat(cluster.trash("restore", name, "/b", "--since", "5 minutes ago").ok().out())
        .contains("restored 1 files");
  }

  @Test
  void a_directory_that_a_process_still_uses_comes_back_through_the_mount() {
    Shell.bash(
        mount.root(),
        """
        mkdir held; touch held/f
        exec 3< held
        rm -r held
        test ! -e held
        %1$s trash list ./held --json | grep -Eq '"uid" ?: ?'$(id -u)
        %1$s trash restore held
        test "$(ls held)" = f
        touch held/g
        """
            .formatted(Checkout.CURVEFS));
  }

  @Test
  void more_paths_than_fit_in_one_request_come_back_into_a_directory_that_was_made_again() {
    Shell.bash(
        mount.root(),
        """
        out=again$(printf /%%0250d {1..8})
        mkdir -p $out
        names=$(seq -f $out/%%g 40)
        touch $names
        rm -r again; mkdir -p $out
        %s trash restore $names | grep 'restored 40 files'
        ls $names > /dev/null
        """
            .formatted(Checkout.CURVEFS));
    removeForGood("again");
  }

  private static Shell.Result restore(boolean withToken, String... paths) {
    Stream<?> arguments =
        withToken
            ? Stream.concat(
                Stream.of("--meta", cluster.addresses(), mount.fileSystem()), Stream.of(paths))
            : Stream.of(paths).map(mount::path);
    return InProcessCommand.curvefs(
        Stream.concat(Stream.of("trash", "restore"), arguments).toArray());
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void the_lines_of_a_directory_and_of_its_entries_are_restored_together(boolean withToken) {
    Shell.bash(mount.root(), "mkdir -p out/d; touch out/f out/d/g; rm -r out; mkdir out");

    Shell.Result result = restore(withToken, "out", "out/d", "out/f", "out/typo");

    assertThat(result.out()).contains("restored 2 files");
    assertThat(result.err().lines())
        .singleElement()
        .asString()
        .contains("typo is not in the trash");
    assertThat(restore(withToken, "out/f").exit()).isOne();

    Shell.bash(mount.root(), "rm -r out/d");
    assertThat(restore(withToken, "out/d/g", "out/d").ok().out())
        .isEqualTo("restored 1 files (0 B) and 1 directories\n");
    removeForGood("out");
  }

  /** The last test expects an empty trash. */
  private static void removeForGood(String directory) {
    Shell.run("rm", "-r", mount.path(directory)).ok();
    cluster.trash("empty", mount.fileSystem(), "/" + directory).ok();
  }

  /** By the command itself: what Java makes of arguments depends on the locale. */
  @Test
  void a_name_that_is_not_utf_8_comes_back() {
    String name = mount.fileSystem();
    Shell.bash(
        mount.root(),
        """
        export LC_ALL=C
        mkdir $'d\\xe9'; touch $'d\\xe9/gbk\\xd6\\xd0' $'d\\xe9/\\xc3\\xbc'
        rm -r $'d\\xe9'
        %s trash restore %s $'/d\\xe9' --meta %s
        ls $'d\\xe9/gbk\\xd6\\xd0' $'d\\xe9/\\xc3\\xbc'
        """
            .formatted(Checkout.CURVEFS, name, cluster.addresses()));
  }
}
