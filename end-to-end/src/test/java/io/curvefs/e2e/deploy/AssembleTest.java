package io.curvefs.e2e.deploy;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Shell;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs {@code libexec/assemble} on fake jars. {@code bin/package} packs every jar of its build. */
@Tag("extended")
class AssembleTest {
  private static final String JARS = "curvefs-cache-1.jar curvefs-command-1.jar library-1.jar";

  /** The fake JDK skips the class archive and the native libraries, which need real jars. */
  private static final String CHECKOUT =
      """
      cp -r '%s'/{libexec,pom.xml} .
      mkdir -p command/target/lib jdk/bin
      for tool in java jar; do cp /bin/true jdk/bin/$tool; done
      echo 'JAVA_VERSION="17.0.2"' > jdk/release
      touch -d yesterday libexec/*classes.txt
      touch command/target/{curvefs-command-1,lib/curvefs-cache-1,lib/library-1}.jar
      """;

  @TempDir Path checkout;

  @BeforeEach
  void createCheckout() {
    run(CHECKOUT.formatted(Checkout.HOME));
  }

  private String run(String script) {
    return Shell.bash(checkout, script).strip();
  }

  /** Returns the directory of the build. */
  private String assemble() {
    return run("JAVA_HOME=$PWD/jdk libexec/assemble pom.xml");
  }

  private String jars() {
    return run("cd dist/current; echo *.jar");
  }

  @Test
  void the_jar_of_the_tests_is_left_out_and_causes_no_new_build() {
    run("touch command/target/curvefs-command-1-tests.jar");
    String build = assemble();
    assertThat(jars()).isEqualTo(JARS);

    run("rm command/target/curvefs-command-1-tests.jar");
    assertThat(assemble()).isEqualTo(build);
  }

  @Test
  void a_build_with_a_jar_that_maven_no_longer_provides_is_replaced() {
    run("touch command/target/lib/dropped-1.jar");
    assemble();
    assertThat(jars()).contains("dropped-1.jar");

    run("rm command/target/lib/dropped-1.jar");
    assemble();
    assertThat(jars()).isEqualTo(JARS);
  }

  @Test
  void a_build_with_an_outdated_jar_is_replaced() {
    assemble();
    for (String jar : JARS.split(" ", -1)) {
      run("jar=$(find command -name %s); rm $jar; echo new > $jar".formatted(jar));
      assemble();
      assertThat(checkout.resolve("dist/current").resolve(jar)).hasContent("new");
    }
  }
}
