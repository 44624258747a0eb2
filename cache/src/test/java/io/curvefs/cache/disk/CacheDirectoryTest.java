package io.curvefs.cache.disk;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.cache.SliceBlockId;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.FileAttribute;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.UUID;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;
import net.jqwik.api.constraints.LongRange;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class CacheDirectoryTest {
  private static final UUID NAMESPACE = UUID.fromString("00112233-4455-6677-8899-aabbccddeeff");

  @TempDir Path parent;

  @Test
  void the_names_of_files_are_frozen() throws IOException {
    Path cache = parent.resolve("a/b");
    assertThat(CacheDirectory.open(cache, NAMESPACE).pathOf(new SliceBlockId(0x1fe, 3, 4096)))
        .isEqualTo(cache.resolve("00112233-4455-6677-8899-aabbccddeeff/blocks/01/510_3_4096"));
    SliceBlockId onVolumes =
        SliceBlockId.of(new SliceBlockId.OnVolumes(510, 0, 77, List.of()), 3, 4096);
    assertThat(CacheDirectory.parseBlockName("510_3_4096v77")).isEqualTo(onVolumes);
    assertThat(CacheDirectory.parseBlockName("510_3_4096v78")).isNotNull().isNotEqualTo(onVolumes);
    SliceBlockId restored =
        SliceBlockId.of(new SliceBlockId.OnVolumes(510, 9, 77, List.of()), 3, 4096);
    assertThat(CacheDirectory.parseBlockName("510_3_4096v77h9"))
        .isEqualTo(restored)
        .isNotEqualTo(onVolumes);
    assertThat(List.of("510_3_4096h9", "510_3_4096h9v77", "510_3_4096v77h0", "510_3_4096v77h"))
        .allSatisfy(name -> assertThat(CacheDirectory.parseBlockName(name)).isNull());
  }

  @Property(tries = 200)
  @net.jqwik.api.Tag("extended")
  void the_name_of_a_block_names_it(
      @ForAll @LongRange long slice,
      @ForAll @IntRange(max = Integer.MAX_VALUE) int index,
      @ForAll @IntRange(min = 1, max = SliceBlockId.BYTES_MAX) int length) {
    SliceBlockId id = new SliceBlockId(slice & Long.MAX_VALUE, index, length);
    assertThat(CacheDirectory.parseBlockName(id.toString())).isEqualTo(id);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "",
        "1",
        "1_2",
        "1_2_0",
        "1_2_4194305",
        "01_2_3",
        "-1_2_3",
        "1_2_3.tmp",
        "9999999999999999999_1_1",
        "1_9999999999_1",
        "1_2_3_4",
        "1_2_3v",
        "1_2_3v0",
        "../1_2_3"
      })
  void other_names_name_no_block(String name) {
    assertThat(CacheDirectory.parseBlockName(name)).isNull();
  }

  @Test
  void only_the_configured_directory_may_be_a_symbolic_link() throws IOException {
    Path real = Files.createDirectory(parent.resolve("real"), owner());
    Path link = Files.createSymbolicLink(parent.resolve("link"), real);
    UUID other = new UUID(1, 2);
    assertThat(CacheDirectory.open(link, other).root())
        .isEqualTo(real.toRealPath().resolve(other.toString()));
    Files.createSymbolicLink(real.resolve(NAMESPACE.toString()), parent);
    assertRefused(real, "is a symbolic link");
  }

  @Test
  void a_dangling_link_and_a_file_are_refused() throws IOException {
    assertRefused(
        Files.createSymbolicLink(parent.resolve("link"), parent.resolve("gone")), "symbolic link");
    assertRefused(Files.createFile(parent.resolve("file")), "is not a directory: choose another");
  }

  @Test
  @Tag("root")
  void a_directory_of_another_user_is_refused() throws IOException {
    TierFixture.requireRoot();
    Path foreign = Files.createDirectory(parent.resolve("foreign"), owner());
    Files.setAttribute(foreign, "unix:uid", 12345);
    assertRefused(foreign, "belongs to user 12345, not to");
    Path link = Files.createSymbolicLink(parent.resolve("link"), parent);
    Files.setAttribute(link, "unix:uid", 12345, LinkOption.NOFOLLOW_LINKS);
    assertRefused(link, "is a symbolic link of another user");
  }

  @Test
  void a_directory_that_others_may_write_to_is_refused() throws IOException {
    Path open = Files.createDirectory(parent.resolve("open"));
    Files.setPosixFilePermissions(open, PosixFilePermissions.fromString("rwxrwxrwx"));
    assertRefused(open, "is writable by other users: chmod 700 it, or choose another");
    Files.setPosixFilePermissions(open, PosixFilePermissions.fromString("rwxrwxr-x"));
    Files.createFile(open.resolve("shared-with-the-group"));
    assertRefused(open, "is writable by other users: chmod 700 it, or choose another");
  }

  @Test
  void a_directory_that_was_created_with_umask_002_becomes_private() throws IOException {
    Files.createDirectory(parent.resolve("log"));
    Files.setPosixFilePermissions(parent, PosixFilePermissions.fromString("rwxrwxr-x"));
    CacheDirectory.open(parent, NAMESPACE);
    assertThat(Files.getPosixFilePermissions(parent)).isEqualTo(owner().value());
  }

  private static void assertRefused(Path directory, String why) {
    assertThatThrownBy(() -> CacheDirectory.open(directory, NAMESPACE))
        .isInstanceOf(IOException.class)
        .hasMessageStartingWith("cache directory " + directory)
        .hasMessageContaining(why)
        .extracting(Throwable::getMessage)
        .asString()
        .doesNotContain("\n");
  }

  private static FileAttribute<?> owner() {
    return PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------"));
  }
}
