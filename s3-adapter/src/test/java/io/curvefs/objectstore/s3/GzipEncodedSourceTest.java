package io.curvefs.objectstore.s3;

import static org.assertj.core.api.Assertions.assertThat;

import com.sun.net.httpserver.Headers;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.ObjectVersion;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.zip.GZIPOutputStream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * An imported file has the stored bytes, whose size the listing shows, on stores that transcode.
 */
class GzipEncodedSourceTest {
  enum Store {
    DECOMPRESSES,
    DECOMPRESSES_IN_CHUNKS,
    DECOMPRESSES_WITHOUT_ETAG,
    DECOMPRESSES_AND_IGNORES_RANGES,
    COMPRESSES_PLAIN_OBJECTS
  }

  private final byte[] plain = new byte[300_000];
  private final byte[] compressed;

  GzipEncodedSourceTest() throws IOException {
    Random random = new Random(1);
    for (int i = 0; i < plain.length; i++) {
      plain[i] = (byte) random.nextInt(16);
    }
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    try (GZIPOutputStream gzip = new GZIPOutputStream(bytes)) {
      gzip.write(plain);
    }
    compressed = bytes.toByteArray();
  }

  @ParameterizedTest
  @EnumSource
  void the_object_and_its_ranges_are_read_as_stored(Store store) throws IOException {
    HttpServer server =
        HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
    server.createContext("/", exchange -> respond(store, exchange));
    server.start();
    String endpoint = "http://127.0.0.1:" + server.getAddress().getPort();
    S3Location location =
        new S3Location("datasets", endpoint, "us-east-1", S3Credentials.of("a", "b"));
    byte[] stored = store == Store.COMPRESSES_PLAIN_OBJECTS ? plain : compressed;
    ObjectVersion object = new ObjectVersion("k", stored.length, "e", "");
    try (S3SourceBucket source =
        new S3SourceBucket(() -> location, S3ConnectionLimits.DEFAULTS, new ObjectStoreMetrics())) {
      for (int[] range :
          new int[][] {{0, stored.length}, {0, 1}, {70_000, 70_100}, {100_000, stored.length}}) {
        ByteBuffer into = ByteBuffer.allocate(range[1] - range[0]);
        source.read(object, range[0], List.of(into));
        assertThat(into).isEqualTo(ByteBuffer.wrap(stored, range[0], into.capacity()));
      }
    } finally {
      server.stop(0);
    }
  }

  private void respond(Store store, HttpExchange exchange) throws IOException {
    try (exchange) {
      Headers request = exchange.getRequestHeaders();
      Headers response = exchange.getResponseHeaders();
      if (String.valueOf(request.getFirst("authorization")).contains("accept-encoding")) {
        exchange.sendResponseHeaders(403, -1); // as on Google Cloud Storage
        return;
      }
      boolean sendsGzip = "gzip".equals(request.getFirst("accept-encoding"));
      boolean transcodes = sendsGzip == (store == Store.COMPRESSES_PLAIN_OBJECTS);
      byte[] body = sendsGzip ? compressed : plain;
      response.set("etag", transcodes ? "W/\"e\"" : "\"e\"");
      if (sendsGzip) {
        response.set("content-encoding", "gzip");
      }
      if (store == Store.DECOMPRESSES_WITHOUT_ETAG) {
        response.set("x-goog-stored-content-encoding", "gzip");
        if (transcodes) {
          response.remove("etag");
        }
      }
      String range = request.getFirst("range");
      int status = 200;
      if (range != null && !transcodes && store != Store.DECOMPRESSES_AND_IGNORES_RANGES) {
        String[] bounds = range.split("[=-]", -1);
        response.set("content-range", range.replace('=', ' ') + "/" + body.length);
        body =
            Arrays.copyOfRange(body, Integer.parseInt(bounds[1]), Integer.parseInt(bounds[2]) + 1);
        status = 206;
      }
      exchange.sendResponseHeaders(
          status, transcodes && store == Store.DECOMPRESSES_IN_CHUNKS ? 0 : body.length);
      exchange.getResponseBody().write(body);
    }
  }
}
