package io.curvefs.e2e.deploy;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Processes start from the archive of classes that the build has made. */
@Tag("extended")
class ClassArchiveTest {
  private static final String FIX = "run libexec/class-list to regenerate libexec/classes.txt";

  @Test
  void the_list_is_sorted_and_names_only_the_jdk_and_existing_library_classes() throws IOException {
    List<String> lines = Files.readAllLines(Checkout.HOME.resolve("libexec/classes.txt"));
    assertThat(lines.equals(lines.stream().distinct().sorted().toList())).as(FIX).isTrue();
    assertThat(lines).filteredOn(contains("io/curvefs/")).as(FIX).isEmpty();
    assertThat(lines)
        .filteredOn(contains("io/grpc/"))
        .as("the commands in libexec/class-list must load no gRPC class")
        .isEmpty();
    // The JDK's classes differ between the supported versions.
    assertThat(lines)
        .filteredOn(contains("^(@|(javax?|jdk|sun|com/sun)/)").negate())
        .isNotEmpty()
        .filteredOn(name -> getClass().getResource("/" + name + ".class") == null)
        .as(FIX)
        .isEmpty();
  }

  @Test
  void a_mount_loads_its_classes_and_lambdas_from_the_archive(@TempDir Path directory)
      throws IOException {
    Path log = directory.resolve("loaded");
    Mount mount = SharedCluster.get().unmounted(SharedCluster.newFileSystem());
    Shell.run(
            "env",
            "CURVEFS_JAVA_FLAGS=-XX:TieredStopAtLevel=1 -Xlog:class+load:" + log + ":none",
            Checkout.MOUNT,
            SharedCluster.get().addresses() + "/" + mount.fileSystem(),
            Files.createDirectories(mount.root()),
            "-o",
            "mount_wait=120,cache_dir=%s/cache,log_file=%s.log".formatted(directory, mount.root()))
        .ok();
    Files.write(mount.path("file"), new byte[1 << 20]);
    mount.unmount();

    // Other sources are those of code that is generated at run time.
    List<String> loaded =
        Files.readAllLines(log).stream()
            .filter(contains("source: (shared|file:|jrt:)|[$]Lambda"))
            .toList();
    assertThat(loaded).as("only the CSI driver needs gRPC").noneMatch(contains("^io[.]grpc[.]"));
    Predicate<String> ours = contains("^io[.]curvefs[.]");
    Predicate<String> jdk = contains("^(javax?|jdk|sun|com[.]sun)[.]");
    Predicate<String> lambda = contains("[$]Lambda");
    assertArchived(loaded, ours.and(lambda.negate()), 98, "check ClassListGenerator");
    assertArchived(loaded, ours.and(lambda), 90, "check ClassListGenerator");
    assertArchived(loaded, ours.or(jdk).negate(), 95, FIX);
    assertArchived(loaded, jdk, 80, FIX); // the list may be that of another Java version
  }

  private static void assertArchived(
      List<String> loaded, Predicate<String> kind, int percentMin, String fix) {
    List<String> classes = loaded.stream().filter(kind).toList();
    assertThat(classes)
        .hasSizeGreaterThan(100)
        .filteredOn(contains("shared objects file").negate())
        .as("not in the archive, of %d: %s", classes.size(), fix)
        .hasSizeLessThanOrEqualTo(classes.size() * (100 - percentMin) / 100);
  }

  private static Predicate<String> contains(String regex) {
    return Pattern.compile(regex).asPredicate();
  }
}
