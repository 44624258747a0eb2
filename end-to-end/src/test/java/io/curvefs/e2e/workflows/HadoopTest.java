package io.curvefs.e2e.workflows;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs Hadoop programs on mounts, in other JVMs, so that their libraries stay out of this one. */
@Tag("extended")
class HadoopTest {
  private static final Path OUTPUT = Checkout.HADOOP_JAR.getParent();
  private static final Path SPARK = Checkout.HOME.resolve("end-to-end/src/test/resources/spark");

  @TempDir private Path directory;
  private Mount here;
  private Mount there;

  @BeforeEach
  void mount() throws IOException {
    here = SharedCluster.get().mount(SharedCluster.newFileSystem());
    Files.createDirectory(here.path("team"));
    there = SharedCluster.get().mount(here.fileSystem(), "subdir=/team");
  }

  /** Returns the start of a shell command. */
  private String java() throws IOException {
    return "cd '%s'; '%s/bin/java' -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp '%s:%s:%s' "
        .formatted(
            directory,
            System.getProperty("java.home"),
            Checkout.HADOOP_JAR,
            OUTPUT.resolve("test-classes"),
            Files.readString(OUTPUT.resolve("test-classpath")));
  }

  @Test
  void the_contract_tests_and_those_of_the_module_pass() throws IOException {
    String properties =
        "-Dcurvefs.test.name=%s -Dcurvefs.test.here=%s -Dcurvefs.test.there=%s"
            .formatted(here.fileSystem(), here.root(), there.root());
    String results =
        Shell.inMountNamespace(
                java() + properties + " io.curvefs.hadoop.MountedTestLauncher", here, there)
            .ok()
            .out();
    System.out.println(results);
    assertThat(results.lines())
        .filteredOn(line -> line.startsWith("SUCCESSFUL"))
        .hasSizeGreaterThan(150);
    // Hadoop's default bulk delete takes one path at a time.
    assertThat(results.lines())
        .filteredOn(line -> line.startsWith("ABORTED"))
        .allMatch(line -> line.contains("less than or equal to page size: 1"));
  }

  @Test
  void a_user_deletes_a_tree_entirely_or_not_at_all_and_the_trash_keeps_its_path()
      throws IOException {
    Cluster cluster = SharedCluster.get();
    String name = here.fileSystem();
    cluster.fs("set", name, "--trash", "1d").ok();
    Shell.bash(
        here.path("team"),
        """
        mkdir -p {own,locked,sticky}/z saved/z .curvefs-deleting-00000000-..
        rmdir .curvefs-*
        touch {own,locked,sticky}/{a,z/file}
        chown -R nobody .; chown -R root {locked,sticky}/z; chmod 1777 sticky/z
        """);
    Shell.run(Checkout.CURVEFS, "snapshot", "create", here.path("team/saved/z"), "v1").ok();
    cluster.run(List.of("quota", "set", name, "/team", "--inodes", "1")).ok();
    // The capability lets the user read the class path.
    String asUser =
        "; setpriv --reuid nobody --inh-caps +dac_read_search --ambient-caps +dac_read_search ";
    String remove =
        "org.apache.hadoop.fs.FsShell -rm -r curvefs://" + name + "/team/{own,locked,sticky,saved}";

    assertThat(Shell.inMountNamespace(java().replace("; ", asUser) + remove, here).err())
        .contains("locked: Permission denied", "sticky: Permission denied", "not empty");

    assertThat(Shell.bash(there.root(), "ls -A | xargs; echo */a").lines())
        .containsExactly("locked saved sticky", "locked/a sticky/a");
    cluster.trash("restore", name, "/team/own", "/team/.curvefs-deleting-00000000-..").ok();
    assertThat(there.path("own/z/file")).exists();
  }

  @Tag("long")
  @Test
  void two_clusters_with_one_name_need_a_choice() throws IOException {
    try (Cluster other = new Cluster(1)) {
      String name = here.fileSystem();
      other.createFileSystem(name);
      Mount namesake = other.mount(name);
      String shell = java() + "org.apache.hadoop.fs.FsShell ";
      String mkdir = " -mkdir curvefs://" + name + "/new";
      assertThat(Shell.inMountNamespace(shell + mkdir, here, namesake).err())
          .contains("is ambiguous", "fs.curvefs.mount." + name);
      String choice = "-Dfs.curvefs.mount." + name + "=" + namesake.root();
      Shell.inMountNamespace(shell + choice + mkdir, here, namesake).ok();
      assertThat(namesake.path("new")).isDirectory();
      assertThat(here.path("new")).doesNotExist();
    }
  }

  @Tag("long")
  @Test
  void spark_writes_parquet_and_delta_tables_on_two_hosts() {
    String python = System.getProperty("curvefs.test.spark-python", "");
    if (python.isEmpty()) {
      python = directory.resolve("venv/bin/python").toString();
      Shell.run("python3", "-m", "venv", directory.resolve("venv")).ok();
      Shell.run(
              python,
              "-m",
              "pip",
              "install",
              "--no-compile",
              "-r",
              SPARK.resolve("requirements.txt"))
          .ok();
    }
    Shell.run(
            "env",
            "-C",
            directory,
            python,
            SPARK.resolve("two_hosts.py"),
            Checkout.HADOOP_JAR,
            here.fileSystem(),
            here.root(),
            there.root())
        .ok();
  }
}
