package io.curvefs.cli.fs;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.cli.inspect.InspectionFixture;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.objectstore.testing.LoggedS3Request;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.objectstore.testing.S3ClientChoice;
import io.curvefs.objectstore.testing.S3ErrorResponse;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.FileSystem;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import tools.jackson.databind.JsonNode;

/** The commands, against a bucket whose policy denies uploads without an encryption header. */
class BucketRequestOptionsTest extends InspectionFixture {
  private MemoryS3Server s3;

  @BeforeEach
  void startStore() throws IOException {
    s3 = MemoryS3Server.start();
    s3.bucket("strict");
    s3.beforeRequest(
        request -> {
          if (request.method().equals("PUT")
              && !request.headers().containsKey("x-amz-server-side-encryption")) {
            throw new S3ErrorResponse(403, "AccessDenied");
          }
        });
  }

  @AfterEach
  void stopStore() {
    s3.close();
  }

  private Said createStrict(String name, String... options) {
    Stream<String> command =
        Stream.of(
            "fs",
            "create",
            name,
            "--bucket=strict",
            "--endpoint=" + s3.endpoint(),
            "--access-key=a",
            "--secret-key=b");
    return curvefs(Stream.concat(command, Stream.of(options)).toArray());
  }

  private static void assertSucceeded(Said said) {
    assertThat(said.exit()).as(said.err()).isZero();
  }

  private static JsonNode info(String name) {
    return curvefs("fs", "info", name, "--json").json();
  }

  @Test
  void options_are_probed_stored_and_changed_one_at_a_time() {
    assertThat(createStrict("set").err()).contains("AccessDenied");
    assertSucceeded(createStrict("set", "--sse-kms-key-id=alias/train", "--requester-pays"));
    assertSucceeded(curvefs("fs", "set", "set", "--storage-class=STANDARD_IA"));
    assertThat(curvefs("fs", "set", "set", "--sse=none").err()).contains("AccessDenied");

    JsonNode before = info("set");
    assertThat(before.get("sse").asString()).isEqualTo("kms");
    assertThat(before.get("sse_kms_key_id").asString()).isEqualTo("alias/train");
    assertThat(before.get("requester_pays").asBoolean()).isTrue();
    assertThat(before.get("upload_checksum").asString()).isEqualTo("crc32c");

    assertSucceeded(curvefs("fs", "set", "set", "--sse=AES256", "--no-requester-pays"));

    JsonNode after = info("set");
    assertThat(after.get("sse").asString()).isEqualTo("s3");
    assertThat(after.get("sse_kms_key_id").asString()).isEmpty();
    assertThat(after.get("storage_class").asString()).isEqualTo("STANDARD_IA");
    assertThat(after.get("requester_pays").asBoolean()).isFalse();
  }

  @Test
  @Tag("extended")
  void a_load_restores_the_options_of_the_dump(@TempDir Path directory) {
    Path dump = directory.resolve("dump");
    assertSucceeded(
        createStrict("moved", "--sse=s3", "--storage-class=STANDARD_IA", "--s3-client=sdk"));
    assertSucceeded(curvefs("dump", "moved", dump, "--release"));

    assertSucceeded(
        curvefs("load", "moved", dump, "--access-key=a", "--secret-key=b", "--sse=kms"));

    JsonNode loaded = info("moved");
    assertThat(loaded.get("sse").asString()).isEqualTo("kms");
    assertThat(loaded.get("storage_class").asString()).isEqualTo("STANDARD_IA");
    assertThat(loaded.get("s3_client").asString()).isEqualTo("sdk");
    assertThat(s3.requests()).extracting(S3ClientChoice::of).containsOnly(S3ClientChoice.SDK);
  }

  @ParameterizedTest
  @CsvSource({
    "501, NotImplemented",
    "403, AccessDenied",
    "404, NoSuchKey",
    "200, MethodNotAllowed"
  })
  void a_store_without_batch_deletion_is_named_and_gets_single_deletions(int status, String code)
      throws IOException {
    String name = "single" + status;
    s3.beforeBatchDelete(
        keys -> {
          if (status != 200) {
            throw new S3ErrorResponse(status, code);
          }
          return Map.of(keys.get(0), code);
        });

    Said created = createStrict(name, "--sse=s3");

    assertSucceeded(created);
    assertThat(created.err()).contains("batch deletion failed", code, "allow it");
    assertThat(s3.bucket("strict").keys()).noneMatch(key -> key.contains("probe-"));
    assertThat(info(name).get("batch_deletes").asBoolean()).isFalse();
    s3.clearRequests();
    try (ObjectStore bucket =
        S3ObjectStore.open(
            S3Location.of(
                client.route(name, AdminClient.DEFAULT_TIMEOUT).getFileSystem().getObjectStore()),
            S3ConnectionLimits.DEFAULTS)) {
      bucket.delete(List.of("a", "b"));
    }
    assertThat(s3.requests())
        .filteredOn(request -> request.key().length() == 1)
        .extracting(LoggedS3Request::method)
        .containsExactly("DELETE", "DELETE");
    assertThat(s3.requests()).noneMatch(request -> request.method().equals("POST"));

    assertThat(curvefs("fs", "set", name, "--access-key=c", "--secret-key=d").err())
        .contains("batch deletion failed");

    s3.beforeBatchDelete(keys -> Map.of());
    assertThat(curvefs("fs", "set", name, "--addressing-style=auto").err()).isEmpty();
    assertThat(info(name).get("batch_deletes").asBoolean()).isTrue();
  }

