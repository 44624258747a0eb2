package io.curvefs.objectstore.s3;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.objectstore.ObjectListPage;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.testing.FuzzTarget;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.net.URI;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import software.amazon.awssdk.core.exception.SdkException;

/** Reads the input as the response to a listing, and to GETs of an object and of a range. */
class HttpResponseFuzzTest extends FuzzTarget {
  private static final String CONTENT = "0123456789";
  private final ObjectStoreMetrics metrics = new ObjectStoreMetrics();

  @Override
  protected List<byte[]> seeds() throws IOException {
    List<byte[]> seeds = new ArrayList<>();
    try (MemoryS3Server server = MemoryS3Server.start()) {
      server.bucket("data").enableVersioning();
      List.of("a b", "c", "d").forEach(key -> server.bucket("data").put(key, CONTENT));
      seeds.add(get(server, "/c", "Range: bytes=2-5\r\n").getBytes(ISO_8859_1));
      for (String target :
          List.of(
              "/c",
              "/missing",
              "?list-type=2&max-keys=1",
              "?versions&encoding-type=url&max-keys=2")) {
        String response = get(server, target, "");
        String status = response.substring(0, response.indexOf('\n') + 1);
        String body = response.substring(response.indexOf("\r\n\r\n") + 4);
        seeds.add(response.getBytes(ISO_8859_1));
        seeds.add((status + "\r\n" + body).getBytes(ISO_8859_1));
        seeds.add(
            "%sTransfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n"
                .formatted(status, body.length(), body)
                .getBytes(ISO_8859_1));
      }
    }
    seeds.add(
        ok(
            "<?xml version=\"1.0\" encoding=\"UTF-8\"?><!DOCTYPE a [<!ENTITY b \"c\">]><ListBucketResult/>"));
    return seeds;
  }

  private static String get(MemoryS3Server server, String target, String headers)
      throws IOException {
    URI endpoint = URI.create(server.endpoint());
    try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), endpoint.getPort())) {
      String request =
          "GET /data%s HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n%s\r\n"
              .formatted(target, endpoint.getAuthority(), headers);
      socket.getOutputStream().write(request.getBytes(ISO_8859_1));
      return new String(socket.getInputStream().readAllBytes(), ISO_8859_1);
    }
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
}
