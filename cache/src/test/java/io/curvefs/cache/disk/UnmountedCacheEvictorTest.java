package io.curvefs.cache.disk;

import static io.curvefs.cache.disk.TierFixture.small;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.FileContentVersionId;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class UnmountedCacheEvictorTest {
  private static final UUID OTHER = new UUID(7, 7);
  private static final long SIZE = 1 << 20;

  @TempDir Path cache;
  @TempDir Path elsewhere;
  private final TierFixture fixture = new TierFixture();
  private CacheDirectory other;

  @BeforeEach
  void create() throws IOException {
    other = CacheDirectory.open(cache, OTHER);
  }

  @AfterEach
  void close() {
    fixture.close();
  }

  private DiskTier mount(DiskHeadroom disk) throws Exception {
    DiskTier tier =
        DiskTier.open(
            TierFixture.options(List.of(cache), SIZE, 1000),
            fixture.pool,
            fixture.clock,
            () -> 0,
            directory -> disk);
    fixture.closeLater(tier);
    TierFixture.awaitScan(tier);
    return tier;
  }

  private static Path write(Path file) throws IOException {
    Files.createDirectories(file.getParent());
    return Files.write(file, new byte[small(1).length()]);
  }

  private Path block(int number) throws IOException {
    return write(other.pathOf(small(number)));
  }

  private WholeFileCopy copy(int number) throws IOException {
    return other.copies().create(new FileContentVersionId(number, 1, 1000));
  }

  @Test
  void only_as_much_is_evicted_as_the_mount_lacks() throws Exception {
    List<Path> blocks = List.of(block(1), block(2), block(3), block(4), block(5));
    long each = DiskCacheIndex.chargedBytes(small(1));
    TierFixture.look(
        mount(() -> SIZE + (3 - blocks.stream().filter(Files::exists).count()) * each));
    assertThat(blocks).filteredOn(Files::exists).hasSize(3);
  }

  @Test
  void a_mounted_file_system_keeps_its_blocks_until_its_heartbeat_is_old() throws Exception {
    Path block = block(1);
    Path heartbeat = write(other.root().resolve("mounts/process"));
    DiskTier tier = mount(() -> 0);
    assertThat(block).exists();

    Files.setLastModifiedTime(heartbeat, FileTime.fromMillis(0));
    TierFixture.look(tier);
    assertThat(block).doesNotExist();
  }

  @Test
  void pins_journals_jobs_and_foreign_files_stay() throws Exception {
    List<Path> evicted = List.of(block(1), copy(1).directory());
    Path pinned = block(2);
    CacheDirectory.makePinned(pinned);
    WholeFileCopy pinnedCopy = copy(2);
    pinnedCopy.pin();
    Files.createSymbolicLink(other.pathOf(3), elsewhere);
    CacheDirectory linked = CacheDirectory.open(elsewhere, new UUID(8, 8));
    Files.createSymbolicLink(cache.resolve(linked.root().getFileName()), linked.root());
    List<Path> kept =
        List.of(
            pinned,
            pinnedCopy.directory(),
            write(elsewhere.resolve(small(3).toString())),
            write(linked.pathOf(small(1))),
            Files.writeString(block(4), "not a block"),
            write(other.pathOf(1).resolve("notes.tmp")),
            write(copy(3).directory().resolve("notes")),
            write(cache.resolve("writeback/" + OTHER + "/segment")),
            write(cache.resolve("warmup/" + OTHER + "/job")),
            write(cache.resolve(new UUID(9, 9) + "/blocks/01/" + small(1))));

    mount(() -> 0);

    assertThat(evicted).noneMatch(Files::exists);
    assertThat(kept).allMatch(Files::exists);
  }
}
