package io.curvefs.admin.check;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.admin.inspect.UncachedMetadataReader;
import io.curvefs.admin.sort.SortSpace;
import io.curvefs.cli.inspect.InspectionFixture;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.testing.ImportedDataset;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.compact.CompactionStorage;
import io.curvefs.client.tree.compact.MaterializeJob;
import io.curvefs.id.InodeId;
import io.curvefs.id.SliceId;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.s3.SourceBuckets;
import io.curvefs.objectstore.testing.LoggedS3Request;
import io.curvefs.objectstore.testing.MemoryObject;
import io.curvefs.objectstore.testing.S3ErrorResponse;
import io.curvefs.proto.CompactionReport;
import io.curvefs.proto.Create;
import io.curvefs.proto.CreateBatch;
import io.curvefs.proto.FileType;
import io.curvefs.proto.ImportRecord;
import io.curvefs.proto.MaterializeTree;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.ShareChunks;
import io.curvefs.proto.SnapshotMark;
import io.curvefs.slice.ChunkLayout;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;

/** info, summary, fsck, gc, compact, dump and load on imported files. None writes to the source. */
@Tag("extended")
class ImportedFileMaintenanceTest extends InspectionFixture {
  private static final String SOURCE = "s3://datasets/set/";

  private ImportedDataset dataset;

  @BeforeEach
  void registerSource() throws IOException {
    dataset = new ImportedDataset(cluster, fileSystem);
    reads.reader().latestRouting();
  }

  @AfterEach
  void closeSource() throws IOException {
    dataset.close();
  }

  private MemoryObject upload(String key, byte[] content) {
    return dataset.objects.put(ImportedDataset.PREFIX + key, content);
  }

  private InodeId imported(String key, byte[] content) throws IOException {
    return dataset.add(upload(key, content));
  }

  private void importMany(int count) throws IOException {
    dataset.addAll(
        IntStream.range(0, count).mapToObj(i -> upload("f" + i, random(i, 10))).toList());
  }

  /** Writes to the file, and to its expected content. */
  private void change(InodeId file, byte[] content, int offset, int length) throws IOException {
    byte[] data = random(offset + length, length);
    overwrite(file, offset, data);
    System.arraycopy(data, 0, content, offset, length);
  }

  private long objectReads() {
    return dataset.s3.requests().stream().filter(LoggedS3Request::isObjectRead).count();
  }

  private ImportRecord importRecord(InodeId file) throws IOException {
    return reads.inode(file).getExtras().getImported();
  }

  private static Map<String, String> problems(Said fsck) {
    Map<String, String> byPath = new TreeMap<>();
    for (JsonNode file : fsck.json().get("stale_files")) {
      byPath.put(file.at("/paths/0").asString(), file.get("problem").asString());
    }
    return byPath;
  }

  @Test
  void info_and_summary_show_which_data_is_in_the_source() throws IOException {
    MemoryObject object = upload("a\u001b b", random(1, 1000));
    InodeId file = dataset.add(object);
    long huge = ChunkLayout.CHUNK_BYTES + 5L;
    dataset.add(dataset.objects.putGenerated("set/huge", huge, 1));
    cloneTo(file, directory(root, "clones"), "clone");
    overwrite(file, 100, random(2, 50));
    write(root, "own", random(3, 70));

    JsonNode info = curvefs("info", fileSystem, "/a\u001b b", "--json").json();
    assertThat(info.get("imported_bytes").asInt()).isEqualTo(950);
    assertThat(info.get("stored_bytes").asInt()).isEqualTo(50);
    assertThat(info.get("import_state").asString()).isEqualTo("modified");
    assertThat(info.at("/source_objects/0/etag").asString()).isEqualTo(object.etag());
    assertThat(
            info.get("pieces").valueStream().map(each -> each.get("object_offset_bytes").asInt()))
        .containsExactly(0, 0, 150);
    assertThat(curvefs("info", fileSystem, "/a\u001b b").out())
        .contains(SOURCE + "a\\x1b b")
        .doesNotContain("\u001b", "source-secret");
    JsonNode large = curvefs("info", fileSystem, "/huge", "--json").json();
    assertThat(large.get("source_objects")).hasSize(1);
    assertThat(large.at("/pieces/1/object_offset_bytes").asInt())
        .isEqualTo(ChunkLayout.CHUNK_BYTES);

    JsonNode users = curvefs("info", fileSystem, SOURCE + "a\u001b b", "--json").json();
    assertThat(users.get("files").valueStream().map(each -> each.get("imported_bytes").asInt()))
        .containsExactly(950, 1000);
    assertThat(curvefs("info", fileSystem, "s3://other/a").err()).contains("curvefs source list");

    JsonNode summary = curvefs("summary", fileSystem, "--json").json();
    assertThat(summary.get("imported_bytes").asLong()).isEqualTo(huge + 1950);
    assertThat(summary.at("/subdirectories/0/imported_bytes").asInt()).isEqualTo(1000);
    assertThat(curvefs("summary", fileSystem).out()).contains("IMPORTED");
    assertThat(dataset.s3.requests()).isEmpty();
  }

