package io.curvefs.admin.dump;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.cli.inspect.InspectionFixture;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.bulk.BatchClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.SnapshotMark;
import io.curvefs.proto.Timestamp;
import io.curvefs.slice.ChunkLayout;
import io.micrometer.core.instrument.Meter;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("extended")
class DumpTreeImporterTest extends InspectionFixture {
  private static final ByteString CAPABILITY =
      ByteString.copyFrom(HexFormat.of().parseHex("0100000200200000000000000000000000000000"));

  @TempDir Path directory;

  private final List<DumpEntry> entries = new ArrayList<>();
  private final SimpleMeterRegistry registry = new SimpleMeterRegistry();
  private long nextSlice = 1;

  @Test
  void a_directory_takes_one_request_and_one_more_for_each_batch_of_files() throws IOException {
    add("/", inode(FileType.DIRECTORY));
    for (String parent : List.of("/a", "/b")) {
      add(parent, inode(FileType.DIRECTORY));
      for (int i = 0; i < 2 * BatchClient.ENTRIES; i++) {
        String path = "%s/%04d".formatted(parent, i);
        addFile(path, inode(FileType.REGULAR), 1);
        addXattrs(path, 1, 10);
      }
    }

    load();

    assertThat(requests("CREATE")).isEqualTo(2);
    assertThat(requests("CREATE_BATCH")).as("with the root's attributes").isEqualTo(2 * 2 + 1);
    assertThat(Stream.of("COMMIT", "SET_ATTRIBUTES", "SET_XATTR").map(this::requests))
        .containsOnly(0L);
    assertDumpIsEqual();
  }

  @Test
  void what_does_not_fit_in_a_batch_is_loaded_too() throws IOException {
    add("/", inode(FileType.DIRECTORY));
    addXattrs("/", 10, 60_000);
    addFile("/a", inode(FileType.REGULAR).setNlink(3 + BatchClient.ENTRIES), 1);
    add("/d", inode(FileType.DIRECTORY).setMode(02555));
    for (int i = 0; i <= BatchClient.ENTRIES; i++) {
      link("/d/%04d".formatted(i), "/a");
    }
    Inode.Builder large = inode(FileType.REGULAR).setNlink(2);
    large.getExtrasBuilder().setCapability(CAPABILITY).getImportedBuilder().setKeyHash(7);
    addFile("/d/large", large, 25_000);
    addXattrs("/d/large", 2, 10);
    Inode.Builder promised = inode(FileType.REGULAR);
    promised.getExtrasBuilder().setCapability(CAPABILITY).addPreallocatedBuilder().setEnd(1 << 20);
    addFile("/d/promised", promised, 1);
    add("/d/symlink", inode(FileType.SYMLINK).setSymlinkTarget(name("target")));
    addFile("/d/xattrs", inode(FileType.REGULAR), 1);
    addXattrs("/d/xattrs", 10, 60_000);
    add("/device", inode(FileType.CHARACTER_DEVICE).setRdev(259));
    link("/y", "/d/large");
    link("/z", "/a");

    load();

    assertThat(Stream.of("COMMIT", "SET_XATTR").map(this::requests)).doesNotContain(0L);
    assertDumpIsEqual();
  }

  @Test
  void a_file_that_was_not_uploaded_keeps_its_mark_and_is_reported() throws IOException {
    add("/", inode(FileType.DIRECTORY));
    Inode.Builder shard = inode(FileType.REGULAR);
    shard
        .addPendingBuilder()
        .setWriter(5)
        .setSequence(9)
        .setLength(4096)
        .setHost("gpu7")
        .setMountPoint("/mnt");
    add("/shard", shard);

    load();

    assertDumpIsEqual();
    assertThat(Files.readString(directory.resolve("again")))
        .startsWith("{\"type\":\"curvefs_dump\",\"version\":6,")
        .contains("\"pending\":{\"length_bytes\":4096,\"host\":\"gpu7\",\"mount_point\":\"/mnt\"}");
    assertThat(succeeds(curvefs("dump", fileSystem, directory.resolve("again"))).out())
        .contains("1 files were not uploaded yet", "  /shard");
    assertThat(curvefs("fsck", fileSystem).out())
        .contains("/shard: was not uploaded from gpu7:/mnt", "NOT consistent");
  }