  @Test
  void invalid_options_are_rejected_before_any_request() {
    assertThat(createStrict("bad", "--storage-class=GLACIER").err()).contains("must be restored");
    assertThat(createStrict("bad", "--sse=rot13").err()).contains("s3, kms or none");
    assertThat(createStrict("bad", "--sse=s3", "--sse-kms-key-id=k").err())
        .contains("needs --sse kms");
    assertThat(s3.requests()).isEmpty();
  }

  @Test
  void small_writes_are_on_by_default_unless_encryption_is_required() throws IOException {
    assertThat(createStrict("both", "--sse=s3", "--small-writes=on").err()).contains("--sse");
    assertSucceeded(createStrict("encrypted", "--sse=s3"));
    assertThat(info("encrypted").get("small_writes").asString()).isEqualTo("off");

    try (MemoryS3Server plain = MemoryS3Server.start()) {
      plain.bucket("plain");
      assertSucceeded(
          curvefs(
              "fs",
              "create",
              "plain",
              "--bucket=plain",
              "--endpoint=" + plain.endpoint(),
              "--access-key=a",
              "--secret-key=b"));
      assertThat(info("plain").get("small_writes").asString()).isEqualTo("on");

      assertSucceeded(curvefs("fs", "set", "plain", "--small-writes=off"));
      assertThat(info("plain").get("small_writes").asString()).isEqualTo("off");
    }
  }

  @ParameterizedTest
  @CsvSource({"builtin", "sdk"})
  @Tag("extended")
  void old_versions_cause_a_warning_unless_a_rule_expires_them_or_may_do_so(String client) {
    String name = "versions-" + client;
    assertThat(createStrict(name, "--sse=s3", "--s3-client=" + client).err())
        .doesNotContain("versioned");
    s3.bucket("strict").enableVersioning();
    assertThat(createStrict(name + "2", "--sse=s3").err()).contains("is versioned");
    String rule =
        "<Rule><Status>Enabled</Status><Filter/><NoncurrentVersionExpiration>"
            + "<NoncurrentDays>3</NoncurrentDays></NoncurrentVersionExpiration></Rule>";
    String filtered = rule.replace("<Filter/>", "<Filter>%s</Filter>");
    String uuid = info(name).get("uuid").asString();
    String useless =
        rule.replace("Enabled", "Disabled")
            + rule.replace("Expiration", "Transition")
            + rule.replace(
                "<NoncurrentDays>",
                "<NewerNoncurrentVersions>1</NewerNoncurrentVersions><NoncurrentDays>")
            + filtered.formatted("<Prefix>" + uuid + "/clusters/</Prefix>")
            + filtered.formatted("<ObjectSizeLessThan>9</ObjectSizeLessThan>")
            + filtered.formatted("<Tag><Key>a</Key><Value>b</Value></Tag>");

    assertThat(warningsWith(name, "")).contains("is versioned", uuid);
    assertThat(warningsWith(name, useless)).contains("is versioned");
    assertThat(warningsWith(name, useless + rule)).isEmpty();
    assertThat(warningsWith(name, filtered.formatted("<Prefix>" + uuid + "/</Prefix>"))).isEmpty();
    assertThat(warningsWith(name, "<malformed")).isEmpty();
    s3.beforeRequest(
        request -> {
          if (request.query().containsKey("lifecycle")) {
            throw new S3ErrorResponse(403, "AccessDenied");
          }
        });
    assertThat(warningsWith(name, ""))
        .contains("s3:GetLifecycleConfiguration")
        .doesNotContain("is versioned");
  }

  private String warningsWith(String name, String lifecycleRules) {
    s3.bucket("strict").setLifecycleRules(lifecycleRules);
    Said said = curvefs("fs", "info", name);
    assertSucceeded(said);
    return said.err();
  }

  @Test
  void a_storage_class_with_minimum_charges_causes_a_warning() {
    assertThat(createStrict("cold", "--sse=s3", "--storage-class=STANDARD_IA").err())
        .contains("30 days and 128 KB");
    assertThat(curvefs("fs", "set", "cold", "--storage-class=GLACIER_IR").err())
        .contains("90 days");
    assertThat(curvefs("fs", "info", "cold").err()).contains("90 days");
    assertSucceeded(curvefs("fs", "set", "cold", "--storage-class", ""));
    assertThat(curvefs("fs", "info", "cold").err()).isEmpty();
  }

  @Test
  void kms_without_a_key_causes_a_warning() {
    assertThat(createStrict("keyless", "--sse=kms").err()).contains("aws/s3", "--sse-kms-key-id");
    assertThat(curvefs("fs", "set", "keyless", "--sse-kms-key-id=alias/train").err()).isEmpty();
  }

  @ParameterizedTest
  @CsvSource({
    "https://s3.wasabisys.com, 1",
    "https://s3.eu-central-1.wasabisys.com/, 1",
    "https://s3.wasabisys.com.example.com, 0"
  })
  void an_endpoint_of_wasabi_causes_a_warning(String endpoint, int warnings) {
    FileSystem.Builder fileSystem = FileSystem.newBuilder();
    fileSystem.getObjectStoreBuilder().setEndpoint(endpoint);

    assertThat(BucketWarnings.of(fileSystem.build(), CoordinateReply.getDefaultInstance()))
        .hasSize(warnings)
        .allMatch(warning -> warning.contains("90 days"));
  }
}
