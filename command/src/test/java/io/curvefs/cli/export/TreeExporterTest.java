package io.curvefs.cli.export;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.S3Prefix;
import io.curvefs.objectstore.testing.HttpFaultProxy;
import io.curvefs.objectstore.testing.HttpFaultProxy.Fault;
import io.curvefs.objectstore.testing.LoggedS3Request;
import io.curvefs.objectstore.testing.MemoryBucket;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.objectstore.testing.S3ErrorResponse;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.testing.TestSeed;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Random;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(120)
class TreeExporterTest {
  private static final int MIB = 1 << 20;
  private static final String UUID = "0a1b2c3d-0000-4000-8000-123456789abc";
  private static final ExportOptions PLAIN = new ExportOptions(false, false, false, false, 8);
  private static final ExportOptions SERIAL = new ExportOptions(false, false, false, false, 1);
  private static final ExportOptions DELETE = new ExportOptions(true, false, false, false, 8);

  private final Random random = new Random(TestSeed.get());

  @TempDir Path root;
  private MemoryS3Server s3;
  private MemoryBucket bucket;
  private S3Location location;
  private volatile TreeExporter running;

  @BeforeEach
  void start() throws IOException {
    s3 = MemoryS3Server.start();
    s3.requireKeys(S3Credentials.of("access", "secret"));
    bucket = s3.bucket("models");
    location = s3.location("models");
  }

  @AfterEach
  void stop() {
    s3.close();
    assertThat(bucket.openUploads()).isEmpty();
  }

  private JsonObject export(ExportOptions options) throws IOException {
    return export(root, "p/", options);
  }

  private JsonObject export(Path source, String prefix, ExportOptions options) throws IOException {
    s3.clearRequests();
    ExportReport report = new ExportReport(new S3Prefix("models", prefix), options.dryRun(), true);
    try (TreeExporter exporter = new TreeExporter(location, prefix, options, 20L * MIB, report)) {
      running = exporter;
      exporter.run(source);
      assertThat(exporter.unfinishedUploads()).isEmpty();
    }
    return report.toJson(true);
  }

  private Path file(String name) throws IOException {
    Path path = root.resolve(FileNameCodec.path(name));
    Files.createDirectories(path.getParent());
    return path;
  }

  private Path write(String name, String text) throws IOException {
    return Files.writeString(file(name), text);
  }

  private byte[] writeRandom(String name, int length) throws IOException {
    byte[] bytes = new byte[length];
    random.nextBytes(bytes);
    Files.write(file(name), bytes);
    return bytes;
  }

  private byte[] object(String key) {
    return bucket.get(key).orElseThrow().bytes();
  }

  private static boolean isPart(LoggedS3Request request, int number) {
    return Integer.toString(number).equals(request.query().get("partNumber"));
  }

  @Test
  @Tag("extended")
  void each_file_becomes_one_object_and_is_uploaded_only_once() throws IOException {
    List<String> names = List.of("a b+c%20&<.txt", "d/e/ä中😀", "line\nfeed\1", "q?x=1#~*");
    for (String name : names) {
      write(name, name);
    }
    byte[] single = writeRandom("single", 8 * MIB);
    byte[] large = writeRandom("d/large +", 16 * MIB + 1);
    write("nothing", "");
    Files.createDirectories(root.resolve("empty/inner"));

    assertThat(export(PLAIN)).containsEntry("files", 7L).containsEntry("complete", true);

    assertThat(bucket.keys()).hasSize(8).contains("p/empty/inner/", "p/nothing");
    names.forEach(name -> assertThat(object("p/" + name)).asString(UTF_8).isEqualTo(name));
    assertThat(object("p/single")).isEqualTo(single);
    assertThat(object("p/d/large +")).isEqualTo(large);
    assertThat(s3.requests())
        .noneMatch(request -> request.method().equals("HEAD"))
        .filteredOn(request -> request.method().equals("PUT"))
        .hasSize(7 + 3)
        .allMatch(request -> request.headers().containsKey("content-md5"));

    assertThat(export(DELETE)).containsEntry("files", 0L).containsEntry("files_unchanged", 7L);
    assertThat(s3.writeRequests()).isEmpty();

    assertThat(export(new ExportOptions(false, false, true, false, 8))).containsEntry("files", 7L);
  }

