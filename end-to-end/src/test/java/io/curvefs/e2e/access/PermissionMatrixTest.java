package io.curvefs.e2e.access;

import static io.curvefs.e2e.access.PermissionTree.GROUP;
import static io.curvefs.e2e.access.PermissionTree.MEMBER;
import static io.curvefs.e2e.access.PermissionTree.OWNER;
import static io.curvefs.e2e.access.PermissionTree.STRANGER;
import static io.curvefs.e2e.fixture.InProcessCommand.curvefs;
import static java.util.stream.Collectors.toCollection;
import static java.util.stream.Collectors.toSet;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.cli.Curvefs;
import io.curvefs.e2e.access.PathCommands.Row;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Concurrently;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.OrdinaryUser;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import java.io.IOException;
import java.net.URISyntaxException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.regex.MatchResult;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import picocli.CommandLine;

/**
 * Through a command, a user can do what they could do with system calls on the same mount, and
 * learn nothing more. Each row of {@link PathCommands} must succeed exactly where its system calls
 * do, leave the same files, and print no name that the user could not have listed.
 */
@Tag("extended")
@Timeout(600)
class PermissionMatrixTest {
  private final Map<String, OrdinaryUser> users = new HashMap<>();
  private final Queue<String> violations = new ConcurrentLinkedQueue<>();
  private final Set<Map.Entry<OrdinaryUser, String>> typedWords = ConcurrentHashMap.newKeySet();
  private final Set<Row> succeeded = ConcurrentHashMap.newKeySet();

  @TempDir private Path directory;
  private Cluster cluster;
  private Mount mount;

  @AfterEach
  void stopUsers() {
    users.values().forEach(OrdinaryUser::close);
  }

  @Test
  void every_command_is_in_the_table_or_takes_no_path() {
    CommandLine program = new CommandLine(Curvefs.class);
    List<String> listed = new ArrayList<>(PathCommands.WITHOUT_PATH);
    PathCommands.ROWS.stream().map(row -> commandOf(row, program)).distinct().forEach(listed::add);

    assertThat(listed)
        .as("the commands in PathCommands")
        .containsExactlyInAnyOrderElementsOf(commandsBelow(program).toList());
  }

  private static Stream<String> commandsBelow(CommandLine parent) {
    return parent.getSubcommands().values().stream()
        .flatMap(
            command -> {
              Object code = command.getCommand();
              boolean runs =
                  command.getSubcommands().isEmpty()
                      || code instanceof Callable
                      || code instanceof Runnable;
              return Stream.concat(
                  runs ? Stream.of(nameOf(command)) : Stream.empty(), commandsBelow(command));
            });
  }

  private static String commandOf(Row row, CommandLine program) {
    CommandLine command = program;
    for (String word : row.command().split(" ", -1)) {
      command = command.getSubcommands().getOrDefault(word, command);
    }
    return nameOf(command);
  }

  private static String nameOf(CommandLine command) {
    return command.getCommandSpec().qualifiedName().replaceFirst("^curvefs ", "");
  }

  @Test
  void commands_have_the_outcomes_of_system_calls() throws IOException, URISyntaxException {
    compareOnAllMounts(
        List.of(PermissionTree.MIXED, PermissionTree.TEAM), List.of(PermissionTree.MIXED));
  }

  @Test
  @Tag("long")
  void they_do_so_on_all_kinds_of_trees() throws IOException, URISyntaxException {
    compareOnAllMounts(PermissionTree.ALL, PermissionTree.ALL);
  }

