package io.curvefs.objectstore.s3.http;

import java.io.IOException;
import java.net.ProtocolException;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.hc.core5.http.ClassicHttpResponse;
import org.apache.hc.core5.http.HttpException;
import org.apache.hc.core5.http.HttpStatus;
import org.apache.hc.core5.http.config.Http1Config;
import org.apache.hc.core5.http.impl.io.DefaultHttpResponseParser;
import org.apache.hc.core5.http.impl.io.SessionInputBufferImpl;
import org.jspecify.annotations.Nullable;

/**
 * HTTP/1.1 over one {@link BlockingTcpConnection}, without pipelining. Used by one thread at a
 * time.
 */
public final class HttpConnection {
  public static final String EXPECT = "expect";

  private static final int LINE_BYTES_MAX = 8 << 10;
  private static final Http1Config PARSER_LIMITS =
      Http1Config.custom().setMaxLineLength(LINE_BYTES_MAX).setMaxHeaderCount(200).build();

  /** How long to wait for 100 Continue, which some servers never send. */
  private static final Duration CONTINUE_TIMEOUT = Duration.ofSeconds(1);

  private final BlockingTcpConnection wire;
  private final SessionInputBufferImpl buffer =
      new SessionInputBufferImpl(LINE_BYTES_MAX, LINE_BYTES_MAX);
  private final DefaultHttpResponseParser parser = new DefaultHttpResponseParser(PARSER_LIMITS);

  /**
   * Set if the server responded before it received the whole request body. The connection then
   * cannot be reused.
   */
  private boolean bodyIncomplete;

  /** Whether the current request is a HEAD, whose response announces a body but has none. */
  private boolean isHead;

  public HttpConnection(BlockingTcpConnection wire) {
    this.wire = wire;
  }

  public BlockingTcpConnection wire() {
    return wire;
  }

  /**
   * Sends a request and waits for the response headers.
   *
   * @param target a path or URL
   * @param headers must include the body's length; with {@link #EXPECT}, the server can reject the
   *     body before it is sent
   * @param body buffers whose positions are not changed
   */
  public TcpHttpResponse send(
      String method, String target, Map<String, String> headers, List<ByteBuffer> body)
      throws IOException {
    isHead = method.equals("HEAD");
    StringBuilder text = new StringBuilder(1024);
    text.append(method).append(' ').append(target).append(" HTTP/1.1\r\n");
    headers.forEach((name, value) -> text.append(name).append(": ").append(value).append("\r\n"));
    text.append("\r\n");
    ByteBuffer head = ByteBuffer.wrap(text.toString().getBytes(StandardCharsets.ISO_8859_1));
    if (headers.containsKey(EXPECT)) {
      wire.write(List.of(head));
      ClassicHttpResponse rejection = awaitContinue();
      return rejection == null ? sendAndReceive(body) : toResponse(rejection);
    }
    List<ByteBuffer> all = new ArrayList<>(body.size() + 1);
    all.add(head);
    all.addAll(body);
    return sendAndReceive(all);
  }

  /**
   * Waits for 100 Continue. Returns the final response if the server sends one instead, or null if
   * the body may be sent.
   */
  private @Nullable ClassicHttpResponse awaitContinue() throws IOException {
    wire.setReadTimeout(CONTINUE_TIMEOUT);
    try {
      buffer.fillBuffer(wire.input());
    } catch (SocketTimeoutException e) {
      return null;
    } finally {
      wire.setReadTimeout(Duration.ZERO);
    }
    ClassicHttpResponse first = receive();
    bodyIncomplete = first.getCode() >= HttpStatus.SC_SUCCESS;
    return bodyIncomplete ? first : null;
  }

  private TcpHttpResponse sendAndReceive(List<ByteBuffer> content) throws IOException {
    try {
      wire.write(content);
    } catch (IOException e) {
      bodyIncomplete = true;
      return readEarlyResponse(e);
    }
    return toResponse(receiveFinal());
  }

  /**
   * Tries to read an early response: a server that closes the connection during a write may have
   * sent the reason.
   */
  private TcpHttpResponse readEarlyResponse(IOException broken) throws IOException {
    try {
      return toResponse(receiveFinal());
    } catch (IOException e) {
      throw broken;
    }
  }

  private ClassicHttpResponse receiveFinal() throws IOException {
    ClassicHttpResponse head = receive();
    while (head.getCode() < HttpStatus.SC_SUCCESS) {
      head = receive();
    }
    return head;
  }

  private ClassicHttpResponse receive() throws IOException {
    try {
      ClassicHttpResponse head = parser.parse(buffer, wire.input());
      if (head == null) {
        throw new IOException("closed without a response");
      }
      return head;
    } catch (HttpException | IllegalArgumentException e) { // the latter for a status of 0

      throw invalidResponse(e);
    }
  }

  private TcpHttpResponse toResponse(ClassicHttpResponse head) throws IOException {
    try {
      return new TcpHttpResponse(head, isHead, wire, buffer);
    } catch (HttpException e) {
      throw invalidResponse(e);
    }
  }

  private static IOException invalidResponse(Exception e) {
    return (IOException)
        new ProtocolException("invalid HTTP response: " + e.getMessage()).initCause(e);
  }

  public boolean isReusableAfter(TcpHttpResponse response) {
    return !bodyIncomplete && response.allowsConnectionReuse();
  }
}
