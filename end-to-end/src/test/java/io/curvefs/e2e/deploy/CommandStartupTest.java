package io.curvefs.e2e.deploy;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Short commands start few programs, and load only what they use, from an archive of their own. */
@Tag("extended")
class CommandStartupTest {
  private static final String MAPPER = "tools.jackson.databind.ObjectMapper";
  private static final String WHOLE_LIBC = "io.curvefs.runtime.libc.LibC";
  private static final String TLS = "sun.security.ssl.SSLEngineImpl";
  private static final String DESCRIPTORS =
      "com.google.protobuf.DescriptorProtos$FileDescriptorProto";

  @TempDir Path directory;

  @Test
  void the_scripts_start_at_most_five_programs_before_java() {
    String script =
        """
        command_not_found_handle() { echo "$1" >> programs; PATH=$real_path "$@"; }
        export -f command_not_found_handle
        real_path=$PATH PATH=/nonexistent JAVA_HOME='%s' CURVEFS_JAVA_FLAGS=-Djava.io.tmpdir=. "$BASH" '%s' --version
        """
            .formatted(System.getProperty("java.home"), Checkout.CURVEFS);
    assertThat(Shell.bash(directory, script)).startsWith("curvefs ");
    assertThat(Shell.bash(directory, "cat programs").lines()).hasSizeBetween(1, 5);
  }

  @Test
  void commands_that_ask_a_mount_load_neither_a_mapper_nor_tls_nor_all_of_libc()
      throws IOException {
    Mount mount = mountWithTree();
    assertThat(loadedBy("warmup", "add", mount.path("tree")))
        .doesNotContain(MAPPER, WHOLE_LIBC, TLS);
    assertThat(loadedBy("clone", mount.path("tree"), mount.path("clone")))
        .doesNotContain(MAPPER, WHOLE_LIBC, TLS);
  }

  @Test
  void commands_that_ask_the_metaservers_build_no_descriptors_and_no_table_for_p256()
      throws IOException {
    Mount mount = mountWithTree();
    String servers = SharedCluster.get().addresses();
    for (List<String> loaded :
        List.of(
            loadedBy("summary", mount.path("tree")),
            loadedBy("info", mount.path("tree/file")),
            loadedBy("status", "--meta", servers))) {
      assertThat(loaded)
          .contains(TLS)
          .doesNotContain(MAPPER, WHOLE_LIBC, DESCRIPTORS)
          .noneMatch(name -> name.endsWith("Secp256R1GeneratorMontgomeryMultiplier"));
    }
  }

  private static Mount mountWithTree() throws IOException {
    Mount mount = SharedCluster.get().mount(SharedCluster.newFileSystem());
    Files.writeString(Files.createDirectory(mount.path("tree")).resolve("file"), "text");
    return mount;
  }

  /** Returns the classes that a command loads, after checking that its archive has most of them. */
  private List<String> loadedBy(Object... arguments) throws IOException {
    Path log = directory.resolve(arguments[0] + ".classes");
    String flags = "-XX:TieredStopAtLevel=1 -Xlog:class+load:" + log + ":none";
    List<Object> command = new ArrayList<>(List.of("env", "CURVEFS_JAVA_FLAGS=" + flags));
    command.add(Checkout.CURVEFS);
    command.addAll(List.of(arguments));
    Shell.Result result = Shell.run(command.toArray());
    if (!arguments[0].equals("status")) { // other tests may have left problems in the cluster
      result.ok();
    }

    List<String> lines = Files.readAllLines(log);
    assertThat(lines).noneMatch(line -> line.startsWith("java.sql.Driver "));
    assertThat(lines).contains("picocli.CommandLine source: shared objects file");
    assertThat(lines)
        .filteredOn(line -> line.contains("source: file:") || line.contains("source: jrt:"))
        .as("not in the archive: run libexec/class-list to regenerate libexec/command-classes.txt")
        .hasSizeLessThan(lines.size() / 6);
    return lines.stream().map(line -> line.split(" ", 2)[0]).toList();
  }
}