  @Test
  void a_single_file_is_exported_under_its_name() throws IOException {
    export(write("d/model.pt", "weights"), "p/", PLAIN);

    assertThat(bucket.keys()).containsExactly("p/model.pt");
  }

  @Test
  void a_file_replaced_by_one_of_the_same_size_and_time_is_uploaded_again() throws IOException {
    Path old = write("shard", "old");
    write("same", "same");
    export(PLAIN);
    Path next = Files.setLastModifiedTime(write("next", "new"), Files.getLastModifiedTime(old));
    Files.move(next, old, StandardCopyOption.REPLACE_EXISTING);

    assertThat(export(PLAIN)).containsEntry("files", 1L);
    assertThat(object("p/shard")).asString(UTF_8).isEqualTo("new");
  }

  @Test
  void what_cannot_be_an_object_is_listed_with_its_reason() throws IOException {
    write("good", "good");
    write("latin\udce9", "");
    write(("n".repeat(250) + "/").repeat(4) + "n".repeat(19), "");
    write(("n".repeat(250) + "/").repeat(4) + "n".repeat(18), "");
    write("rejected", "");
    Files.createSymbolicLink(root.resolve("link"), Path.of("good"));
    s3.beforeRequest(
        request -> {
          if (request.key().equals("p/rejected")) {
            throw new S3ErrorResponse(400, "InvalidObjectName");
          }
        });
    bucket.put("p/other", "");

    JsonObject result = export(PLAIN);

    assertThat(result).containsEntry("files", 2L).containsEntry("entries_skipped", 4L);
    assertThat(result.get("skipped").toString())
        .contains("not valid UTF-8", "longer than 1024 bytes", "--follow-links", "was rejected");
    assertThat(result).containsEntry("complete", false);
  }

  @Test
  void a_backslash_never_leads_to_another_object_unnoticed() throws IOException {
    for (String name : List.of("a\\b", "d/f", "d\\f", "..\\outside", "x\\..\\..\\outside")) {
      write(name, name);
    }
    assertThat(export(PLAIN)).containsEntry("entries_skipped", 3L);
    assertThat(bucket.keys()).containsExactly("p/a\\b", "p/d/f");

    s3.enable(MemoryS3Server.Quirk.REPLACES_BACKSLASHES);
    for (int run = 0; run < 2; run++) {
      assertThat(export(root, "q/", PLAIN).get("skipped").toString()).contains("wrote 'q/a/b'");
    }
    assertThat(object("q/d/f")).asString(UTF_8).isEqualTo("d/f");
  }

  @Test
  void links_are_followed_on_request_except_in_cycles() throws IOException {
    write("d/blob", "blob");
    Files.createSymbolicLink(root.resolve("file"), Path.of("d/blob"));
    Files.createSymbolicLink(root.resolve("latest"), Path.of("d"));
    Files.createSymbolicLink(root.resolve("cycle"), Path.of("."));
    Files.createSymbolicLink(root.resolve("broken"), Path.of("nowhere"));
    bucket.put("p/broken", "kept");

    assertThat(export(new ExportOptions(true, false, false, true, 8)))
        .containsEntry("entries_skipped", 2L);
    assertThat(bucket.keys()).containsExactly("p/broken", "p/d/blob", "p/file", "p/latest/blob");
  }

