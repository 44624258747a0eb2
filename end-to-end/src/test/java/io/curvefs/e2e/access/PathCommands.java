package io.curvefs.e2e.access;

import static io.curvefs.e2e.access.PermissionTree.ALL;
import static io.curvefs.e2e.access.PermissionTree.MIXED;
import static io.curvefs.e2e.access.PermissionTree.TEAM;

import io.curvefs.e2e.fixture.Cluster;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * Every command that works on a path in a mount, with the system calls that do the same. {@link
 * Cell} defines the variables in braces.
 */
final class PathCommands {
  /**
   * One use of a command.
   *
   * @param command the arguments of {@code curvefs}
   * @param systemCalls a script that succeeds for the same users, and changes the same files
   * @param trees the trees to run it on
   * @param preparation runs first, for each tree
   */
  record Row(
      String command, String systemCalls, List<PermissionTree> trees, Consumer<Cell> preparation) {
    Row on(PermissionTree... chosen) {
      return new Row(command, systemCalls, List.of(chosen), preparation);
    }

    Row after(Consumer<Cell> steps) {
      return new Row(command, systemCalls, trees, steps);
    }

    boolean isPrivileged() {
      return systemCalls.equals(PRIVILEGED);
    }
  }

  /** No system call lets an ordinary user do this. */
  private static final String PRIVILEGED = "false";

  private static final String READ_TREE = "find {tree} -type f -exec cat {} +";
  private static final String TARGET =
      " --endpoint {endpoint} --access-key %s --secret-key %s"
          .formatted(Cluster.ACCESS_KEY, Cluster.SECRET_KEY);

  /** These leave the files as they are. */
  static final List<Row> READING =
      List.of(
          row("summary {tree} --depth 9", "du {tree}"),
          row("summary {tree} --by user --json", "du {tree}"),
          row("info {file}", "stat {file}"),
          row("info {inner} --json", "stat {inner}"),
          row("quota get {directory}", "stat -f {directory}"),
          row("writeback enable {directory}", "chmod u+r {directory}").on(TEAM),
          row("writeback disable {tree}", "chmod u+r {tree}").on(MIXED),
          row("writeback status {tree}", "du {tree}"),
          row("writeback wait {tree}", "du {tree}"),
          row("writeback wait {inner}", "stat {inner}").on(MIXED),
          row("writeback resume {tree}", "du {tree} && ! findmnt -O ro -T {tree}").on(MIXED),
          row("writeback restore {tree}", "du {tree} && ! findmnt -O ro -T {tree}").on(MIXED),
          row("writeback discard {tree}", "du {tree} && ! findmnt -O ro -T {tree}").on(MIXED),
          row("export {tree} {objects}/exports/{cell}/" + TARGET, READ_TREE),
          // These two report on a whole mount. The path selects that mount, and is not looked up.
          row("stats --once {inner}", "stat -f {mount}").on(MIXED),
          row("doctor {inner} --duration 1", "stat -f {mount}").on(MIXED),
          row("profile {directory} --by job --json --interval 1", "stat {directory}").on(TEAM),
          row("warmup add {tree}", READ_TREE),
          row("warmup add {inner} --json", "cat {inner}"),
          row("warmup check {tree}", READ_TREE),
          // Jobs are like processes: users control their own, and not root's.
          row("warmup status {job} --mount {tree}", "kill -0 $$").on(MIXED).after(Cell::warmAsUser),
          row("warmup cancel {job} --mount {tree}", "kill -0 $$").on(MIXED),
          row("job cancel {job} --mount {tree}", "kill -0 $$").on(MIXED),
          privileged("warmup status {job} --mount {tree}").after(Cell::warmAsRoot),
          privileged("warmup cancel {job} --mount {tree}"),
          privileged("job cancel {job} --mount {tree}"),
          row("job list {tree}", "stat {tree}").on(MIXED),
          row("warmup list {tree}", "stat {tree}").on(MIXED),
          privileged("warmup add {tree} --pin"),
          privileged("warmup unpin {tree}"),
          privileged("warmup evict {tree}"),
          privileged("bench {tree} --big-file-size 1M --small-files 1 --threads 1 --rounds 1"),
          privileged("compact {tree}"),
          row("compact {tree} --materialize --dry-run", "du {tree}").on(MIXED),
          row("trash retention {directory}", "stat {directory}").on(TEAM),
          row("trash retention {directory} 1h", "chmod u+r {directory}").on(TEAM),
          privileged("upgrade {mount}"),
          privileged("umount {mount}"),
          privileged("import {objects}/closed/ {tree}/closed"),
          row("snapshot create {tree} first", READ_TREE + " && test -w {tree}/.."),
          row("snapshot list {tree}", "ls {snapshots}").after(Cell::snapshotAsRoot),
          row("snapshot diff {tree} base", "du {snapshots}/base {tree}"));

