package io.curvefs.cli.source;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.cli.inspect.InspectionFixture;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.testing.ImportedDataset;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.testing.MemoryBucket;
import io.curvefs.objectstore.testing.MemoryObject;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.proto.CreateBatch;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.Inode;
import io.curvefs.proto.NewEntry;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.SourceLocation;
import io.curvefs.slice.ImportedFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Moves of import sources by {@code source set}, {@code fs set}, {@code load} and {@code recover}.
 */
class SourceMoveTest extends InspectionFixture {
  private static final String URL = "s3://datasets/set/";

  private MemoryS3Server first;
  private MemoryS3Server second;
  private long nextSlice = 1;

  @BeforeEach
  void startStores() throws IOException {
    first = MemoryS3Server.start();
    second = MemoryS3Server.start();
  }

  @AfterEach
  void stopStores() {
    first.close();
    second.close();
  }

  private static Said succeeds(Object... arguments) {
    Said said = curvefs(arguments);
    assertThat(said.exit()).as(said.err()).isZero();
    return said;
  }

  private Said set(Object... options) {
    return curvefs(
        Stream.concat(Stream.of("source", "set", fileSystem, URL), Stream.of(options)).toArray());
  }

  private ImportSource source() throws IOException {
    return mount.meta.latestFileSystem().getSources(0);
  }

  private InodeId imported(MemoryObject object) throws IOException {
    if (mount.meta.latestFileSystem().getSourcesCount() == 0) {
      assertThat(set("--endpoint", first.endpoint(), "--anonymous").exit()).isZero();
    }
    ImportSource source = source();
    String version = object.versionId().equals("null") ? "" : object.versionId();
    NewEntry.Builder entry =
        ImportedFiles.entry(
            ImportedDataset.nameOf(object.key()),
            Inode.newBuilder().setMode(0644),
            source,
            ImportedFiles.object(source, object.key(), object.size(), object.etag(), version),
            nextSlice++);
    return mount
        .namespace
        .batches()
        .create(CreateBatch.newBuilder().setParent(root.value()).addEntries(entry).build());
  }

  private String text(InodeId file) throws IOException {
    return new String(read(file), UTF_8);
  }

  /** Continues in a file system at the first store, with a file imported with its keys. */
  private InodeId importFromOwnStore() throws IOException {
    first.bucket("own");
    fileSystem += "-own";
    succeeds(
        "fs",
        "create",
        fileSystem,
        "--bucket",
        "own",
        "--endpoint",
        first.endpoint(),
        "--access-key",
        "key",
        "--secret-key",
        "secret",
        "--small-writes",
        "off");
    mount.close();
    mount = new LocalMount(cluster, fileSystem);
    vfs = mount.vfs;
    MemoryObject object = first.bucket("datasets").put("set/a", "content");
    assertThat(set().exit()).isZero();
    return imported(object);
  }

  /** Returns another address of the first store. */
  private String newAddress() {
    return first.endpoint().replace("127.0.0.1", "localhost");
  }

  @Test
  void a_running_mount_reads_a_copy_whose_version_ids_name_other_versions() throws IOException {
    MemoryBucket original = first.bucket("datasets");
    MemoryBucket copy = second.bucket("copy");
    original.enableVersioning();
    copy.enableVersioning();
    MemoryObject object = original.put("set/a", "content");
    assertThat(copy.put("set/a", "another").versionId()).isEqualTo(object.versionId());
    copy.put("set/a", "content");
    InodeId file = imported(object);
    assertThat(text(file)).isEqualTo("content");

    Said moved = set("--new-endpoint", second.endpoint(), "--new-bucket", "s3://copy");
    assertThat(moved.out()).as(moved.err()).contains("moved " + URL, "1 sampled objects");
    original.deleteVersion("set/a", object.versionId());

    assertThat(text(file)).isEqualTo("content");
    succeeds("fsck", fileSystem);
    copy.put("set/a", "changed");
    assertThatThrownBy(() -> read(file)).hasMessageContaining("has changed");
  }

  @Test
  void a_move_is_refused_if_it_would_make_a_sampled_file_unreadable() throws IOException {
    MemoryBucket original = first.bucket("datasets");
    MemoryBucket copy = second.bucket("datasets");
    imported(original.put("set/stale", "stale"));
    original.delete("set/stale");
    imported(original.put("set/a", "one"));
    imported(original.put("set/b", "two"));
    copy.put("set/a", "one");
    copy.put("set/b", "TWO");
    ImportSource before = source();

    assertThat(set("--new-endpoint", second.endpoint()).err())
        .contains("1 of 3 sampled", "set/b", "--force");
    assertThat(set("--new-bucket", "missing").err()).contains("does not exist");
    assertThat(set("--new-bucket", "copy/other/").err()).contains("keeps its prefix");
    assertThat(set("--force").err()).contains("needs --new-endpoint");
    assertThat(source()).isEqualTo(before);

    assertThat(set("--new-endpoint", second.endpoint(), "--force").err()).contains("warning");
    assertThat(source().getStore().getEndpoint()).isEqualTo(second.endpoint());
    assertThat(set("--new-endpoint", first.endpoint()).exit()).isZero();
    assertThat(source().getStore()).isEqualTo(before.getStore());
  }