  @Test
  void fsck_confirms_unchanged_objects_by_listing_and_gc_deletes_nothing() throws IOException {
    importMany(50);
    dataset.add(dataset.objects.putGenerated("set/huge", 3L * ChunkLayout.CHUNK_BYTES, 1));

    Said fsck = curvefs("fsck", fileSystem, "--json");
    assertThat(fsck.exit()).as(fsck.out()).isZero();
    assertThat(fsck.json().get("imported_objects").asInt()).isEqualTo(51);
    assertThat(fsck.json().get("objects").asInt()).isZero();
    assertThat(objectReads()).isOne();

    dataset.s3.clearRequests();
    assertThat(curvefs("fsck", fileSystem, "--read").exit()).isZero();
    assertThat(objectReads()).isEqualTo(51);

    dataset.s3.clearRequests();
    Said gc = curvefs("gc", fileSystem, "--delete", "--json");
    assertThat(gc.json().get("leaked_objects").asInt()).isZero();
    assertThat(dataset.s3.requests()).isEmpty();
  }

  @Test
  void fsck_names_changed_missing_and_archived_objects_with_the_fix(@TempDir Path temporary)
      throws IOException {
    importMany(5);
    InodeId edited = imported("edited", random(9, 100));
    overwrite(edited, 0, random(10, 10));
    upload("edited", random(11, 100));
    upload("f0", random(12, 10));
    dataset.objects.delete("set/f1");
    dataset.objects.putArchived("set/f2", random(2, 10), "GLACIER");
    Map<String, String> expected =
        Map.of("/edited", "changed", "/f0", "changed", "/f1", "missing", "/f2", "archived");

    assertThat(problems(curvefs("fsck", fileSystem, "--json"))).isEqualTo(expected);
    Said text = curvefs("fsck", fileSystem);
    assertThat(text.exit()).isOne();
    assertThat(text.out())
        .contains("/f0: " + SOURCE + "f0 has changed since the import\n")
        .contains("edited has changed since the import; an import keeps files")
        .contains("curvefs import " + SOURCE + " MOUNT/ --delete");
    for (long memory : List.of(Long.MAX_VALUE, 1L)) {
      SortSpace space = new SortSpace(temporary, memory);
      AtomicInteger scans = new AtomicInteger();
      UncachedMetadataReader counted =
          meddled((group, request) -> scans.addAndGet(scansChunks(request) ? 1 : 0));
      dataset.s3.clearRequests();
      try (SourceBuckets sources = reads.openSources();
          SourceObjectCheck imports =
              new SourceObjectCheck(counted, sources, false, space, TaskProgressListener.NONE)) {
        new ObjectIntegrityCheck(counted, store, false, TaskProgressListener.NONE)
            .run(space, imports::add);
        assertThat(imports.finish().stale()).isEqualTo(4);
      }
      assertThat(scans).hasValue(3);
      assertThat(objectReads()).isBetween(4L, 5L); // the sample may be one of the four
    }

    dataset.s3.beforeRequest(
        request -> {
          if (request.isListing()) {
            throw new S3ErrorResponse(403, "AccessDenied");
          }
        });
    assertThat(problems(curvefs("fsck", fileSystem, "--json"))).isEqualTo(expected);
  }

  @Test
  void fsck_accepts_a_replaced_object_whose_version_is_kept() throws IOException {
    dataset.objects.enableVersioning();
    importMany(3);
    upload("f0", random(7, 20));
    upload("f2", random(8, 20));

    assertThat(curvefs("fsck", fileSystem).exit()).isZero();
  }

  @Test
  void fsck_ignores_old_versions_in_the_trash_and_files_refreshed_during_the_check()
      throws IOException {
    dataset.close();
    useTrash();
    registerSource();
    InodeId first = imported("a", random(1, 10));
    InodeId second = dataset.replace(first, upload("a", random(2, 10)));
    assertThat(curvefs("fsck", fileSystem).exit()).isZero();

    MemoryObject third = upload("a", random(3, 10));
    dataset.s3.beforeRequest(
        request -> {
          try {
            if (request.isObjectRead() && !reads.inode(second).hasTrashed()) {
              dataset.replace(second, third);
            }
          } catch (IOException e) {
            throw new UncheckedIOException(e);
          }
        });
    assertThat(curvefs("fsck", fileSystem).exit()).isZero();
    assertThat(reads.inode(second).hasTrashed()).isTrue();
  }

