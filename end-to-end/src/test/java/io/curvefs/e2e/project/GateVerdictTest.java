package io.curvefs.e2e.project;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.localcluster.LocalClusterArguments;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Checks the verdict of {@code .ci/test-report}, for which a script stands in for Maven. */
class GateVerdictTest {
  private static final String CHECKOUT =
      """
      mkdir -p .ci target {one,two/nested}/src/test/java/p
      touch one/src/test/java/p/{First,Slow}Test.java two/nested/src/test/java/p/SecondTest.java
      echo 'slow SlowTest' > .ci/long-parts
      echo p/SecondTest.java > other-shards
      cat > report <<'END'
      mkdir -p one/target/surefire-reports
      file=one/target/surefire-reports/TEST-$1.xml
      echo "<testsuite name='p.$1'><testcase name='a'>$2</testcase></testsuite>" > $file
      touch -d "${3:-1 minute}" $file
      END
      """;

  @TempDir private Path directory;

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          sh report SecondTest                                    | 0 | 2 passed, 0 failed
          sh report SecondTest "<failure>wrong</failure>"         | 1 | FAILED p.SecondTest.a: wrong
          sh report SecondTest "<error/>"                         | 1 | FAILED p.SecondTest.a
          sh report SecondTest; echo SurefireBooterForkException  | 1 | FAILED the build or a test JVM
          sh report SecondTest; exit 1                            | 1 | FAILED the build or a test JVM
          true                                                    | 1 | have not run: p.SecondTest
          sh report SecondTest "" yesterday                       | 1 | have not run: p.SecondTest
          """)
  void a_failed_test_a_dead_jvm_and_a_class_that_has_not_run_each_fail_the_gate(
      String maven, int exit, String line) {
    Shell.Result verdict = verdict(maven, "--every-class");

    assertThat(verdict.out()).contains(line);
    assertThat(verdict.exit()).isEqualTo(exit);
  }

  @Test
  void a_shard_need_not_run_the_classes_of_the_others() {
    assertThat(verdict("true", "--every-class", "--excluded=other-shards").exit()).isZero();
  }

  private Shell.Result verdict(String maven, String... options) {
    Shell.bash(directory, CHECKOUT);
    return Shell.run(
        LocalClusterArguments.line(
                List.of("env", "-C", directory, Checkout.HOME.resolve(".ci/test-report")),
                List.of("--mode=all", "--seed=1", "--budget=60"),
                List.of(options),
                List.of("--", "sh", "-c", "sh report FirstTest; " + maven))
            .toArray());
  }
}