  @Test
  void a_source_moves_to_where_a_second_one_was_registered() throws IOException {
    InodeId file = imported(first.bucket("datasets").put("set/a", "content"));
    second.bucket("datasets").put("set/a", "content");
    assertThat(set("--endpoint", second.endpoint(), "--anonymous").out())
        .contains("as a new source", "--new-endpoint");
    assertThat(set("--new-endpoint", second.endpoint()).err()).contains("several endpoints");

    assertThat(set("--endpoint", first.endpoint(), "--new-endpoint", second.endpoint()).exit())
        .isZero();

    first.bucket("datasets").delete("set/a");
    assertThat(text(file)).isEqualTo("content");
    assertThat(curvefs("source", "remove", fileSystem, URL).err()).contains("still refers");
    assertThat(mount.meta.latestFileSystem().getSourcesList()).hasSize(2);
  }

  @Test
  @Tag("extended")
  void fs_set_moves_only_the_sources_whose_objects_are_at_the_new_endpoint() throws IOException {
    InodeId file = importFromOwnStore();
    int id = source().getId();

    assertThat(succeeds("fs", "set", fileSystem, "--endpoint", newAddress()).out())
        .contains("the source " + URL + " is now at " + newAddress());
    assertThat(source().getId()).isEqualTo(id);
    assertThat(source().getInheritsKeys()).isTrue();
    assertThat(text(file)).isEqualTo("content");

    // another store, which has the file system's objects but not the dataset
    ObjectStoreConfig own = mount.meta.fileSystem().getObjectStore();
    second.bucket("own").put(ObjectKeys.marker(mount.meta.fileSystem().getUuid()), "{}");
    second.bucket("datasets").put("set/a", "another");
    assertThat(succeeds("fs", "set", fileSystem, "--endpoint", second.endpoint()).err())
        .contains("stays at " + own.getEndpoint(), "1 of 1 sampled", "--new-endpoint");
    assertThat(source().getInheritsKeys()).isFalse();
    assertThat(text(file)).isEqualTo("content");

    second.bucket("datasets").put("set/a", "content");
    assertThat(set("--new-endpoint", second.endpoint()).exit()).isZero();
    assertThat(source().getInheritsKeys()).isTrue();
  }

  @Test
  @Tag("extended")
  void load_and_recover_keep_moved_sources_and_follow_a_new_endpoint(@TempDir Path directory)
      throws IOException {
    importFromOwnStore();
    first.bucket("copy").put("set/a", "content");
    assertThat(set("--new-bucket", "copy").exit()).isZero();
    ImportSource moved = source();
    succeeds("fs", "backup", fileSystem);
    Path dump = directory.resolve("dump.jsonl");
    succeeds("dump", fileSystem, dump);
    assertThat(Files.readString(dump))
        .contains(
            "\"former_locations\":[{\"bucket\":\"datasets\",\"endpoint\":\""
                + first.endpoint()
                + "\"}]");

    // In the other order, recover would use the load's backup, whose source has already moved.
    for (List<Object> command :
        List.of(
            List.<Object>of("recover", "s3://own", fileSystem, "--force"),
            List.<Object>of("load", fileSystem, dump, "--take-over"))) {
      try (LocalCluster other =
          LocalCluster.start(Files.createDirectory(directory.resolve("" + command.get(0))), 1, 1)) {
        Stream<Object> options =
            Stream.of(
                "--endpoint",
                newAddress(),
                "--access-key",
                "key",
                "--secret-key",
                "secret",
                "--meta",
                other.addresses().get(0),
                "--json");
        Said said = run(Stream.concat(command.stream(), options).toArray());
        assertThat(said.exit()).as(said.err()).isZero();
        assertThat(said.json().get("sources_without_keys")).isEmpty();
        try (MetaClient meta = other.connect(fileSystem)) {
          ImportSource loaded = meta.fileSystem().getSources(0);
          assertThat(loaded.getId()).isEqualTo(moved.getId());
          assertThat(loaded.getInheritsKeys()).isTrue();
          assertThat(loaded.getStore().getEndpoint()).isEqualTo(newAddress());
          assertThat(loaded.getFormerLocationsList())
              .map(SourceLocation::getBucket)
              .containsExactly("datasets", "copy");
        }
        Said fsck = run("fsck", fileSystem, "--meta", other.addresses().get(0));
        assertThat(fsck.exit()).as(fsck.out() + fsck.err()).isZero();
      }
    }
  }
}