  @Test
  void fsck_reports_a_source_that_cannot_be_read_once() throws IOException {
    importMany(20);
    dataset.s3.requireKeys(S3Credentials.of("rotated", "rotated-secret"));

    Said denied = curvefs("fsck", fileSystem);
    assertThat(denied.exit()).isOne();
    assertThat(denied.out())
        .containsOnlyOnce(SOURCE + " cannot be read")
        .contains("curvefs source set " + fileSystem + " " + SOURCE + " --endpoint");

    dataset.unregister();
    assertThat(curvefs("fsck", fileSystem).out()).containsOnlyOnce("is not registered");
  }

  @Test
  void compact_rewrites_local_changes_without_reading_the_source() throws IOException {
    byte[] content = random(1, 10_000);
    InodeId file = imported("a", content.clone());
    for (int i = 0; i < 3; i++) {
      change(file, content, 1000 + 2000 * i, 100);
    }
    dataset.s3.clearRequests();

    JsonNode done = curvefs("compact", fileSystem, "--json").json();

    assertThat(done.get("copied_bytes").asInt()).isEqualTo(300);
    assertThat(dataset.s3.requests()).isEmpty();
    assertThat(keysOf(file)).hasSize(1);
    assertThat(importRecord(file).getMaterialized()).isFalse();
    assertThat(read(file)).isEqualTo(content);
    assertThat(curvefs("compact", fileSystem).out()).contains("nothing was rewritten");
  }

  @Test
  void materialized_files_and_clones_no_longer_need_the_source() throws IOException {
    byte[] original = random(1, BLOCK + 1000);
    byte[] content = original.clone();
    InodeId edited = imported("edited", original);
    InodeId clone = cloneTo(edited, root, "clone");
    change(edited, content, BLOCK - 10, 20);
    InodeId plain = imported("plain", random(2, 100));
    InodeId hidden = imported("hidden", random(3, 100));
    overwrite(hidden, 0, random(4, 100));
    long importedBytes = 2L * original.length - 20 + 100;
    dataset.s3.clearRequests();

    JsonNode dry = curvefs("compact", fileSystem, "--materialize", "--dry-run", "--json").json();
    assertThat(dataset.s3.requests()).isEmpty();
    JsonNode done = curvefs("compact", fileSystem, "--materialize", "--json").json();

    assertThat(dry.get("materialized_bytes").asLong()).isEqualTo(importedBytes);
    assertThat(done.get("materialized_bytes").asLong()).isEqualTo(importedBytes);
    assertThat(curvefs("source", "remove", fileSystem, SOURCE).exit()).isZero();
    List.copyOf(dataset.objects.keys()).forEach(dataset.objects::delete);
    assertThat(read(edited)).isEqualTo(content);
    assertThat(read(clone)).isEqualTo(original);
    assertThat(read(plain)).isEqualTo(random(2, 100));
    assertThat(read(hidden)).isEqualTo(random(4, 100));
    assertThat(curvefs("info", fileSystem, "/plain").out()).contains("since import materialized");
    assertThat(curvefs("fsck", fileSystem, "--read").exit()).isZero();
  }

  @Test
  void a_snapshot_is_materialized_but_not_compacted() throws IOException {
    byte[] content = random(1, 1000);
    InodeId live = imported("f", content.clone());
    change(live, content, 10, 20);
    change(live, content, 500, 20);
    mount.namespace.content().share(ShareChunks.newBuilder().setInode(live.value()).addIndexes(0));
    NamespaceClient job = mount.namespace.forSnapshotJob();
    SnapshotMark mark = SnapshotMark.getDefaultInstance();
    Create.Builder top =
        Create.newBuilder()
            .setParent(root.value())
            .setName(name("v1"))
            .setType(FileType.DIRECTORY)
            .setSnapshot(mark);
    CreateBatch.Builder batch =
        CreateBatch.newBuilder().setParent(job.mutator().create(top).id().value());
    batch
        .addEntriesBuilder()
        .setName(name("f"))
        .addAllChunks(reads.chunks(live, 0, 1))
        .getInodeBuilder()
        .setType(FileType.REGULAR)
        .setLength(content.length)
        .getExtrasBuilder()
        .setSnapshot(mark);
    InodeId copy = job.batches().create(batch.build());

    assertThat(curvefs("compact", fileSystem, "--clones").exit()).isZero();
    assertThat(reads.chunks(copy, 0, 1))
        .isEqualTo(batch.getEntries(0).getChunksList())
        .isNotEqualTo(reads.chunks(live, 0, 1));
    assertThat(curvefs("compact", fileSystem, "--materialize").exit()).isZero();
    assertThat(curvefs("source", "remove", fileSystem, SOURCE).exit()).isZero();
    assertThat(read(copy)).isEqualTo(content);
  }