  @Test
  void commands_stop_at_read_only_and_covering_mounts() throws IOException, URISyntaxException {
    mountFileSystem();
    addUser("owner", OWNER, OWNER);
    OrdinaryUser user = users.get("owner");
    Path project = Files.createDirectory(mount.path("project"));
    Path bound = Files.createDirectory(directory.resolve("bound"));
    Shell.bash(
        project,
        """
        mkdir -p tree/{'hid den'/secret,ref,out} own/{'hid den',ref,out}
        for file in 'hid den/secret/key' ref/data masked; do echo old > "tree/$file"; done
        for file in 'hid den/new' ref/new out/new masked; do echo newer > "own/$file"; done
        chown -R %d .
        """
            .formatted(OWNER));
    export(project.resolve("own"), url("own"));
    cluster
        .run(List.of("source", "set", mount.fileSystem(), url("own"), "--allow-user=" + OWNER))
        .ok();
    curvefs("snapshot", "create", project.resolve("tree"), "base").ok();
    user.sh(
            "cd %s/tree; echo current > ref/data; touch added ref/gone 'hid den/secret/gone'; rm ref/gone 'hid den/secret/gone'"
                .formatted(project))
        .ok();
    changeMounts(
        """
        mount --bind %s %s; cd %2$s/tree
        mount -t tmpfs -o ro none 'hid den'; mount --bind /dev/null masked
        mount --bind -o ro ref ref; mount --bind out out
        """
            .formatted(project, bound));
    String describe = "find 'hid den' ref masked -printf '%p %i %s %m %T@\\n' | sort";
    String before = Shell.bash(project.resolve("tree"), describe);

    // Each command, and its exit status. All of them name the covered directory.
    String table =
        """
        summary {}/tree --depth 9 = 0
        snapshot create {}/tree partial = 0
        snapshot diff {}/tree base = 0
        snapshot list -r {}/tree = 0
        writeback status {}/tree = 0
        writeback discard {}/tree = 0
        trash list {}/tree = 0
        trash restore {}/tree = 1
        clone {}/tree {}/clone = 1
        import {objects} {}/tree --delete = 1
        copy --delete --replace-newer {}/own {}/tree = 1
        snapshot restore {}/tree base --in-place = 1
        remove {}/tree = 1
        """;
    for (String row : table.lines().toList()) {
      String[] columns =
          row.replace("{}", bound.toString()).replace("{objects}", url("own")).split(" = ", -1);
      Shell.Result result = user.run(List.of(("curvefs " + columns[0]).split(" ", -1)));
      assertThat(result.out())
          .as(row)
          .containsPattern("hid den.*: .*(is mounted there|is a mount point)")
          .doesNotContain("secret");
      assertThat(result.exit())
          .as("%s: %s", row, result.out())
          .isEqualTo(Integer.parseInt(columns[1]));
      assertThat(Shell.bash(project.resolve("tree"), describe)).as(row).isEqualTo(before);
      if (row.startsWith("copy")) {
        assertThat(project.resolve("tree/out/new")).hasContent("newer");
      }
    }
    assertThat(Shell.bash(project, "find clone tree.snapshots/partial -type f | sort").lines())
        .containsExactly(
            "clone/added",
            "clone/ref/data",
            "tree.snapshots/partial/added",
            "tree.snapshots/partial/ref/data");
    String warmed =
        user.run(List.of("curvefs", "warmup", "check", bound + "/tree", "--json")).out();
    assertThat(warmed).contains("\"files\" : 1,", "\"skipped\" : 2,");

    curvefs("snapshot", "restore", project.resolve("tree"), "partial", "--in-place").ok();
    assertThat(project.resolve("tree/added")).exists();
    assertThat(Shell.bash(project.resolve("tree"), describe)).isEqualTo(before);
  }

  private void compareOnAllMounts(List<PermissionTree> onHost, List<PermissionTree> onBindMount)
      throws IOException, URISyntaxException {
    prepareFileSystem();
    addUser("owner", OWNER, OWNER);
    addUser("member", MEMBER, GROUP);
    addUser("stranger", STRANGER, STRANGER);
    Path project = mount.path("project");
    Path bound = Files.createDirectory(directory.resolve("bound"));

    runRows("host", mount.root(), project, onHost);
    changeMounts("mount --bind %s %s; umount -l %s".formatted(project, bound, mount.root()));
    runRows("bind", bound, bound, onBindMount);
    changeMounts("mount -o remount,bind,ro " + bound);
    runRows("read-only", bound, bound, List.of(PermissionTree.MIXED));

    assertThat(String.join("\n", violations)).isEmpty();
    assertThat(PathCommands.ROWS)
        .filteredOn(row -> !row.isPrivileged() && !succeeded.contains(row))
        .as("rows that succeeded for nobody")
        .isEmpty();
  }

  private void mountFileSystem() {
    cluster = SharedCluster.get();
    // Warmups skip small writes that are not in the bucket yet.
    String name =
        SharedCluster.newFileSystem(Storage.BUCKET, "--trash=1d", Cluster.NO_SMALL_WRITES);
    mount = cluster.mount(name);
    Shell.run("chmod", "711", directory, cluster.directory()).ok();
  }

  private void prepareFileSystem() {
    mountFileSystem();
    String name = mount.fileSystem();
    Shell.bash(directory, "mkdir local; echo data > local/data");
    Shell.bash(mount.root(), "mkdir project template; cd template\n" + PermissionTree.creation());
    Shell.bash(mount.root(), "cp -r %s/local .".formatted(directory));
    cluster.run(List.of("quota", "set", name, "/project", "--bytes", "1T")).ok();
    for (String prefix : List.of("open", "closed")) {
      export(mount.path("local"), url(prefix));
    }
    cluster.run(List.of("source", "set", name, url("closed"))).ok();
    cluster
        .run(
            List.of(
                "source",
                "set",
                name,
                url("open"),
                "--allow-group=" + GROUP,
                "--allow-user=" + OWNER,
                "--allow-user=" + STRANGER))
        .ok();
  }

