package io.curvefs.cli.support;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cli.inspect.InspectionFixture;
import io.curvefs.objectstore.testing.MemoryS3Server;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A mistyped command does what was meant, or names the mistake. */
class TypingMistakesTest extends InspectionFixture {
  private Said typed(String line) {
    return curvefs((Object[]) line.replace("NAME", fileSystem).split(" "));
  }

  private Said accepted(String line) {
    Said said = typed(line);
    assertThat(said.exit()).as("%s: %s", line, said.err()).isZero();
    return said;
  }

  private String refused(String line) {
    Said said = typed(line);
    assertThat(said.exit()).as(line).isOne();
    return said.err();
  }

  @Test
  void the_file_system_can_always_be_named_with_an_option() throws IOException {
    directory(root, "d");
    accepted("top --fs NAME");
    accepted("source list --fs=NAME");
    assertThat(accepted("summary /d --by User --fs NAME").out())
        .isEqualTo(accepted("summary NAME /d --by user").out());
    assertThat(refused("top --fs absent")).contains("absent");
    assertThat(refused("top /proc")).contains("/proc is not in a CurveFS mount");
    assertThat(typed("source list NAME --fs other").exit()).isEqualTo(2);
  }

  @Test
  void replacing_or_unbinding_says_what_stays_as_it_was() {
    assertThat(accepted("cachecluster add near 127.0.0.1:1 --force --replace").err())
        .contains("no memcached cluster 'near' to replace");
    assertThat(accepted("site add oslo --fs NAME --cache-cluster near --replace").err()).isEmpty();
    assertThat(accepted("site add osloo --fs NAME --replace").err())
        .contains("no site 'osloo' to replace", "unchanged: oslo", "site remove osloo");
    assertThat(accepted("cachecluster unbind --fs NAME").err())
        .contains("site 'oslo' still uses memcached cluster 'near'");
  }

  @Test
  void a_wrong_bucket_or_endpoint_is_named_without_advice_that_cannot_help() throws IOException {
    try (MemoryS3Server s3 = MemoryS3Server.start()) {
      s3.bucket("copy");
      String site = "site add oslo --fs NAME ";
      String replica =
          site
              + "--replica-access-key k --replica-secret-key s --replica s3://%s --replica-endpoint"
              + " %s";
      String source = "source set NAME s3://%s/ --anonymous --endpoint %s";
      String withBucket = s3.endpoint() + "/copy";
      for (String line : new String[] {replica, source}) {
        assertThat(refused(line.formatted("absent", s3.endpoint())))
            .contains("does not exist")
            .doesNotContain("--bucket");
        assertThat(refused(line.formatted("copy", withBucket)))
            .contains("seems to include a bucket")
            .doesNotContain("--force");
      }
      assertThat(refused(site + "--endpoint " + withBucket))
          .contains("seems to include a bucket")
          .doesNotContain("--force");
      assertThat(accepted(replica.formatted("copy", s3.endpoint())).err())
          .contains("has no blocks");
    }
  }

  @Test
  void rebuild_is_found_and_names_a_directory_that_is_given_twice(@TempDir Path directory)
      throws IOException {
    Said misplaced = run("rebuild");
    assertThat(misplaced.exit()).isEqualTo(2);
    assertThat(misplaced.err()).contains("'curvefs cluster rebuild'").doesNotContain("restore");

    Path link = Files.createSymbolicLink(directory.resolve("link"), directory);
    assertThat(run("cluster", "rebuild", "--data-dir", directory, "--from", link).err())
        .contains("is given twice");
  }

  @Test
  void a_group_of_commands_lists_them_if_it_gets_another_word() {
    for (String group : new String[] {"snapshot", "trash", "quota", "fs", "job", "cluster token"}) {
      Said said = run((Object[]) (group + " /mnt/data").split(" "));
      assertThat(said.exit()).as(group).isEqualTo(2);
      assertThat(said.err())
          .contains("'/mnt/data' is not a command", "'curvefs " + group + " COMMAND ...'", "list")
          .hasLineCount(1);
    }
    assertThat(run("warmup", "absent").err()).contains("one of add, list");
    assertThat(run("snapshot", "--absent").err()).contains("Unknown option");
  }

  @Test
  void a_list_of_servers_may_arrive_as_several_arguments() {
    accepted("cachecluster add split 127.0.0.1:1, 127.0.0.1:2 127.0.0.1:3 --force");
    accepted("cachecluster remove-server split 127.0.0.1:2 127.0.0.1:3");
    assertThat(refused("cachecluster add-server split 127.0.0.1:4 127.0.0.1:4 --force"))
        .contains("listed twice");
  }
}
