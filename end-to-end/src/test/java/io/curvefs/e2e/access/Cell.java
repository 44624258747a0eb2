package io.curvefs.e2e.access;

import static io.curvefs.e2e.fixture.InProcessCommand.curvefs;

import io.curvefs.e2e.fixture.OrdinaryUser;
import io.curvefs.e2e.fixture.Shell;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * One user and one {@link PermissionTree}, of which there are two copies: commands work on the one
 * in {@link #ACTUAL}, and system calls on the one in {@link #EXPECTED}.
 */
final class Cell {
  static final String ACTUAL = "actual";
  static final String EXPECTED = "expected";

  private static final Pattern VARIABLE = Pattern.compile("\\{(\\w+)}");
  private static final Pattern NUMBER = Pattern.compile("\\d+");

  private final OrdinaryUser user;
  private final PermissionTree tree;
  private final Path forRoot;
  private final Path forUser;
  private final Map<String, String> variables;

  /**
   * Creates the cell.
   *
   * @param forRoot the directory of both copies in root's mount
   * @param forUser the same directory in the user's mount namespace
   * @param shared the variables that do not depend on the tree
   */
  Cell(
      OrdinaryUser user,
      PermissionTree tree,
      Path forRoot,
      Path forUser,
      Map<String, String> shared) {
    this.user = user;
    this.tree = tree;
    this.forRoot = forRoot;
    this.forUser = forUser;
    variables = new HashMap<>(shared);
    variables.put("cell", forRoot.getFileName() + "/" + tree.name());
  }

  /** Returns a command line for the actual copy. */
  List<String> commandLine(String arguments) {
    return List.of(expand("curvefs " + arguments, forUser, ACTUAL).split(" "));
  }

  /** Runs a script as the user on the expected copy. */
  Shell.Result systemCalls(String script) {
    return user.sh(expand(script, forUser, EXPECTED));
  }

  /** Runs a script as the user on each copy. Its failure shows in the outcomes that follow. */
  void asUser(String actual, String expected) {
    user.sh(expand(actual, forUser, ACTUAL));
    systemCalls(expected);
  }

  /** Runs a script as root on both copies. */
  void asRoot(String script) {
    Shell.bash(forRoot, expand(script, forRoot, ACTUAL) + "\n" + expand(script, forRoot, EXPECTED));
  }

  /** Takes the snapshot {@code base}. */
  void snapshotAsRoot() {
    curvefs("snapshot", "create", expand("{tree}", forRoot, ACTUAL), "base").ok();
  }

  /** Starts a warmup, and sets {@code job}. */
  void warmAsUser() {
    rememberJob(user.run(commandLine("warmup add {file} -d")));
  }

  /** Starts a warmup of a private file whose path the user never types, and sets {@code job}. */
  void warmAsRoot() {
    Path file = forRoot.resolve(EXPECTED).resolve(PermissionTree.MIXED.inner());
    rememberJob(curvefs("warmup", "add", file, "-d"));
  }

  private void rememberJob(Shell.Result started) {
    variables.put(
        "job", NUMBER.matcher(started.ok().out()).results().findFirst().orElseThrow().group());
  }

  private String expand(String template, Path parent, String copy) {
    Path top = parent.resolve(copy);
    Map<String, Object> values = new HashMap<>(variables);
    values.put("tree", top.resolve(tree.name()));
    values.put("file", top.resolve(tree.file()));
    values.put("directory", top.resolve(tree.directory()));
    values.put("inner", top.resolve(tree.inner()));
    values.put("removed", top.resolve(tree.removed()));
    values.put("scratch", top.resolve("scratch-" + tree.name()));
    // Only the actual copy has snapshots.
    values.put("snapshots", parent.resolve(ACTUAL).resolve(tree.name() + ".snapshots"));
    return VARIABLE
        .matcher(template)
        .replaceAll(
            name ->
                Matcher.quoteReplacement(
                    Objects.requireNonNull(values.get(name.group(1)), name.group()).toString()));
  }
}