  private void export(Path tree, String url) {
    curvefs(
            "export",
            tree,
            url,
            "--endpoint",
            cluster.endpoint(),
            "--access-key",
            Cluster.ACCESS_KEY,
            "--secret-key",
            Cluster.SECRET_KEY)
        .ok();
  }

  private String url(String prefix) {
    return objects() + "/" + prefix + "/";
  }

  private String objects() {
    return "s3://" + Cluster.BUCKET + "/" + mount.fileSystem();
  }

  private void addUser(String role, int uid, int group) throws IOException, URISyntaxException {
    users.put(role, new OrdinaryUser(uid, group, directory.resolve(role), cluster, mount));
  }

  private void changeMounts(String script) {
    users.values().forEach(user -> user.changeMounts(script));
  }

  /**
   * Runs all rows for all users, each on trees of their own.
   *
   * @param project the users' path of the file system's directory {@code project}
   */
  private void runRows(String view, Path mountPoint, Path project, List<PermissionTree> trees) {
    Map<String, String> variables =
        Map.of(
            "mount", mountPoint.toString(),
            "local", directory.resolve("local").toString(),
            "owner", Integer.toString(OWNER),
            "objects", objects(),
            "endpoint", cluster.endpoint());
    Concurrently.forEach(
        users.keySet(),
        role -> runRows(users.get(role), project.resolve(view + "-" + role), trees, variables));
  }

  private void runRows(
      OrdinaryUser user, Path forUser, List<PermissionTree> trees, Map<String, String> variables) {
    Path forRoot = mount.path("project").resolve(forUser.getFileName());
    Shell.run("mkdir", forRoot).ok();
    for (String copy : List.of(Cell.ACTUAL, Cell.EXPECTED)) {
      curvefs("clone", mount.path("template"), forRoot.resolve(copy)).ok();
    }
    assertThat(user.run(List.of("curvefs", "fs", "list")).out())
        .contains("no token found", "Ask your administrator")
        .doesNotContain("token create");
    Set<String> listable = names(user.sh("ls -R " + forUser.resolve(Cell.ACTUAL)).out());
    Map<PermissionTree, Cell> cells = new HashMap<>();
    trees.forEach(tree -> cells.put(tree, new Cell(user, tree, forRoot, forUser, variables)));

    Set<String> differences = new TreeSet<>();
    for (Row row : PathCommands.ROWS) {
      row.trees().stream()
          .filter(trees::contains)
          .forEach(tree -> compare(row, user, cells.get(tree), listable));
      List<String> found = PathCommands.WRITING.contains(row) ? differences(forRoot) : List.of();
      for (String difference : found) {
        if (differences.add(difference)) {
          violations.add(
              "%s: after '%s', %s".formatted(forRoot.getFileName(), row.command(), difference));
        }
      }
    }
  }

  private void compare(Row row, OrdinaryUser user, Cell cell, Set<String> listable) {
    row.preparation().accept(cell);
    List<String> command = cell.commandLine(row.command());
    Shell.Result expected = cell.systemCalls(row.systemCalls());
    Shell.Result actual = user.run(command);

    String line = String.join(" ", command);
    // 'warmup list' repeats the paths that its user has typed before.
    typedWords.addAll(command.stream().map(word -> Map.entry(user, word)).toList());
    Set<String> leaked =
        actual
            .out()
            .lines()
            .flatMap(text -> Stream.of(text.split(" ")))
            .filter(word -> !typedWords.contains(Map.entry(user, word)))
            .flatMap(word -> names(word).stream())
            .collect(toCollection(TreeSet::new));
    leaked.removeAll(listable);
    leaked.removeAll(names(line));
    if (!leaked.isEmpty()) {
      violations.add("%s: shows %s:\n%s".formatted(line, leaked, actual.out()));
    }
    // A usage error or a stack trace is no refusal.
    if (actual.exit() != Math.min(expected.exit(), 1) || actual.out().contains("\tat ")) {
      violations.add(
          "%s: exits with %d, and '%s' with %d:\n%s"
              .formatted(line, actual.exit(), row.systemCalls(), expected.exit(), actual.out()));
    }
    if (actual.exit() == 0) {
      succeeded.add(row);
    }
  }

  private static Set<String> names(String text) {
    return PermissionTree.ENTRY_NAME
        .matcher(text)
        .results()
        .map(MatchResult::group)
        .collect(toSet());
  }

  /** Lists the files that only one copy has, or that differ in their size or owner. */
  private static List<String> differences(Path copies) {
    String script =
        "find %s %s -type f -printf '%%H has %%P, %%s bytes of uid %%U\\n' | sort -k 2 | uniq -u -f 1";
    return Shell.bash(copies, script.formatted(Cell.ACTUAL, Cell.EXPECTED)).lines().toList();
  }
}
