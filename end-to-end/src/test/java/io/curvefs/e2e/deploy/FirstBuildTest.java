package io.curvefs.e2e.deploy;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Shell;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Runs the quickstart in a checkout that is not built, with a fake Maven that always fails. */
@Tag("extended")
class FirstBuildTest {
  private static final String CHECKOUT =
      """
      cp -r "$checkout"/{bin,libexec,pom.xml} .
      mkdir path dev
      cat > path/mvn << 'END'
      #!/bin/sh
      echo "Apache Maven ${version:-3.10.3} (Red Hat)"
      echo "[INFO] Building curvefs-proto 1.0    [2/9]"
      test -x "$JAVA_HOME/bin/jar" && echo "[ERROR] failed with a real JDK"
      exit 1
      END
      chmod -R a+rx .
      PATH=$PWD/path:$PATH:${JAVA_HOME:-/usr}/bin
      unset CURVEFS_LIB
      mount -n -t tmpfs dev dev
      cp -a /dev/{null,fd,fuse,random,urandom} dev
      chmod 666 dev/fuse
      mount -n --bind dev /dev
      user='setpriv --reuid 65534 --regid 65534 --clear-groups'
      """;

  @TempDir Path directory;

  private Shell.Result quickstart(String prefix) {
    return Shell.inMountNamespace(
        "set -e; cd '%s'; checkout='%s'\n%s%s bin/curvefs quickstart"
            .formatted(directory, Checkout.HOME, CHECKOUT, prefix));
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      value = {
        "rm dev/fuse;|--device /dev/fuse",
        "chmod 600 dev/fuse; $user|chmod 666 /dev/fuse",
        "setpriv --bounding-set -sys_admin --inh-caps -sys_admin|needs the capability",
        "$user --no-new-privs|no_new_privs",
        "mount -n --bind path/mvn /bin/fusermount; $user|chmod u+s",
        "$user|cannot write to"
      })
  void an_unmet_need_is_named_before_the_build(String prefix, String message) {
    assertThat(quickstart(prefix).oneLineError()).contains(message);
    assertThat(directory.resolve("dist")).doesNotExist();
  }

  @ParameterizedTest
  @CsvSource({"--mount /scratch/a, true", "--mount=/scratch/a, true", "--mount /mnt/a, false"})
  void a_mount_point_that_apparmor_may_forbid_causes_a_warning(String option, boolean warns) {
    String confined =
        """
        install -D /dev/null etc/apparmor.d/fusermount3
        mount -n --bind etc /etc
        echo 'exit 1' > bin/install-packages
        $user sh -c '"$@" %s' sh\
        """;
    assertThat(quickstart(confined.formatted(option)).err().contains("AppArmor")).isEqualTo(warns);
  }

  @ParameterizedTest
  @CsvSource({"11, java javac", "21, java"})
  void the_build_and_the_tests_skip_a_default_java_that_cannot_compile(int version, String tools) {
    String java =
        """
        mkdir -p java/bin
        echo 'JAVA_VERSION="%d.0.2"' > java/release
        for tool in %s; do cp /bin/false java/bin/$tool; done
        export JAVA_HOME=$PWD/java
        install -D path/mvn .ci/test-report
        install "$checkout"/.ci/*.java .ci
        install -d -o 65534 target
        $user bin/test -pl cache || true
        """;
    Shell.Result result = quickstart(java.formatted(version, tools));
    assertThat(result.out()).as("bin/test").contains("failed with a real JDK");
    assertThat(result.err()).as("bin/build").contains("failed with a real JDK");
  }

  @ParameterizedTest
  @CsvSource({"3.8.7, wrapper", "3.9.16, wrapper", "3.10.0, real JDK", "4.0.0, real JDK"})
  void an_old_maven_is_replaced_by_the_wrapper(String version, String ran) {
    String wrapper = "echo 'echo wrapper; exit 1' > mvnw; chmod +x mvnw; version=";
    assertThat(quickstart(wrapper + version).err()).contains(ran);
  }

  @Test
  void the_build_shows_its_progress_and_its_errors() {
    Shell.Result result = quickstart("");
    assertThat(result.exit()).isEqualTo(1);
    assertThat(result.out()).contains("[2/9] curvefs-proto").doesNotContain("INFO");
    assertThat(result.err()).contains("[ERROR]", "dist/maven.log");
  }
}
