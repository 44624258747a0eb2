package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.s3.S3HttpClient.Request;
import io.curvefs.objectstore.s3.S3HttpClient.ResponseHandler;
import io.curvefs.objectstore.s3.http.S3HttpResponse;
import java.io.ByteArrayInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Set;
import java.util.concurrent.TimeoutException;
import org.apache.hc.core5.http.ConnectionClosedException;
import org.apache.hc.core5.http.TruncatedChunkException;
import org.jspecify.annotations.Nullable;
import software.amazon.awssdk.awscore.AwsRequestOverrideConfiguration;
import software.amazon.awssdk.core.ResponseInputStream;
import software.amazon.awssdk.core.interceptor.ExecutionAttribute;
import software.amazon.awssdk.core.sync.RequestBody;
import software.amazon.awssdk.http.ExecutableHttpRequest;
import software.amazon.awssdk.http.HttpExecuteRequest;
import software.amazon.awssdk.http.SdkHttpClient;
import software.amazon.awssdk.http.SdkHttpResponse;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.model.GetObjectResponse;
import software.amazon.awssdk.services.s3.model.S3Response;

/**
 * One request of an {@link S3HttpClient}, which the SDK addresses, signs and sends. Used by the
 * thread that created it, but any thread may abort it. The SDK's blocked writes never time out, and
 * its sockets ignore interrupts, so {@link #checkTimeouts} handles both.
 */
final class SdkExchange {
  /** Present in the SDK calls of an exchange. */
  static final ExecutionAttribute<SdkExchange> ATTRIBUTE =
      new ExecutionAttribute<>("curvefs.exchange");

  /** Added after signing, because Google Cloud Storage and Cloudflare rewrite it. */
  private static final String ACCEPT_ENCODING = "accept-encoding";

  /** The parameters that select an operation, which the SDK adds itself. */
  private static final Set<String> OPERATION_PARAMETERS =
      Set.of("list-type", "versions", "versioning", "lifecycle");

  /** One TLS record. The JDK keeps a direct buffer of this size for each thread. */
  private static final int READ_BYTES = 16 << 10;

  private final Thread thread = Thread.currentThread();
  private final Request request;
  private final long deadlineNanos;

  /** The body of a successful response to any request but a GET of an object. */
  private byte[] document = {};

  private volatile long lastProgressNanos = System.nanoTime();
  private volatile @Nullable ExecutableHttpRequest sent;
  private volatile @Nullable IOException abortReason;

  SdkExchange(Request request, Duration timeLeft) {
    this.request = request;
    this.deadlineNanos = System.nanoTime() + timeLeft.toNanos();
  }

  /** Sends the request, and passes a successful response to the handler. */
  <T> T run(S3Client sdk, String bucket, ResponseHandler<T> handler) throws IOException {
    AwsRequestOverrideConfiguration.Builder builder =
        AwsRequestOverrideConfiguration.builder().putExecutionAttribute(ATTRIBUTE, this);
    request.headers().entrySet().stream()
        .filter(header -> !header.getKey().equals(ACCEPT_ENCODING))
        .forEach(header -> builder.putHeader(header.getKey(), header.getValue()));
    request.query().entrySet().stream()
        .filter(parameter -> !OPERATION_PARAMETERS.contains(parameter.getKey()))
        .forEach(
            parameter -> builder.putRawQueryParameter(parameter.getKey(), parameter.getValue()));
    AwsRequestOverrideConfiguration extras = builder.build();
    String key = request.key();
    try {
      return switch (request.verb()) {
        case GET ->
            stream(
                sdk.getObject(r -> r.bucket(bucket).key(key).overrideConfiguration(extras)),
                handler);
        case HEAD ->
            handle(
                sdk.headObject(r -> r.bucket(bucket).key(key).overrideConfiguration(extras)),
                handler);
        case DELETE ->
            handle(
                sdk.deleteObject(r -> r.bucket(bucket).key(key).overrideConfiguration(extras)),
                handler);
        case PUT -> handle(put(sdk, bucket, extras), handler);
        case LIST -> handle(list(sdk, bucket, extras), handler);
      };
    } catch (IOException | RuntimeException e) {
      // An abort takes the connection from Apache, which can then throw unchecked exceptions too.
      IOException why = abortReason;
      if (why != null) {
        throw why;
      }
      throw e;
    }
  }

  private S3Response put(S3Client sdk, String bucket, AwsRequestOverrideConfiguration extras) {
    RequestBody body =
        RequestBody.fromContentProvider(
            BodyStream::new,
            request.body().stream().mapToLong(ByteBuffer::remaining).sum(),
            "application/octet-stream");
    // The query makes this an UploadPart if it names a part.
    return sdk.putObject(
        r -> r.bucket(bucket).key(request.key()).overrideConfiguration(extras), body);
  }

