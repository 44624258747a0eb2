package io.curvefs.e2e.project;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** The keys of all commands follow docs/reference/json.md. */
@Timeout(300)
@Tag("extended")
class JsonStyleTest {
  private static final Pattern SNAKE_CASE = Pattern.compile("[a-z][a-z0-9]*(_[a-z0-9]+)*");
  private static final Pattern OTHER_UNIT =
      Pattern.compile(
          "(^|(?<!_per)_)(nanos|micros|millis|ms|secs?|minutes|hours|days|[kmgt]i?b|pct)(_|$)");
  private static final String UNIT = "(^|_)(bytes|seconds|percent|per_second)";
  private static final Pattern WITH_UNIT = Pattern.compile(UNIT + "(_|$)");
  private static final Pattern UNIT_LAST = Pattern.compile(UNIT + "(_max|_min)?$");

  /** A key that code gives to a document. */
  private static final Pattern WRITTEN =
      Pattern.compile("\\.(?:(?:with|put)\\(|withIf\\([^\";]*,)\\s*\"([^\"]+)\",");

  private final Set<String> seen = new TreeSet<>();

  private static boolean isStyled(String key) {
    return SNAKE_CASE.matcher(key).matches()
        && !OTHER_UNIT.matcher(key).find()
        && (!WITH_UNIT.matcher(key).find() || UNIT_LAST.matcher(key).find());
  }

  @Test
  void no_source_writes_a_key_of_another_style() throws IOException {
    for (String sources :
        List.of(
            "command/src/main/java",
            "command/admin/src/main/java",
            "command/tools/src/main/java",
            "end-to-end/src/test/java/io/curvefs/e2e/volume/crash")) {
      try (Stream<Path> files = Files.walk(Checkout.HOME.resolve(sources))) {
        for (Path file : files.filter(Files::isRegularFile).toList()) {
          String source = Files.readString(file);
          if (source.contains("JsonObject") || source.contains("Object> values")) {
            WRITTEN.matcher(source).results().forEach(key -> seen.add(key.group(1)));
          }
        }
      }
    }

    assertThat(seen).hasSizeGreaterThan(150);
    assertThat(seen.stream().filter(key -> !isStyled(key))).isEmpty();
  }

  @Test
  void what_commands_print_is_in_the_style(@TempDir Path dir) throws IOException {
    Cluster cluster = SharedCluster.get();
    String meta = "--meta=" + cluster.addresses();
    String bucket = SharedCluster.newFileSystem(Storage.BUCKET);
    String volumes = SharedCluster.newFileSystem(Storage.VOLUME);
    cluster.fs("set", bucket, "--trash", "1d").ok();
    Path log = dir.resolve("access");
    Mount mount = cluster.mount(bucket, "access_log=" + log);
    try {
      Shell.bash(mount.root(), "mkdir d; echo kept > d/kept; echo gone > gone; rm gone");
      InProcessCommand.curvefs("quota", "set", bucket, "/d", "--bytes", "1G", meta).ok();
      check("clone", mount.path("d"), mount.path("cloned"));
      check("warmup", "add", mount.path("d"));
      check("warmup", "check", mount.path("d"));
      check("warmup", "list", mount.root());
      check("warmup", "evict", mount.path("d"));
      check("quota", "list", bucket, meta);
      check("quota", "check", bucket, meta);
      check("fs", "info", bucket, meta);
      check("status", meta);
    } finally {
      mount.unmount();
    }
    check("profile", log);
    check("trash", "list", bucket, meta);
    check("fs", "list", meta);
    check("cluster", meta);
    check("backup", dir.resolve("backup"), meta);
    for (String what : List.of("status", "plan", "history", "config")) {
      check("balance", what, meta);
    }
    check("volume", "list", volumes, meta);
    check("volume", "usage", volumes, "--map", meta);
    check("volume", "defrag", volumes, meta);
    check("fsck", volumes, meta);

    assertThat(seen)
        .contains("total_bytes", "created", "p99_seconds", "found_bytes", "held_seconds")
        .contains("planned_operations_per_second", "to_move_bytes", "imported_files");
  }

  private void check(Object... command) {
    List<Object> arguments = new ArrayList<>(List.of(command));
    arguments.add("--json");
    Shell.Result result = InProcessCommand.curvefs(arguments.toArray());
    assertThat(result.out()).as("%s: %s", arguments, result.err()).isNotBlank();
    checkKeys(arguments.toString(), JsonMapper.shared().readTree(result.out()));
  }

  private void checkKeys(String command, JsonNode node) {
    node.forEach(inner -> checkKeys(command, inner));
    for (String key : node.propertyNames()) {
      seen.add(key);
      if (!key.startsWith("/")) { // a mount point, which is data
        assertThat(key)
            .as(command)
            .matches(JsonStyleTest::isStyled, "the style of docs/reference/json.md");
      }
    }
  }
}
