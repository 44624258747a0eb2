package io.curvefs.admin.dump;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.admin.backup.ManualViews;
import io.curvefs.admin.inspect.SessionlessFileSystemReader;
import io.curvefs.admin.inspect.UncachedMetadataReader;
import io.curvefs.cli.inspect.InspectionFixture;
import io.curvefs.client.testing.ImportedDataset;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.backup.MetadataSnapshot;
import io.curvefs.objectstore.testing.MemoryBucket;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.objectstore.testing.S3ErrorResponse;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.proto.SetAttributes;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.UUID;
import java.util.stream.IntStream;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;

/** Whether the objects that a dump or a backup refers to can be read. */
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class DumpObjectsTest extends InspectionFixture {
  @TempDir Path scratch;

  @Test
  @Order(1) // the other test leaves a file system whose store does not respond
  @Tag("extended")
  void dry_runs_report_the_files_that_cannot_be_read() throws IOException {
    Path backup = scratch.resolve("backup");
    try (ImportedDataset dataset = new ImportedDataset(cluster, fileSystem)) {
      dataset.addAll(
          IntStream.range(0, 50)
              .mapToObj(i -> dataset.objects.put("set/f" + i, random(i, 10)))
              .toList());
      InodeId own = write(directory(root, "d"), "own", random(1, 100));
      assertThat(curvefs("backup", backup).exit()).isZero();

      Said intact = run("restore", backup, "--dry-run", "--data-dir", scratch.resolve("data"));
      assertThat(intact.exit()).as(intact.toString()).isZero();
      assertThat(intact.out())
          .contains("51 files", "in 1 objects", "50 imported objects can be read");
      assertThat(scratch.resolve("data")).doesNotExist();
      assertThat(dataset.s3.requests()).as("a listing, and one read").hasSizeLessThan(10);

      dataset.objects.put("set/f1", random(1, 11));
      dataset.objects.delete("set/f2");
      Said stale = run("restore", backup, "--dry-run");
      assertThat(stale.exit()).isOne();
      assertThat(stale.out())
          .contains(
              "2 of 50",
              "/f1: s3://datasets/set/f1 has changed",
              "/f2: s3://datasets/set/f2 was deleted");

      assertThat(curvefs("fs", "backup", fileSystem).exit()).isZero();
      Said recover =
          run(
              "recover",
              "s3://" + LocalCluster.BUCKET,
              fileSystem,
              "--dry-run",
              "--endpoint",
              cluster.s3().endpoint(),
              "--access-key=any",
              "--secret-key=any");
      assertThat(recover.out())
          .as(recover.err())
          .contains("s3://datasets/set/ were not checked: its keys were not saved");

      store.delete(keysOf(own));
      JsonNode report = run("restore", backup, "--dry-run", "--json").json();
      assertThat(report.get("readable").asBoolean()).isFalse();
      assertThat(report.at("/file_systems/0/incomplete_files/0").asString()).isEqualTo("/d/own");
      assertThat(report.at("/file_systems/0/stale_files/1/problem").asString())
          .isEqualTo("missing");
    }

    byte[] bytes = Files.readAllBytes(backup);
    bytes[bytes.length / 2] ^= 1;
    Files.write(backup, bytes);
    assertThat(run("restore", backup, "--dry-run").err())
        .containsAnyOf("is damaged", "is truncated");
    assertThat(run("restore", backup).exit()).isEqualTo(2);
  }

  @Test
  void a_dump_uploads_a_small_write_that_is_replaced_before_the_metaserver_uploads_it()
      throws IOException {
    try (MemoryS3Server s3 = MemoryS3Server.start()) {
      MemoryBucket bucket = s3.bucket(LocalCluster.BUCKET);
      createWithSmallWrites("logs", s3);
      reads = new UncachedMetadataReader(new SessionlessFileSystemReader(client, "logs"));
      uuid = reads.fileSystem().getUuid();
      s3.beforeRequest(
          request -> {
            if (request.isWrite() && request.accessKey().equals("leader")) {
              throw new S3ErrorResponse(507, "InsufficientStorage");
            }
          });
      try (LocalMount logs = new LocalMount(cluster, "logs");
          DumpSnapshotRowStore view =
              new DumpSnapshotRowStore(reads.fileSystem().getId(), scratch)) {
        vfs = logs.vfs;
        InodeId log = write(vfs.root(), "log", random(1, 7));
        String key = keysOf(log).get(0);
        try (MetadataSnapshot snapshot = ManualViews.take(client)) {
          snapshot.read(view.prefixes(), (group, rows) -> view.add(rows));
        }
        logs.namespace.setAttributes(SetAttributes.newBuilder().setInode(log.value()).setLength(0));

        DumpInlineBlocks.upload(view, reads, s3.location(LocalCluster.BUCKET));

        assertThat(bucket.keys()).contains(key);
      }
    }
  }

  private static void createWithSmallWrites(String name, MemoryS3Server s3) throws IOException {
    CreateFsRequest.Builder create =
        CreateFsRequest.newBuilder()
            .setName(name)
            .setUuid(UUID.randomUUID().toString())
            .setSmallWrites(true)
            .setObjectStore(
                cluster.bucket().toBuilder().setEndpoint(s3.endpoint()).setAccessKey("leader"));
    cluster.coordinate(CoordinateRequest.newBuilder().setCreateFs(create));
  }
}
