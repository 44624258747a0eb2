package io.curvefs.hadoop;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.File;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Paths;
import java.nio.file.StandardOpenOption;
import java.util.EnumSet;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.CreateFlag;
import org.apache.hadoop.fs.FSDataInputStream;
import org.apache.hadoop.fs.FSDataOutputStream;
import org.apache.hadoop.fs.FileAlreadyExistsException;
import org.apache.hadoop.fs.FileContext;
import org.apache.hadoop.fs.FileStatus;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Options;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.permission.FsPermission;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInfo;
import org.junit.jupiter.api.io.TempDir;

/** What the contract tests leave out. One mount shows the root, and the other {@code /team}. */
class TwoMountsSuite {
  private static final String HERE = System.getProperty("curvefs.test.here");
  private static final String THERE = System.getProperty("curvefs.test.there");

  private FileSystem here;
  private FileSystem there;
  private Path directory;
  @TempDir private File local;

  private static Configuration only(String point) {
    Configuration conf = new Configuration();
    conf.set(PinnedMounts.MOUNT_KEY + CurvefsContract.ROOT.getAuthority(), point);
    return conf;
  }

  private static FileSystem through(String point) throws IOException {
    return FileSystem.newInstance(CurvefsContract.ROOT, only(point));
  }

  @BeforeAll
  static void file_context_works_before_any_file_system_is_loaded() throws IOException {
    assertThat(
            FileContext.getFileContext(CurvefsContract.ROOT)
                .getFileStatus(new Path("/team"))
                .getPath())
        .hasToString(CurvefsContract.ROOT + "team");
  }

  @BeforeEach
  void connect(TestInfo test) throws IOException {
    here = through(HERE);
    there = through(THERE);
    directory = new Path("/team", test.getTestMethod().orElseThrow().getName());
    here.mkdirs(directory);
  }

  private Path path(String name) {
    return new Path(directory + "/" + name);
  }

  private String bash(String script) throws Exception {
    ProcessBuilder builder =
        new ProcessBuilder("bash", "-ec", script).directory(new File(HERE + directory));
    builder.environment().put("local", local.toString());
    Process process = builder.redirectErrorStream(true).start();
    String output = new String(process.getInputStream().readAllBytes(), UTF_8).strip();
    assertThat(process.waitFor()).as(output).isZero();
    return output;
  }

  private void write(FileSystem fs, String name, String text) throws IOException {
    try (OutputStream out = fs.create(path(name), false)) {
      out.write(text.getBytes(UTF_8));
    }
  }

  private String read(FileSystem fs, String name) throws IOException {
    try (FSDataInputStream in = fs.open(path(name))) {
      return new String(in.readAllBytes(), UTF_8);
    }
  }

  @Test
  void files_are_plain_files_that_other_programs_can_rewrite() throws Exception {
    write(there, "a:b %20", "old");
    assertThat(bash("ls -A; printf new > a:*")).isEqualTo("a:b %20");
    assertThat(read(there, "a:b %20")).isEqualTo("new");
    FileStatus status = there.listStatus(directory)[0];
    assertThat(status.getPath()).isEqualTo(there.makeQualified(path("a:b %20")));
    assertThat(status.getBlockSize()).isEqualTo(128 << 20);
  }

  @Test
  void hflush_is_visible_on_another_host() throws IOException {
    try (FSDataOutputStream out = here.create(path("log"))) {
      out.write('a');
      out.hflush();
      assertThat(read(there, "log")).isEqualTo("a");
    }
  }

  @Test
  void close_reports_a_failed_write() throws IOException {
    FileChannel full = FileChannel.open(Paths.get("/dev/full"), StandardOpenOption.WRITE);
    OutputStream out = new FSDataOutputStream(new CurvefsOutputStream(full, 8), null);
    out.write('a');
    assertThatThrownBy(out::close).isInstanceOf(IOException.class);
    assertThat(full.isOpen()).isFalse();
  }

  @Test
  void one_of_two_hosts_wins_a_name() throws Exception {
    ExecutorService other = Executors.newSingleThreadExecutor();
    CyclicBarrier start = new CyclicBarrier(2);
    for (int round = 0; round < 20; round++) {
      String name = "commit" + round;
      write(here, name + "here", "here");
      write(there, name + "there", "there");
      Future<Boolean> theirs =
          other.submit(
              () -> {
                start.await();
                return there.rename(path(name + "there"), path(name));
              });
      start.await();
      boolean won = here.rename(path(name + "here"), path(name));
      assertThat(theirs.get()).isNotEqualTo(won);
      assertThat(read(here, name)).isEqualTo(won ? "here" : "there");
      assertThat(here.exists(path(name + "here"))).isNotEqualTo(won);
      assertThatThrownBy(() -> write(there, name, ""))
          .isInstanceOf(FileAlreadyExistsException.class);
    }
    other.shutdown();
  }

