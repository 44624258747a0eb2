package io.curvefs.client.mount;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.slf4j.LoggerFactory;

class UpdatedbExclusionTest {
  @TempDir Path directory;

  private String edited(String text) throws IOException {
    Path file = Files.writeString(directory.resolve("conf"), text, ISO_8859_1);
    UpdatedbExclusion.addTo(file);
    Object inode = Files.getAttribute(file, "unix:ino");
    UpdatedbExclusion.addTo(file);
    assertThat(Files.getAttribute(file, "unix:ino")).isEqualTo(inode);
    assertThat(directory.toFile().list()).containsExactly("conf");
    return Files.readString(file, ISO_8859_1);
  }

  @Test
  void the_type_is_added_once_and_all_other_bytes_stay() throws IOException {
    assertThat(edited("# PRUNEFS=\"\377\"\nPRUNEFS = \"nfs\" # \"x\"\n"))
        .isEqualTo("# PRUNEFS=\"\377\"\nPRUNEFS = \"nfs fuse.curvefs\" # \"x\"\n");
    assertThat(edited("# PRUNEFS")).isEqualTo("# PRUNEFS\nPRUNEFS=\"fuse.curvefs\"\n");
    assertThat(edited("PRUNEFS=\"FUSE.CURVEFS a\"")).isEqualTo("PRUNEFS=\"FUSE.CURVEFS a\"");
  }

  @Test
  void a_missing_file_or_an_unknown_syntax_changes_nothing() throws IOException {
    UpdatedbExclusion.addTo(directory.resolve("absent"));
    assertThat(edited("export PRUNEFS='nfs'\n")).isEqualTo("export PRUNEFS='nfs'\n");
  }

  @Test
  void the_target_of_a_link_is_replaced_as_a_whole_and_keeps_its_mode() throws IOException {
    Path file = Files.writeString(directory.resolve("conf"), "PRUNEFS=\"\"");
    Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-rw----"));
    Path old = Files.createLink(directory.resolve("old"), file);
    Path link = Files.createSymbolicLink(directory.resolve("link"), file);

    UpdatedbExclusion.addTo(link);

    assertThat(link).isSymbolicLink().hasContent("PRUNEFS=\"fuse.curvefs\"");
    assertThat(old).hasContent("PRUNEFS=\"\"");
    assertThat(Files.getPosixFilePermissions(file)).isEqualTo(Files.getPosixFilePermissions(old));
  }

  @Test
  @Tag("root")
  void a_read_only_file_causes_a_warning_only_if_it_lacks_the_type() throws Exception {
    Path complete = Files.writeString(directory.resolve("complete"), "PRUNEFS=\"fuse.curvefs\"");
    Path lacking = Files.writeString(directory.resolve("lacking"), "PRUNEFS=\"nfs\"");
    Logger logger = (Logger) LoggerFactory.getLogger(UpdatedbExclusion.class);
    ListAppender<ILoggingEvent> logged = new ListAppender<>();
    logged.start();
    run("mount", "-n", "-o", "bind,ro", directory.toString(), directory.toString());
    logger.addAppender(logged);
    try {
      UpdatedbExclusion.addTo(complete);
      UpdatedbExclusion.addTo(lacking);
    } finally {
      logger.detachAppender(logged);
      run("umount", "-nl", directory.toString());
    }

    assertThat(logged.list).singleElement().asString().contains("WARN", "cannot edit " + lacking);
  }

  private static void run(String... command) throws Exception {
    assertThat(new ProcessBuilder(command).start().waitFor()).isZero();
  }
}
