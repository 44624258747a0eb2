package io.curvefs.objectstore.s3.http;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;

/** A loopback server that runs a script on each TCP connection, and then closes it. */
final class TlsTestServer implements AutoCloseable {
  interface Script {
    void run(Socket socket) throws IOException;
  }

  private final ServerSocket listener = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
  private final ExecutorService threads = Executors.newCachedThreadPool();
  private final List<Socket> accepted = new CopyOnWriteArrayList<>();

  TlsTestServer(Script script) throws IOException {
    threads.execute(() -> accept(script));
  }

  private void accept(Script script) {
    try {
      while (true) {
        Socket socket = listener.accept();
        accepted.add(socket);
        threads.execute(() -> serve(socket, script));
      }
    } catch (IOException e) {
      // The listener was closed.
    }
  }

  private static void serve(Socket socket, Script script) {
    try (socket) {
      socket.setTcpNoDelay(true);
      script.run(socket);
    } catch (IOException e) {
      // The client closed the connection, or rejected the handshake.
    }
  }

  static SSLSocket startTls(Socket below, SSLContext context, String protocol) throws IOException {
    return startTls(below, context, protocol, true);
  }

  /** Unless it may create a session, the server fails every handshake that resumes none. */
  static SSLSocket startTls(Socket below, SSLContext context, String protocol, boolean mayCreate)
      throws IOException {
    SSLSocket tls = (SSLSocket) context.getSocketFactory().createSocket(below, null, false);
    tls.setEnableSessionCreation(mayCreate);
    tls.setEnabledProtocols(new String[] {protocol});
    SSLParameters parameters = tls.getSSLParameters();
    parameters.setUseCipherSuitesOrder(false);
    tls.setSSLParameters(parameters);
    tls.startHandshake();
    return tls;
  }

  /** Reads a request up to its body, and returns its target. */
  static String readHead(Socket socket) throws IOException {
    InputStream in = socket.getInputStream();
    StringBuilder head = new StringBuilder();
    while (head.indexOf("\r\n\r\n") < 0) {
      int next = in.read();
      if (next < 0) {
        throw new EOFException();
      }
      head.append((char) next);
    }
    return head.toString().split(" ", 3)[1];
  }

  static void writeHead(Socket socket, int bodyBytes) throws IOException {
    String head = "HTTP/1.1 200 OK\r\ncontent-length: " + bodyBytes + "\r\n\r\n";
    socket.getOutputStream().write(head.getBytes(US_ASCII));
  }

  /** Returns the body of one request, whose target is its length. */
  static void echoOnce(Socket socket) throws IOException {
    byte[] body = socket.getInputStream().readNBytes(Integer.parseInt(readHead(socket)));
    writeHead(socket, body.length);
    socket.getOutputStream().write(body);
  }

  static void echo(Socket socket) throws IOException {
    while (true) {
      echoOnce(socket);
    }
  }

  int port() {
    return listener.getLocalPort();
  }

  int connections() {
    return accepted.size();
  }

  @Override
  public void close() throws IOException {
    listener.close();
    for (Socket socket : accepted) {
      socket.close();
    }
    threads.shutdown();
  }
}