  /** These run afterwards, and each sees the changes of those before it. */
  static final List<Row> WRITING =
      List.of(
          row("clone {tree} {scratch}/clone", "cp -r {tree} {scratch}/clone"),
          row("copy {tree} {scratch}/copy", "cp -r {tree} {scratch}/copy").on(MIXED),
          row(
              "snapshot restore {tree} base {scratch}/restored",
              "cp -r {snapshots}/base {scratch}/restored || { rm -rf {scratch}/restored; false; }"),
          row(
                  "snapshot restore {tree} base --in-place",
                  READ_TREE + " && test -w {snapshots} && rm -f {tree}/added")
              .after(cell -> cell.asRoot("install -o {owner} /dev/null {tree}/added")),
          row("snapshot delete {tree} base", "chmod u+r {tree} && test -w {snapshots}"),
          row("copy {local} {tree}/copied", "cp -r {local} {tree}/copied"),
          row("import {objects}/open/ {tree}/imported", "cp -r {local} {tree}/imported"),
          row("trash list {tree}", "ls {tree}").after(cell -> cell.asRoot("rm {removed}")),
          privileged("trash restore {removed}"),
          row("trash restore {file}", "mv {scratch}/kept {file}")
              .after(cell -> cell.asUser("rm -f {file}", "mv {file} {scratch}/kept")),
          row(
                  "trash restore {scratch}/own --to {directory}",
                  "mv {scratch}/own {directory}/ || { rm {scratch}/own; false; }")
              .after(
                  cell ->
                      cell.asUser("touch {scratch}/own; rm {scratch}/own", "touch {scratch}/own")),
          row("trash empty {scratch}", "test -x {scratch} && ! findmnt -O ro -T {scratch}")
              .on(MIXED),
          row("remove {tree}", "rm -rf {tree}"));

  static final List<Row> ROWS = Stream.concat(READING.stream(), WRITING.stream()).toList();

  /** These take no path in a mount, other than that of a file that they open like any program. */
  static final List<String> WITHOUT_PATH =
      List.of(
          """
          quickstart, stop, metaserver, s3, csi, mount, status, clients, top, fsck, gc, dump, load, backup, restore, recover,
          fs create, fs list, fs info, fs set, fs delete, fs backup, fs release-held,
          volume list, volume add, volume expand, volume set, volume usage, volume defrag,
          volume fence,
          quota set, quota list, quota remove, quota check, source list, source set, source remove,
          cluster, cluster check, cluster check-upgrade,
          cluster enable-auth, cluster rebuild, cluster replace, cluster remove, cluster rotate-key,
          cluster token create, cluster token list, cluster token revoke, cluster format-version,
          balance status, balance plan, balance run, balance history, balance pause, balance resume,
          balance lead, balance move, balance split, balance config,
          cachecluster add, cachecluster add-server, cachecluster remove-server, cachecluster list,
          cachecluster remove, cachecluster bind, cachecluster unbind, site add, site list, site remove\
          """
              .split(",\\s+"));

  private PathCommands() {}

  private static Row row(String command, String systemCalls) {
    return new Row(command, systemCalls, ALL, cell -> {});
  }

  private static Row privileged(String command) {
    return row(command, PRIVILEGED).on(MIXED);
  }
}