  @Test
  void what_was_removed_during_an_upload_returns_to_the_trash() throws IOException {
    Inode.Builder top = inode(FileType.DIRECTORY);
    top.getExtrasBuilder().setWriteback(true).setTrashSeconds(600);
    add("/", top);
    Inode.Builder lost = inode(FileType.REGULAR);
    lost.addPendingBuilder().setLength(4096);
    add("/first", lost); // unlike that of a real load, this trash expires until a mark holds it
    addFile("/last", removed(FileType.REGULAR), 1);
    add("/last", lost);
    add("/step-1", removed(FileType.DIRECTORY));
    add("/step-1/rank", removed(FileType.DIRECTORY));
    addFile("/step-1/rank/large", removed(FileType.REGULAR), 25_000);
    addFile("/step-1/shard", removed(FileType.REGULAR), 2);
    add("/step-1", inode(FileType.DIRECTORY));
    addFile("/z", removed(FileType.REGULAR), 1);

    load();

    succeeds(curvefs("fs", "set", fileSystem, "--writeback-retention", "3d"));
    Said dumped = succeeds(curvefs("dump", fileSystem, directory.resolve("again"), "--json"));
    assertThat(dumped.json().get("restorable_inodes").asInt()).isEqualTo(6);
    assertThat(dumped.json().get("trashed_inodes").asInt()).isZero();
    assertThat(withoutTimesOfRemovals("again"))
        .isEqualTo(withoutTimesOfRemovals("loaded"))
        .anyMatch(line -> line.contains("\"removed\":{\"uid\":5,\"host\":\"gpu7\",\"job\":\"42\"}"))
        .anyMatch(line -> line.contains("\"writeback\":true,\"trash_seconds\":600"));
    DumpHeader header = CheckedDump.ofFile("it", directory.resolve("again"), inodes -> {}).header();
    assertThat(header.writebackRetentionSeconds()).isEqualTo(3 * 86_400);
    assertThat(curvefs("trash", "list", fileSystem).out()).contains("/last", "/step-1", "/z");
  }

  private Inode.Builder removed(FileType type) {
    Inode.Builder inode = inode(type);
    inode.getTrashedBuilder().getDeleterBuilder().setUid(5).setHost("gpu7").setJob("42");
    return inode;
  }

  private List<String> withoutTimesOfRemovals(String dump) throws IOException {
    return body(dump).stream()
        .map(line -> line.replaceFirst("\"ctime\":\"[^\"]*\"(?=.*\"removed\")", ""))
        .toList();
  }

  @Test
  void birth_times_survive_and_none_is_invented() throws IOException {
    add("/", inode(FileType.DIRECTORY));
    add("/new", inode(FileType.DIRECTORY).setBirthNanos(1_000_000_007));
    addFile("/new/file", inode(FileType.REGULAR).setBirthNanos(2_000_000_007), 1);
    add("/old", inode(FileType.DIRECTORY));
    addFile("/old/file", inode(FileType.REGULAR), 1);

    load();

    assertDumpIsEqual();
    assertThat(body("again"))
        .filteredOn(line -> line.contains("btime"))
        .satisfiesExactly(
            line -> assertThat(line).contains("\"btime\":\"1970-01-01T00:00:01.000000007Z\""),
            line -> assertThat(line).contains("\"btime\":\"1970-01-01T00:00:02.000000007Z\""));
  }

  @Test
  void a_rejected_batch_names_its_invalid_file() {
    add("/", inode(FileType.DIRECTORY));
    add("/a", inode(FileType.FIFO));
    add("/b", inode(FileType.FIFO).setExtras(InodeExtras.newBuilder().setDefaultAcl(name("bad"))));
    add("/c", inode(FileType.FIFO));

    assertThatThrownBy(() -> load()).hasMessageStartingWith("/b cannot be created");
  }

  @Test
  void a_snapshot_in_a_backup_loses_the_old_inode_numbers_of_its_sources() {
    SnapshotMark.Builder mark =
        SnapshotMark.newBuilder().setSource(5).setGeneration(1).setDataVersion(2);
    Inode.Builder file = inode(FileType.REGULAR).setId(9);
    file.getExtrasBuilder().setSnapshot(mark).addTrees(3);

    Inode sent =
        new DumpedInodeEntry(new DumpEntry.InodeEntry(name("/f"), file.build())).build().getInode();

    assertThat(sent.getExtras())
        .isEqualTo(InodeExtras.newBuilder().setSnapshot(SnapshotMark.getDefaultInstance()).build());
  }