  @Test
  void only_objects_whose_files_are_absent_are_deleted_and_only_on_request() throws IOException {
    s3.limitPageSize(2);
    s3.enable(MemoryS3Server.Quirk.EMPTY_PAGES);
    write("file", "");
    write("d/kept", "");
    Files.createSymbolicLink(root.resolve("link"), Path.of("d"));
    List<String> kept = List.of("p", "p/", "p/../x", "p/a//b", "p/d/", "p/link/x", "p2/outside");
    List<String> extra =
        List.of("p/d", "p/d/gone +\1", "p/file/", "p/file/x", "p/gone/", "p/" + "n".repeat(256));
    kept.forEach(key -> bucket.put(key, ""));
    extra.forEach(key -> bucket.put(key, ""));

    assertThat(export(new ExportOptions(true, true, false, false, 8)))
        .containsEntry("files", 2L)
        .containsEntry("objects_deleted", 6L);
    assertThat(s3.writeRequests()).isEmpty();

    export(PLAIN);
    assertThat(bucket.keys()).containsAll(extra);

    assertThat(export(DELETE)).containsEntry("objects_deleted", 6L);
    assertThat(bucket.keys()).hasSize(kept.size() + 2).containsAll(kept);
  }

  @Test
  void nothing_is_deleted_if_the_tree_is_empty_or_vanishes() throws IOException {
    bucket.put("p/old", "");
    Path tree = Files.createDirectory(root.resolve("tree"));
    assertThatThrownBy(() -> export(tree, "p/", DELETE)).hasMessageContaining("is empty");

    write("tree/file", "");
    s3.beforeRequest(
        request -> {
          if (request.method().equals("PUT")) {
            Files.move(tree, root.resolve("moved"));
            Files.createDirectory(tree);
          }
        });
    assertThatThrownBy(() -> export(tree, "p/", DELETE)).hasMessageContaining("was replaced");
    assertThat(bucket.keys()).containsExactly("p/file", "p/old");
  }

  @Test
  void the_objects_of_a_file_system_are_neither_replaced_nor_deleted() throws IOException {
    String block = ObjectKeys.block(UUID, 1, 0, 5);
    bucket.put(ObjectKeys.marker(UUID), "{}");
    bucket.put(block, "block");
    write(block, "other");
    write("file", "");

    for (String prefix : List.of(ObjectKeys.prefix(UUID), ObjectKeys.data(UUID))) {
      assertThatThrownBy(() -> export(root, prefix, PLAIN)).hasMessageContaining("is inside");
    }
    for (String prefix : List.of("/" + UUID + "/", "x/../" + UUID + "/", "./" + UUID + "/", "/")) {
      assertThatThrownBy(() -> export(root, prefix, PLAIN)).hasMessageContaining("without '//'");
    }
    assertThat(export(root, "", DELETE)).containsEntry("entries_skipped", 1L);
    assertThat(s3.writeRequests()).extracting(LoggedS3Request::key).containsExactly("file");
  }

  private static void checkTarget(String prefix, String endpoint, boolean isOtherService)
      throws IOException {
    ImportSource source =
        ImportSource.newBuilder()
            .setPrefix("sets/images/")
            .setStore(
                ObjectStoreConfig.newBuilder().setBucket("data").setEndpoint("http://one.test"))
            .build();
    ExportTargetGuard.requireNoSource(
        new S3Prefix("data", prefix), endpoint, List.of(source), isOtherService);
  }

  @Test
  void a_target_that_overlaps_an_import_source_is_refused() throws IOException {
    for (String prefix : List.of("", "sets/", "sets/images/", "sets/images/out/")) {
      assertThatThrownBy(() -> checkTarget(prefix, "http://ONE.test:80/", true))
          .hasMessageContaining("overlaps s3://data/sets/images/");
      assertThatThrownBy(() -> checkTarget(prefix, "http://alias.test", false))
          .hasMessageContaining("--other-service");
      checkTarget(prefix, "http://two.test", true);
    }
    checkTarget("sets/images2/", "http://one.test", false);
  }