  private S3Response list(S3Client sdk, String bucket, AwsRequestOverrideConfiguration extras) {
    if (request.query().containsKey("versioning")) {
      return sdk.getBucketVersioning(r -> r.bucket(bucket).overrideConfiguration(extras));
    }
    if (request.query().containsKey("lifecycle")) {
      return sdk.getBucketLifecycleConfiguration(
          r -> r.bucket(bucket).overrideConfiguration(extras));
    }
    return request.query().containsKey("versions")
        ? sdk.listObjectVersions(r -> r.bucket(bucket).overrideConfiguration(extras))
        : sdk.listObjectsV2(r -> r.bucket(bucket).overrideConfiguration(extras));
  }

  private <T> T handle(S3Response response, ResponseHandler<T> handler) throws IOException {
    return handler.handle(
        new Response(response.sdkHttpResponse(), new ByteArrayInputStream(document)));
  }

  private <T> T stream(ResponseInputStream<GetObjectResponse> body, ResponseHandler<T> handler)
      throws IOException {
    Response response = new Response(body.response().sdkHttpResponse(), body);
    try {
      return handler.handle(response);
    } finally {
      if (response.isComplete()) {
        body.close();
      } else {
        body.abort(); // closing would download the rest
      }
    }
  }

  /** Receives the body of a response before the SDK parses it. */
  void setDocument(byte[] body) {
    document = body;
  }

  /** Passes the signed request to the SDK's HTTP client, and keeps the means to abort it. */
  ExecutableHttpRequest prepare(SdkHttpClient http, HttpExecuteRequest signed) {
    String encodings = request.headers().get(ACCEPT_ENCODING);
    ExecutableHttpRequest prepared =
        http.prepareRequest(
            encodings == null
                ? signed
                : HttpExecuteRequest.builder()
                    .request(
                        signed.httpRequest().toBuilder()
                            .putHeader(ACCEPT_ENCODING, encodings)
                            .build())
                    .build());
    lastProgressNanos = System.nanoTime();
    sent = prepared;
    if (abortReason != null) {
      prepared.abort();
    }
    return prepared;
  }

  long lastProgressNanos() {
    return lastProgressNanos;
  }

  /** Aborts the request if it has timed out or stalled, or if its thread is interrupted. */
  void checkTimeouts(long nowNanos, Duration stall) {
    if (thread.isInterrupted()) {
      abort(new IOException(new InterruptedException()));
    } else if (nowNanos - deadlineNanos > 0) {
      abort(new IOException("timed out", new TimeoutException()));
    } else if (sent != null && nowNanos - lastProgressNanos > stall.toNanos()) {
      abort(new SocketTimeoutException("no data for " + stall));
    }
  }

  /** Makes {@link #run} fail with this exception. Does not block. */
  void abort(IOException why) {
    if (abortReason == null) {
      abortReason = why;
    }
    ExecutableHttpRequest running = sent;
    if (running != null) {
      running.abort();
    }
  }

  /** Reads the request's body without changing its buffers. */
  private final class BodyStream extends InputStream {
    private final Deque<ByteBuffer> left = new ArrayDeque<>();

    BodyStream() {
      request.body().stream().filter(ByteBuffer::hasRemaining).forEach(b -> left.add(b.slice()));
    }

    @Override
    public int read() {
      byte[] one = new byte[1];
      return read(one, 0, 1) < 0 ? -1 : Byte.toUnsignedInt(one[0]);
    }

    @Override
    public int read(byte[] into, int offset, int length) {
      lastProgressNanos = System.nanoTime();
      ByteBuffer next = left.peek();
      if (next == null) {
        return -1;
      }
      int count = Math.min(length, next.remaining());
      if (!next.get(into, offset, count).hasRemaining()) {
        left.remove();
      }
      return count;
    }
  }

  private final class Response implements S3HttpResponse {
    private final SdkHttpResponse head;
    private final InputStream body;
    private final byte[] piece = new byte[READ_BYTES];
    private long received;
    private boolean hasEnded;

    Response(SdkHttpResponse head, InputStream body) {
      this.head = head;
      this.body = body;
    }

    @Override
    public int status() {
      return head.statusCode();
    }

    @Override
    public @Nullable String header(String name) {
      return head.firstMatchingHeader(name).orElse(null);
    }

    @Override
    public int read(ByteBuffer into) throws IOException {
      int count;
      try {
        count = body.read(piece, 0, Math.min(piece.length, into.remaining()));
      } catch (ConnectionClosedException | TruncatedChunkException e) {
        throw (EOFException) new EOFException(e.getMessage()).initCause(e);
      }
      lastProgressNanos = System.nanoTime();
      hasEnded = count < 0;
      if (!hasEnded) {
        into.put(piece, 0, count);
        received += count;
      }
      return count;
    }

    boolean isComplete() {
      return hasEnded || Long.toString(received).equals(header("content-length"));
    }
  }
}
