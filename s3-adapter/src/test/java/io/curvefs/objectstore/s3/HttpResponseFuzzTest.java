package io.curvefs.objectstore.s3;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.objectstore.ObjectListPage;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.s3.http.BlockingTcpConnection;
import io.curvefs.objectstore.s3.http.ErrorResponseParser;
import io.curvefs.objectstore.s3.http.HttpConnection;
import io.curvefs.objectstore.s3.http.S3HttpResponse;
import io.curvefs.objectstore.s3.http.TcpHttpResponse;
import io.curvefs.objectstore.s3.http.Transport;
import io.curvefs.objectstore.testing.MemoryBucket;
import io.curvefs.testing.FuzzTarget;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import software.amazon.awssdk.core.exception.SdkException;

/** Reads the input as the response to a listing, and to GETs of an object and of a range. */
class HttpResponseFuzzTest extends FuzzTarget {
  private static final String CONTENT = "0123456789";
  private final ObjectStoreMetrics metrics = new ObjectStoreMetrics();

  @Override
  protected List<byte[]> seeds() {
    MemoryBucket bucket = new MemoryBucket();
    bucket.enableVersioning();
    List.of("a b", "c").forEach(key -> bucket.put(key, CONTENT));
    String checksum = BodyChecksum.of(List.of(ISO_8859_1.encode(CONTENT)));
    return Stream.of(
            framings("200 OK\r\n" + BodyChecksum.HEADER + ": " + checksum, CONTENT),
            framings("206 Partial Content\r\nContent-Range: bytes 2-5/10", "2345"),
            framings("404 Not Found", "<Error><Code>NoSuchKey</Code><Message>a</Message></Error>"),
            framings(
                "502 Bad Gateway",
                "<?xml version=\"1.0\" encoding=\"UTF-8\"?><!DOCTYPE a [<!ENTITY b \"c\">]><a/>"),
            framings("200 OK", bucket.listing(Map.of("max-keys", "1"))),
            framings(
                "200 OK",
                bucket.listing(Map.of("max-keys", "1", "versions", "", "encoding-type", "url"))))
        .flatMap(List::stream)
        .map(response -> response.getBytes(ISO_8859_1))
        .toList();
  }

  private static List<String> framings(String head, String body) {
    return List.of(
        "HTTP/1.1 %s\r\n\r\n%s".formatted(head, body),
        "HTTP/1.1 %s\r\nContent-Length: %d\r\n\r\n%s".formatted(head, body.length(), body),
        "HTTP/1.1 %s\r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n"
            .formatted(head, body.length(), body));
  }

  private static byte[] ok(String body) {
    return ("HTTP/1.1 200 OK\r\n\r\n" + body).getBytes(ISO_8859_1);
  }

  @Override
  protected boolean parse(byte[] input) throws IOException {
    boolean accepted = false;
    for (BodyParser parser :
        List.<BodyParser>of(
            HttpResponseFuzzTest::list, range(0, CONTENT.length())::read, range(2, 4)::read)) {
      HttpConnection connection =
          new HttpConnection(
              new BlockingTcpConnection(new ReplayedTransport(ByteBuffer.wrap(input))));
      try {
        TcpHttpResponse response = connection.send("GET", "/", Map.of(), List.of());
        if (response.status() >= 300) {
          assertThat(ErrorResponseParser.of(response).getMessage()).isNotNull();
          return true;
        }
        parser.parse(response);
        if (connection.isReusableAfter(response)) {
          assertThat(response.read(ByteBuffer.allocate(1))).isNegative();
        }
        accepted = true;
      } catch (IOException | SdkException e) {
        // the response may suit another request
      }
    }
    return accepted;
  }

  private static void list(S3HttpResponse response) throws IOException {
    for (ObjectListPage.ListedObject object :
        new ListObjectsResult(response.readDocument()).objects()) {
      assertThat(object.bytes()).isNotNegative();
    }
  }

  private S3GetBodyReader range(int offset, int length) {
    List<ByteBuffer> into = List.of(ByteBuffer.allocate(1), ByteBuffer.allocate(length - 1));
    return new S3GetBodyReader(CONTENT.length(), offset, length, into, null, false, metrics);
  }

  private interface BodyParser {
    void parse(S3HttpResponse response) throws IOException;
  }

  /** Returns short pieces, so that bodies are read both from the buffer and past it. */
  private record ReplayedTransport(ByteBuffer input) implements Transport {
    @Override
    public long read(ByteBuffer[] into, int first, int count) {
      if (!input.hasRemaining()) {
        return -1;
      }
      byte[] piece = new byte[Math.min(19, Math.min(input.remaining(), into[first].remaining()))];
      input.get(piece);
      into[first].put(piece);
      return piece.length;
    }

    @Override
    public void write(List<ByteBuffer> buffers) {}

    @Override
    public void close() {}
  }

  @Test
  void a_listing_with_a_negative_size_is_rejected() throws Exception {
    assertThat(
            accepts(
                ok("<ListBucketResult><Contents><Size>-1</Size></Contents></ListBucketResult>")))
        .isFalse();
  }

  @Test
  void xml_that_breaks_the_parser_of_the_jdk_is_rejected() throws Exception {
    assertThat(accepts(ok("<!DOCTYPE a [\1]><ListBucketResult/>"))).isFalse();
  }

  @Test
  void trailers_are_limited_like_headers() throws Exception {
    String chunked = framings("200 OK", CONTENT).get(2).stripTrailing();
    assertThat(accepts((chunked + "\r\na: b\r\n\r\n").getBytes(ISO_8859_1))).isTrue();
    assertThat(accepts((chunked + "\r\na: b".repeat(300) + "\r\n\r\n").getBytes(ISO_8859_1)))
        .isFalse();
  }

  @Test
  void a_status_of_zero_is_an_invalid_response() throws Exception {
    assertThat(accepts("HTTP/1.1 000 OK\r\n\r\n".getBytes(ISO_8859_1))).isFalse();
  }
}