  @Test
  @Tag("extended")
  void a_file_that_changes_during_its_upload_is_never_exposed_in_part() throws IOException {
    writeRandom("log", 9 * MIB);
    bucket.put("p/log", "previous");
    AtomicBoolean keepsChanging = new AtomicBoolean(true);
    AtomicBoolean changes = new AtomicBoolean(true);
    s3.beforeRequest(
        request -> {
          if (isPart(request, 1) && changes.getAndSet(keepsChanging.get())) {
            Files.writeString(root.resolve("log"), "more", StandardOpenOption.APPEND);
          }
        });

    assertThat(export(SERIAL).get("skipped").toString()).contains("changed while it was read");
    assertThat(object("p/log")).asString(UTF_8).isEqualTo("previous");

    keepsChanging.set(false);
    assertThat(export(SERIAL)).containsEntry("complete", true);
    assertThat(object("p/log")).isEqualTo(Files.readAllBytes(root.resolve("log")));
  }

  @Test
  void a_cancelled_export_aborts_its_uploads_and_deletes_nothing() throws IOException {
    writeRandom("one", 17 * MIB);
    writeRandom("two", 17 * MIB);
    bucket.put("p/extra", "");
    s3.beforeRequest(
        request -> {
          if (isPart(request, 2)) {
            running.cancel();
          }
        });

    assertThatThrownBy(() -> export(DELETE)).hasMessage("interrupted");

    assertThat(s3.requests()).anyMatch(request -> request.query().containsKey("uploads"));
    assertThat(bucket.keys()).containsExactly("p/extra");
  }

  @Test
  void denied_access_ends_the_export_instead_of_skipping_every_file() throws IOException {
    for (int i = 0; i < 20; i++) {
      write("f" + i, "");
    }
    s3.denyWrites();

    assertThatThrownBy(() -> export(SERIAL)).hasMessageContaining("denied");
    assertThat(s3.writeRequests()).hasSize(1);
  }

  @Test
  @Tag("extended")
  void corrupted_data_and_lost_responses_are_retried() throws IOException {
    byte[] large = writeRandom("large", 9 * MIB);
    try (HttpFaultProxy proxy = new HttpFaultProxy(s3.endpoint())) {
      location = new S3Location("models", proxy.endpoint(), "us-east-1", location.credentials());
      s3.beforeRequest( // each fault hits the request that follows
          request -> {
            if (request.query().containsKey("uploads")) {
              proxy.inject(Fault.FLIP_A_BIT, 1);
            } else if (isPart(request, 2)) {
              proxy.inject(Fault.LOSE_REPLY, 1);
            }
          });

      assertThat(export(SERIAL)).containsEntry("complete", true);

      assertThat(s3.requests()).filteredOn(request -> isPart(request, 1)).hasSize(2);
      assertThat(proxy.fired(Fault.LOSE_REPLY)).isEqualTo(1);
      assertThat(object("p/large")).isEqualTo(large);
    }
  }

  @Test
  void an_error_in_a_response_with_status_200_is_not_taken_for_success() throws IOException {
    byte[] large = writeRandom("large", 9 * MIB);
    AtomicBoolean fails = new AtomicBoolean(true);
    s3.beforeRequest(
        request -> {
          boolean completes =
              request.method().equals("POST") && request.query().containsKey("uploadId");
          if (completes && fails.getAndSet(false)) {
            throw new S3ErrorResponse(200, "InternalError");
          }
        });

    export(PLAIN);

    assertThat(fails).isFalse();
    assertThat(object("p/large")).isEqualTo(large);
  }

  @Test
  void every_size_fits_into_ten_thousand_parts() {
    long exact = 80_000L * MIB;
    assertThat(ExportFileUploader.partBytes(exact)).isEqualTo(8L * MIB);
    assertThat(ExportFileUploader.partBytes(exact + 1)).isEqualTo(9L * MIB);
    assertThat(ExportFileUploader.partBytes(5L << 40)).isEqualTo(525L * MIB);
  }
}