  @Test
  void an_object_that_changes_while_it_is_materialized_is_not_copied() throws IOException {
    InodeId changing = imported("changing", random(1, BLOCK + 1000));
    InodeId other = imported("other", random(2, 100));
    dataset.s3.beforeRequest(
        request -> {
          if (request.headers().getOrDefault("range", "").startsWith("bytes=" + BLOCK)) {
            upload("changing", random(3, BLOCK + 1000));
          }
        });

    Said said = curvefs("compact", fileSystem, "--materialize");

    assertThat(said.exit()).isOne();
    assertThat(said.out()).contains("/changing, at offset 0", "has changed");
    assertThat(importRecord(changing).getMaterialized()).isFalse();
    assertThat(stored()).isEqualTo(keysOf(other)).hasSize(1);
  }

  @Test
  void a_dump_keeps_imported_files_and_their_source_but_not_its_keys(@TempDir Path temporary)
      throws IOException {
    byte[] content = random(1, 1000);
    InodeId edited = imported("edited", content.clone());
    cloneTo(edited, root, "clone");
    change(edited, content, 100, 50);
    imported("empty", new byte[0]);
    imported("plain", random(2, 100));
    dataset.add(dataset.objects.putGenerated("set/huge", 2L * ChunkLayout.CHUNK_BYTES, 1));
    Path dump = temporary.resolve("dump");
    assertThat(curvefs("dump", fileSystem, dump).exit()).isZero();
    assertThat(Files.readString(dump)).doesNotContain("source-reader", "source-secret");

    try (LocalCluster next = LocalCluster.start(temporary.resolve("next"), 1, 1)) {
      String meta = "--meta=" + next.addresses().get(0);
      Said loaded =
          run(
              "load",
              "moved",
              dump,
              "--take-over",
              meta,
              "--access-key",
              cluster.bucket().getAccessKey(),
              "--secret-key",
              cluster.bucket().getSecretKey());
      assertThat(loaded.out()).as(loaded.err()).contains("curvefs source set moved " + SOURCE);
      Said set =
          run(
              "source",
              "set",
              "moved",
              SOURCE,
              meta,
              "--access-key=source-reader",
              "--secret-key=source-secret");
      assertThat(set.exit()).as(set.err()).isZero();

      Path again = temporary.resolve("again");
      assertThat(run("dump", "moved", again, meta).exit()).isZero();
      assertThat(entries(again)).isEqualTo(entries(dump));
      Said fsck = run("fsck", "moved", "--read", "--json", meta);
      assertThat(fsck.exit()).as(fsck.out()).isZero();
      assertThat(fsck.json().get("imported_objects").asInt()).isEqualTo(4);
    }
  }

  private static List<String> entries(Path dump) throws IOException {
    List<String> lines = Files.readAllLines(dump);
    return lines.subList(1, lines.size() - 1);
  }

  @Test
  void a_user_materializes_only_their_own_files_that_they_can_reach() throws IOException {
    byte[] content = random(1, 1000);
    InodeId original = imported("a", content);
    InodeId home = directory(root, "home");
    InodeId own = cloneTo(original, home, "own");
    InodeId closed = directory(home, "closed");
    InodeId hidden = cloneTo(original, closed, "hidden");
    InodeId foreign = cloneTo(original, home, "foreign");
    InodeId fragmented = write(home, "fragmented", random(2, 10_000));
    overwrite(fragmented, 10, random(3, 10));
    mount.namespace.setAttributes(SetAttributes.newBuilder().setInode(foreign.value()).setUid(5));
    mount.namespace.setAttributes(
        SetAttributes.newBuilder().setInode(closed.value()).setUid(5).setMode(0700));
    TreeJobContext job = new TreeJobContext(new JobCaller(1000, 1000, Set.of(), 0, true), home, 4);

    try (SourceBuckets sources = reads.openSources()) {
      CompactionStorage storage =
          new CompactionStorage(
              store,
              sources::read,
              session -> new SliceId(mount.data.sliceUploader().reserveSliceIds(1)));
      job.run(new MaterializeJob(vfs.trees(), storage, MaterializeTree.getDefaultInstance()));
    }

    CompactionReport report = CompactionReport.parseFrom(job.status().getSkipped(0).getResult());
    assertThat(report.getRewrittenChunks()).isOne();
    assertThat(report.getFilesOfOthers()).isOne();
    assertThat(report.getUnreadableDirectories()).isOne();
    assertThat(List.of(keysOf(hidden), keysOf(foreign))).allMatch(List::isEmpty);
    dataset.objects.delete("set/a");
    assertThat(read(own)).isEqualTo(content);
  }
}