  @Test
  void a_rename_is_one_operation_even_to_the_longest_name() throws Exception {
    String name = "n".repeat(255);
    write(there, "source", "text");
    assertThat(there.exists(path(name))).isFalse();
    String unlinks =
        "getfattr --absolute-names --only-values -n curvefs.stats "
            + THERE
            + " | sed -n '/^curvefs.meta.requests{.*LINK/p'";
    String before = bash(unlinks);
    assertThat(there.rename(path("source"), path(name))).isTrue();
    assertThat(bash(unlinks)).isEqualTo(before);
    assertThat(read(there, name)).isEqualTo("text");
    assertThat(bash("! touch curvefs-noreplace-" + name + " 2> /dev/null; ls -A")).isEqualTo(name);
  }

  @Test
  void an_interrupted_task_closes_its_file_and_cleans_up() throws IOException {
    FSDataOutputStream out = here.create(path("file"));
    out.write('a');
    Thread.currentThread().interrupt();
    try {
      out.hsync();
      out.close();
      assertThat(read(there, "file")).isEqualTo("a");
      assertThat(there.delete(path("file"), false)).isTrue();
    } finally {
      assertThat(Thread.interrupted()).isTrue();
    }
  }

  @Test
  void a_directory_cannot_be_renamed_with_the_header() throws Exception {
    String target = "curvefs-noreplace-" + "n".repeat(255);
    assertThat(bash("mkdir kept; ! perl -e 'exit !rename qw(kept " + target + ")'; ls -A"))
        .isEqualTo("kept");
  }

  @Test
  void another_error_on_the_target_of_a_link_fails_a_listing() throws Exception {
    bash("ln -s " + "n".repeat(300) + " link");
    assertThatThrownBy(() -> here.listStatus(directory)).isInstanceOf(IOException.class);
    bash("rm link"); // a contract test lists the whole file system
  }

  @Test
  void a_looping_symbolic_link_does_not_fail_a_listing() throws Exception {
    bash("touch file; ln -s loop loop");
    assertThat(here.listStatus(directory)).hasSize(2);
  }

  @Test
  void file_context_replaces_a_file_only_on_request() throws IOException {
    FileContext context = FileContext.getFileContext(CurvefsContract.ROOT, only(THERE));
    write(here, "old", "old");
    context.create(path("new"), EnumSet.of(CreateFlag.CREATE)).close();
    assertThatThrownBy(() -> context.rename(path("new"), path("old")))
        .isInstanceOf(FileAlreadyExistsException.class);
    context.rename(path("new"), path("old"), Options.Rename.OVERWRITE);
    assertThat(read(here, "old")).isEmpty();
  }

  @Test
  void a_team_directory_passes_on_its_group_and_default_acl() throws Exception {
    bash("chgrp 4321 .; chmod 2770 .; setfacl -dm u:1234:rwx .");
    write(here, "a/file", "");
    FileContext.getFileContext(CurvefsContract.ROOT).mkdir(path("b"), null, true);
    assertThat(bash("stat -c %a:%g a a/file b | xargs")).isEqualTo("2770:4321 660:4321 2770:4321");
    here.setPermission(path("a"), new FsPermission("1750"));
    assertThat(bash("stat -c %a a; getfacl -n a/file"))
        .startsWith("3750")
        .contains("user:1234:rwx");
  }

  @Test
  void a_configured_umask_and_owners_apply() throws Exception {
    here.getConf().set(FsPermission.UMASK_LABEL, "007");
    write(here, "a/file", "");
    here.setOwner(path("a/file"), "nobody", "4321");
    assertThat(bash("stat -c %a:%U:%g a a/file | xargs")).isEqualTo("770:root:0 660:nobody:4321");
    assertThat(there.getFileStatus(path("a/file")).getOwner()).isEqualTo("nobody");
  }

  @Test
  void delete_does_not_follow_symbolic_links() throws Exception {
    bash("mkdir kept tree; touch kept/file; ln -s ../kept tree");
    assertThat(here.delete(path("tree"), true)).isTrue();
    assertThat(bash("echo */*")).isEqualTo("kept/file");
  }

  @Test
  void a_path_without_a_mount_is_an_error_and_not_a_missing_file() {
    Path other = new Path("curvefs://other/a");
    assertThatThrownBy(() -> other.getFileSystem(here.getConf()).exists(other))
        .hasMessageContaining("curvefs://other/a is not mounted");
    assertThatThrownBy(() -> there.mkdirs(new Path("/../team/../teams")))
        .hasMessageContaining("/teams is not mounted")
        .hasMessageContaining("shows /team");
  }

  @Test
  void a_bind_mount_is_found_unless_it_is_covered() throws Exception {
    bash("printf text > file; mkdir \"$local/a b\"; mount -n --bind . $local/*");
    assertThat(read(through(local + "/a b"), "file")).isEqualTo("text");
    bash("mount -n -t tmpfs none $local/*");
    assertThatThrownBy(() -> write(through(local + "/a b"), "new", ""))
        .hasMessageContaining("covered");
    bash("umount -nl $local/*; umount -nl $local/*");
  }