  @Test
  void the_bucket_has_a_readable_backup_when_a_load_ends() throws IOException {
    InodeId checkpoint = write(root, "checkpoint", random(1, 100));
    succeeds(curvefs("fs", "set", fileSystem, "--backup-interval", "1h"));
    succeeds(curvefs("fs", "backup", fileSystem));
    overwrite(checkpoint, 100, random(2, 100));
    write(root, "later", random(3, 100));
    Path dump = directory.resolve("dump");
    succeeds(curvefs("dump", fileSystem, dump));
    String endpoint = "--endpoint=" + cluster.s3().endpoint();

    try (LocalCluster next =
        LocalCluster.start(Files.createDirectory(directory.resolve("next")), 1, 1)) {
      String meta = "--meta=" + next.addresses().get(0);
      assertThat(withKeys("load", fileSystem, dump, "--take-over", "--dry-run", meta).err())
          .doesNotContain("later state");
      write(root, "after-the-dump", random(4, 100));
      succeeds(curvefs("fs", "backup", fileSystem));
      Said loaded = withKeys("load", fileSystem, dump, "--take-over", meta);
      Said checked = withKeys("recover", LocalCluster.BUCKET, uuid, "--dry-run", endpoint);

      assertThat(checked.json().get("files").asInt()).isEqualTo(2);
      assertThat(loaded.err()).contains("later state", "curvefs recover", uuid, "--backup");
      assertThat(loaded.json().get("backed_up").asBoolean()).isTrue();
      try (MetaClient mounted = next.connect(fileSystem)) {
        assertThat(mounted.fileSystem().getRestoredMillis()).isBetween(1L, Long.MAX_VALUE - 1);
      }
    }
  }

  private static Said withKeys(Object... arguments) {
    Stream<String> options = Stream.of("--access-key=any", "--secret-key=any", "--json");
    return succeeds(run(Stream.concat(Stream.of(arguments), options).toArray()));
  }

  private static Said succeeds(Said said) {
    assertThat(said.exit()).as(said.err()).isZero();
    return said;
  }

  /** Returns an inode whose times differ from each other, and from those of all other inodes. */
  private Inode.Builder inode(FileType type) {
    Timestamp.Builder time = Timestamp.newBuilder().setNanos(entries.size());
    return Inode.newBuilder()
        .setType(type)
        .setMode(0640)
        .setUid(5)
        .setGid(6)
        .setNlink(1)
        .setAtime(time.setSeconds(1000))
        .setMtime(time.setSeconds(2000))
        .setCtime(time.setSeconds(3000));
  }

  private void add(String path, Inode.Builder inode) {
    entries.add(new DumpEntry.InodeEntry(name(path), inode.build()));
  }

  private void link(String path, String target) {
    entries.add(new DumpEntry.HardLinkEntry(name(path), name(target)));
  }

  /** Adds a file with seven extents in each chunk, so that lines of extents end within chunks. */
  private void addFile(String path, Inode.Builder inode, int extents) {
    add(path, inode.setLength((extents / 7L) * ChunkLayout.CHUNK_BYTES + 200));
    List<DumpEntry.ChunkExtent> pieces = new ArrayList<>();
    for (int i = 0; i < extents; i++) {
      Extent.Builder extent = Extent.newBuilder().setChunkOffset(20 * (i % 7)).setLength(10);
      pieces.add(
          new DumpEntry.ChunkExtent(
              i / 7, extent.setSlice(nextSlice++).setSliceLength(10).build()));
      if (pieces.size() == DumpEntry.ExtentsEntry.PIECES_MAX || i == extents - 1) {
        entries.add(new DumpEntry.ExtentsEntry(name(path), pieces));
        pieces.clear();
      }
    }
  }

  private void addXattrs(String path, int count, int bytes) {
    IntStream.range(0, count)
        .mapToObj(
            i -> new DumpEntry.XattrEntry(name(path), name("user." + i), name("v".repeat(bytes))))
        .forEach(entries::add);
  }

  private void load() throws IOException {
    Path file = directory.resolve("loaded");
    try (OutputStream out = Files.newOutputStream(file)) {
      DumpWriter writer =
          new DumpWriter(
              out,
              DumpHeader.of(
                  mount.meta.fileSystem(), uuid, Timestamp.getDefaultInstance(), 1, List.of()));
      for (DumpEntry entry : entries) {
        writer.add(entry);
      }
      writer.end();
    }
    try (MetaClient meta = cluster.connect(fileSystem, MetaOptions.DEFAULTS, registry)) {
      DumpTreeImporter.load(CheckedDump.ofFile("the dump", file, inodes -> {}), meta, inodes -> {});
    }
  }

  private long requests(String operation) {
    Meter meter = registry.find("curvefs.meta.requests").tag("operation", operation).meter();
    return meter == null ? 0 : (long) meter.measure().iterator().next().getValue();
  }

  private void assertDumpIsEqual() throws IOException {
    succeeds(curvefs("dump", fileSystem, directory.resolve("again")));
    assertThat(body("again")).isEqualTo(body("loaded"));
  }

  private List<String> body(String dump) throws IOException {
    List<String> lines = Files.readAllLines(directory.resolve(dump));
    return lines.subList(1, lines.size() - 1);
  }
}
