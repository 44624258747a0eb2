package io.curvefs.objectstore.s3;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import com.sun.net.httpserver.HttpServer;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.ObjectVersion;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.testing.MemoryBucket;
import io.curvefs.objectstore.testing.MemoryObject;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.objectstore.testing.MemoryS3Server.Quirk;
import io.curvefs.objectstore.testing.S3ErrorResponse;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Reads of objects that their owner may change at any time. */
class S3SourceBucketTest {
  private MemoryS3Server s3;
  private MemoryBucket objects;
  private S3SourceBucket source;

  @BeforeEach
  void start() throws IOException {
    s3 = MemoryS3Server.start();
    objects = s3.bucket("datasets");
    source = open(s3.location("datasets"));
  }

  @AfterEach
  void stop() {
    source.close();
    assertThat(s3.writeRequests()).isEmpty();
    s3.close();
  }

  private void reopen(String endpoint, S3Credentials credentials) {
    source.close();
    source = open(new S3Location("datasets", endpoint, "us-east-1", credentials));
  }

  private static S3SourceBucket open(S3Location location) {
    return new S3SourceBucket(
        () -> location, S3ConnectionLimits.DEFAULTS, new ObjectStoreMetrics());
  }

  private static ObjectVersion versionOf(MemoryObject object) {
    return new ObjectVersion(object.key(), object.size(), object.etag(), object.versionId());
  }

  private byte[] read(ObjectVersion object, long offset, int length) throws ObjectStoreException {
    ByteBuffer into = ByteBuffer.allocate(length);
    source.read(object, offset, List.of(into));
    return into.array();
  }

  private String text(ObjectVersion object) throws ObjectStoreException {
    return new String(read(object, 0, (int) object.bytes()), UTF_8);
  }

  private Kind failure(ObjectVersion object, long offset, int length) {
    return catchThrowableOfType(ObjectStoreException.class, () -> read(object, offset, length))
        .kind();
  }

  @ParameterizedTest
  @ValueSource(
      strings = {"a b+c", "100%25%", "größe/日本語😀", "/a//b", "q?x=1&y#z", "*~'()!$,;:@", "a\nb\\c"})
  void any_key_is_read_with_a_valid_signature(String key) throws IOException {
    S3Credentials.StaticKeys keys = S3Credentials.of("reader", "secret");
    s3.requireKeys(keys);
    reopen(s3.endpoint(), keys);
    assertThat(text(versionOf(objects.put(key, "content")))).isEqualTo("content");
  }

  @Test
  void a_range_beyond_5_GiB_is_read_with_one_conditional_request() throws IOException {
    MemoryObject huge = objects.putGenerated("huge", 6L << 30, 1);
    long offset = (5L << 30) + 12_345;
    assertThat(read(versionOf(huge), offset, 1000)).isEqualTo(huge.read(offset, 1000));
    assertThat(s3.requests()).hasSize(1);
    assertThat(s3.requests().get(0).headers()).containsEntry("if-match", '"' + huge.etag() + '"');
  }

