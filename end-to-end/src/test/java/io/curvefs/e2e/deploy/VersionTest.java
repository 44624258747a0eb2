package io.curvefs.e2e.deploy;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Shell;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests how builds and packages get their version and commit. */
class VersionTest {
  /** Enters a new repository that has the build scripts. */
  private static final String REPOSITORY =
      """
      set -e
      unset "${!GIT_@}"
      export GIT_CONFIG_GLOBAL=/dev/null GIT_CONFIG_NOSYSTEM=1
      commit() {
        git add .
        GIT_COMMITTER_DATE=$1T00:00:00Z git -c user.name=test -c user.email=test@example.org commit -qm "$1" --allow-empty
      }
      git init -q 'a b' && cd 'a b'
      cp -r "$checkout"/{bin,libexec,.gitattributes,.gitignore} .
      echo '<revision>0.4.0-SNAPSHOT</revision>' > pom.xml
      commit 2027-01-01
      """;

  @TempDir Path directory;

  private List<String> inRepository(String script) {
    return Shell.bash(directory, "checkout='" + Checkout.HOME + "'\n" + REPOSITORY + script)
        .lines()
        .toList();
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "true",
        "chown -R 1234 .",
        "git worktree add -q ../tree; commit 2027-01-02; cd ../tree",
        "git archive --prefix=source/ HEAD | tar -x; rm -rf .git; cd source"
      })
  void every_kind_of_source_tree_knows_its_commit(String prepare) {
    List<String> lines =
        inRepository("git rev-parse --short=8 HEAD; " + prepare + "; libexec/version");
    assertThat(lines.get(1)).isEqualTo("0.4.0-SNAPSHOT+" + lines.get(0));
  }

  @Test
  void a_copy_does_not_take_the_commit_of_a_repository_around_it() {
    assertThat(inRepository("mkdir copy; cp -r libexec pom.xml copy; copy/libexec/version"))
        .containsExactly("0.4.0-SNAPSHOT+unknown");
  }

  @Test
  void a_commit_that_changes_no_source_is_recorded_without_compiling() {
    List<String> lines =
        inRepository(
            """
            mkdir -p dist/current module/src/main
            touch module/pom.xml dist/current/curvefs.built
            bin/build
            commit 2027-01-02
            bin/build
            git rev-parse --short=8 HEAD
            cat dist/current/curvefs.version
            """);
    assertThat(lines).hasSize(2).endsWith("0.4.0-SNAPSHOT+" + lines.get(0));
  }

  @Test
  void each_package_upgrades_the_one_before() {
    List<String> versions =
        inRepository(
            """
            echo 0.1.0~20261228235959.01bde676
            libexec/version --package
            commit 2027-01-02
            for version in 0.4.0-SNAPSHOT 0.4.0 0.4.1-SNAPSHOT 0.4.1 0.10.0; do
              echo "<revision>$version</revision>" > pom.xml
              libexec/version --package
            done
            """);
    assertThat(versions).hasSize(7).allMatch(version -> version.matches("[\\d.~+]+\\p{XDigit}{8}"));
    for (int i = 1; i < versions.size(); i++) {
      Shell.run("dpkg", "--compare-versions", versions.get(i - 1), "lt", versions.get(i)).ok();
    }
  }

  @Test
  void the_command_the_chart_and_the_changelog_have_the_version_of_the_sources() {
    String version = Shell.bash(Checkout.HOME, "libexec/version").split("[+]", 2)[0];

    assertThat(Shell.run(Checkout.CURVEFS, "--version").ok().out())
        .startsWith("curvefs " + version + "+");
    assertThat(Checkout.HOME.resolve("deploy/helm/curvefs-csi/Chart.yaml"))
        .content()
        .contains("\nversion: " + version + "\n", "\nappVersion: " + version + "\n");
    assertThat(Shell.bash(Checkout.HOME, "grep -m 1 '^## ' CHANGELOG.md").strip())
        .isEqualTo(
            "## " + version.replaceFirst("[.]0(?![.])", "").replace("-SNAPSHOT", " (unreleased)"));
  }
}