  @Test
  void a_mounted_directory_that_was_renamed_has_its_new_path() throws Exception {
    bash("mkdir old; mount -n --bind old $local");
    write(through(local.toString()), "old/file", "text");
    bash("mv old new; mkdir old");
    assertThat(read(through(local.toString()), "new/file")).isEqualTo("text");
    bash("umount -nl $local");
  }

  @Test
  void a_mount_inside_the_file_system_is_left_alone() throws Exception {
    bash("mkdir inner; mount -n -t tmpfs none inner; touch inner/kept");
    assertThatThrownBy(() -> write(through(HERE), "inner/new", ""))
        .hasMessageContaining("not mounted");
    assertThatThrownBy(() -> through(HERE).delete(directory, true))
        .hasMessageContaining("mount point");
    assertThat(bash("ls inner; umount -nl inner")).isEqualTo("kept");
  }

  @Test
  void a_writable_mount_is_preferred() throws Exception {
    bash("mount -ni -o remount,bind,ro " + HERE);
    try {
      write(FileSystem.newInstance(CurvefsContract.ROOT, new Configuration()), "file", "text");
      assertThat(read(here, "file")).isEqualTo("text");
      assertThatThrownBy(() -> write(here, "new", "")).hasMessageContaining("Read-only");
    } finally {
      bash("mount -ni -o remount,bind,rw " + HERE);
    }
  }

  @Test
  void an_unmount_during_a_call_does_not_expose_the_local_directory() throws Exception {
    bash("mount -n --bind . $local");
    java.nio.file.Path file = Paths.get(path("file").toString());
    try (PinnedMounts mounts =
        new PinnedMounts(CurvefsContract.ROOT.getAuthority(), local.toString())) {
      java.nio.file.Path resolved = mounts.find(file, file).orElseThrow().resolve(file);
      bash("umount -nl $local");
      Files.writeString(resolved, "text");
    }
    assertThatThrownBy(() -> write(through(local.toString()), "new", ""))
        .hasMessageContaining("not mounted");
    assertThat(local.list()).isEmpty();
    assertThat(read(here, "file")).isEqualTo("text");
  }

  @Test
  void an_idle_program_permits_an_unmount() throws Exception {
    bash("mount -n --bind . $local");
    FileSystem bound = through(local.toString());
    write(bound, "file", "");
    bash("until umount -n $local; do ((SECONDS < 120)); sleep 0.2; done");
    assertThatThrownBy(() -> write(bound, "new", "")).hasMessageContaining("not mounted");
  }

  @Test
  void a_late_task_neither_fails_a_delete_nor_sees_a_part_of_the_tree() throws Exception {
    bash("mkdir -p tree/late; touch tree/a{10..40} tree/z");
    ExecutorService other = Executors.newSingleThreadExecutor();
    CyclicBarrier start = new CyclicBarrier(2);
    Future<Boolean> seesPart =
        other.submit(
            () -> {
              start.await();
              for (int i = 0; there.exists(path("tree/a10")); i++) {
                var unused = new File(THERE, directory.getName() + "/tree/late/" + i).mkdir();
              }
              return there.exists(path("tree/z"));
            });
    other.shutdown();
    start.await();

    assertThat(here.delete(path("tree"), true)).isTrue();

    assertThat(seesPart.get()).isFalse();
    assertThat(bash("ls -A")).isEmpty();
  }

  @Test
  void the_remains_of_a_killed_delete_are_hidden_and_go_with_the_next_one() throws Exception {
    bash("mkdir -p .curvefs-deleting-00000000-{gone,again}/a again/b .curvefs-deleting-notes");
    assertThat(here.listStatus(directory)).hasSize(2);

    assertThat(here.delete(path("gone"), true)).isFalse();
    assertThat(here.delete(path("again"), true)).isTrue();

    assertThat(bash("ls -A")).isEqualTo(".curvefs-deleting-notes");
  }

  @Test
  void a_delete_spares_the_hidden_tree_of_another_user() throws Exception {
    bash("mkdir -p {.curvefs-deleting-00000000-,}tree/a; chown 1234 .curvefs-*");

    assertThat(here.delete(path("tree"), true)).isTrue();

    assertThat(bash("find . -name a")).isEqualTo("./.curvefs-deleting-00000000-tree/a");
    bash("rm -r .curvefs-*");
  }

  @Test
  void a_tree_with_the_longest_name_is_deleted() throws Exception {
    write(here, "n".repeat(255) + "/file", "");

    assertThat(here.delete(path("n".repeat(255)), true)).isTrue();

    assertThat(bash("ls -A")).isEmpty();
  }
}