  @Test
  void anonymous_requests_are_not_signed() throws IOException {
    reopen(s3.endpoint(), S3Credentials.anonymous());
    assertThat(text(versionOf(objects.put("k", "public")))).isEqualTo("public");
    assertThat(s3.requests().get(0).headers()).doesNotContainKey("authorization");
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void a_changed_object_fails_without_a_retry(boolean ignoresIfMatch) throws IOException {
    if (ignoresIfMatch) {
      s3.enable(Quirk.IGNORES_IF_MATCH);
    }
    ObjectVersion first = versionOf(objects.put("k", "0123456789"));
    source.verify(first); // after a success, rejections are retried
    for (String replacement : List.of("abcdefghij", "abcdefghijklm", "abc", "")) {
      objects.put("k", replacement);
      assertThat(failure(first, 0, 10)).isEqualTo(Kind.CHANGED);
      assertThat(failure(first, 5, 2)).isEqualTo(Kind.CHANGED);
    }
    objects.delete("k");
    assertThat(failure(first, 0, 10)).isEqualTo(Kind.NOT_FOUND);
    assertThat(source.metrics().snapshot().retries()).isZero();
  }

  @ParameterizedTest
  @ValueSource(strings = {"", "expired-version"})
  void a_deleted_object_is_not_found_where_if_match_is_checked_first(String versionId) {
    s3.beforeRequest(
        request -> {
          if (request.headers().containsKey("if-match")) {
            throw new S3ErrorResponse(412, "PreconditionFailed");
          }
        });
    ObjectVersion imported = new ObjectVersion("k", 5, "0a1b", versionId);
    assertThat(failure(imported, 0, 5)).isEqualTo(Kind.NOT_FOUND);
    objects.put("k", "other");
    assertThat(failure(imported, 0, 5)).isEqualTo(Kind.CHANGED);
  }

  @Test
  void an_old_version_is_read_where_if_match_is_compared_with_the_current_one() throws IOException {
    objects.enableVersioning();
    ObjectVersion first = versionOf(objects.put("k", "first"));
    String current = objects.put("k", "other").versionId();
    s3.beforeRequest(
        request -> {
          if (request.headers().containsKey("if-match")) {
            throw new S3ErrorResponse(412, "PreconditionFailed");
          }
        });
    assertThat(text(first)).isEqualTo("first");
    assertThat(failure(new ObjectVersion("k", 5, first.etag(), current), 0, 5))
        .isEqualTo(Kind.CHANGED);
  }

  @Test
  void a_version_stays_readable_until_it_is_deleted() throws IOException {
    objects.enableVersioning();
    ObjectVersion first = versionOf(objects.put("k", "first"));
    objects.put("k", "other");
    assertThat(text(first)).isEqualTo("first");
    objects.delete("k");
    assertThat(text(first)).isEqualTo("first");
    objects.deleteVersion("k", first.versionId());
    assertThat(failure(first, 0, 5)).isEqualTo(Kind.NOT_FOUND);
    objects.put("k", "third");
    assertThat(failure(first, 0, 5)).isEqualTo(Kind.CHANGED);
    objects.put("k", "first");
    assertThat(text(first)).isEqualTo("first");
  }

  @Test
  void keys_that_may_not_read_versions_read_the_current_object_if_it_is_the_same()
      throws IOException {
    objects.enableVersioning();
    s3.beforeRequest(
        request -> {
          if (request.query().containsKey("versionId")) {
            throw new S3ErrorResponse(403, "AccessDenied");
          }
        });
    ObjectVersion first = versionOf(objects.put("k", "first"));
    assertThat(text(first)).isEqualTo("first");
    s3.clearRequests();
    assertThat(text(versionOf(objects.put("next", "second")))).isEqualTo("second");
    assertThat(s3.requests()).noneMatch(request -> request.query().containsKey("versionId"));
    objects.put("k", "other");
    assertThat(failure(first, 0, 5)).isEqualTo(Kind.CHANGED);

    s3.beforeRequest(request -> {});
    assertThat(text(first)).as("once the permission is granted").isEqualTo("first");
  }

  @Test
  void a_version_id_of_another_store_costs_one_request_and_never_gives_other_bytes()
      throws IOException {
    s3.beforeRequest(
        request -> {
          if ("foreign".equals(request.query().get("versionId"))) {
            throw new S3ErrorResponse(400, "InvalidArgument");
          }
        });
    ObjectVersion copied = new ObjectVersion("k", 5, objects.put("k", "first").etag(), "foreign");
    assertThat(text(copied)).isEqualTo("first");
    assertThat(text(copied)).isEqualTo("first");
    assertThat(s3.requests()).hasSize(3);

    objects.put("k", "other");
    assertThat(failure(copied, 0, 5)).isEqualTo(Kind.CHANGED);
  }

  @Test
  void a_version_id_that_names_a_shorter_object_in_a_copy_is_ignored() throws IOException {
    objects.enableVersioning();
    String id = objects.put("k", "x").versionId();
    ObjectVersion copied = new ObjectVersion("k", 5, objects.put("k", "first").etag(), id);
    ByteBuffer end = ByteBuffer.allocate(2);

    source.read(copied, 3, List.of(end));

    assertThat(end.array()).containsExactly('s', 't');
  }

  @Test
  void an_archived_object_is_not_reported_as_wrong_keys() throws IOException {
    source.verify(versionOf(objects.put("warm", "x")));
    ObjectVersion cold = versionOf(objects.putArchived("cold", new byte[3], "GLACIER"));
    assertThat(failure(cold, 0, 3)).isEqualTo(Kind.ARCHIVED);
    assertThat(source.metrics().snapshot().retries()).isZero();
  }

  /** Reads three bytes from a server that always responds with these headers. */
  private String readWithHeaders(Map<String, String> headers) throws IOException {
    HttpServer server =
        HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
    server.createContext(
        "/",
        exchange -> {
          headers.forEach(exchange.getResponseHeaders()::add);
          exchange.sendResponseHeaders(200, 3);
          exchange.getResponseBody().write("abc".getBytes(UTF_8));
          exchange.close();
        });
    server.start();
    try {
      reopen("http://127.0.0.1:" + server.getAddress().getPort(), S3Credentials.anonymous());
      return text(new ObjectVersion("k", 3, "\"0a1b\"", "null"));
    } finally {
      server.stop(0);
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"0a1b", "\"0A1B\"", "W/\"0a1b\""})
  void other_spellings_of_the_etag_and_foreign_checksums_are_accepted(String etag)
      throws IOException {
    assertThat(readWithHeaders(Map.of("ETag", etag, BodyChecksum.HEADER, "Nks/tw==")))
        .isEqualTo("abc");
  }

  @Test
  void a_response_without_an_etag_is_rejected() {
    assertThatThrownBy(() -> readWithHeaders(Map.of())).hasMessageContaining("has no ETag");
  }

  @ParameterizedTest
  @ValueSource(strings = {"", "\"\"", "a\r\nx-amz-acl: b", "a\", \"b"})
  void an_etag_that_is_no_single_header_value_is_rejected(String etag) {
    assertThatThrownBy(() -> new ObjectVersion("k", 1, etag, ""))
        .hasMessageContaining("no usable ETag");
  }
}
