package io.curvefs.objectstore.embedded;

import io.curvefs.runtime.io.LocalFiles;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.nio.file.Path;
import java.util.concurrent.atomic.AtomicBoolean;
import org.gaul.s3proxy.S3Proxy;
import org.gaul.s3proxy.auth.AuthenticationType;
import org.gaul.s3proxy.blobstore.BlobStore;
import org.gaul.s3proxy.nio2blob.FilesystemNio2BlobStore;

/**
 * An S3 service over a local directory, served by s3proxy on at most {@value #THREADS_MAX} threads.
 * Thread-safe.
 *
 * <p><b>Durability:</b> it never calls fsync, so objects acknowledged shortly before a power
 * failure may be lost; acknowledged objects do survive a process crash. A crash during a put leaves
 * a file named {@code <key>-<uuid>}, which appears in listings. Use a real object store for
 * important data.
 *
 * <p>Each page of a listing walks the whole directory under its prefix. Logs to {@code org.gaul}
 * through SLF4J.
 */
public final class EmbeddedS3Server implements AutoCloseable {

  private static final int THREADS_MAX = 64;

  private final EmbeddedS3Options options;
  private final S3Proxy proxy;
  private final AtomicBoolean closed = new AtomicBoolean();

  private EmbeddedS3Server(EmbeddedS3Options options, S3Proxy proxy) {
    this.options = options;
    this.proxy = proxy;
  }

  /**
   * Creates the directory and the buckets and serves them.
   *
   * @throws IOException if the directory is unusable or the port is in use; the message names the
   *     problem and the fix
   */
  public static EmbeddedS3Server start(EmbeddedS3Options options) throws IOException {
    BlobStore store = open(options);
    S3Proxy.Builder builder =
        S3Proxy.builder()
            .blobStore(
                options.latency().isZero() && options.bytesPerSecond() == 0
                    ? store
                    : new SlowBlobStore(store, options.latency(), options.bytesPerSecond()))
            .endpoint(URI.create(url(options.host(), options.port())))
            .jettyMaxThreads(THREADS_MAX)
            .stopTimeout(0);
    options
        .keys()
        .ifPresentOrElse(
            keys ->
                builder.awsAuthentication(
                    AuthenticationType.AWS_V4, keys.accessKey(), keys.secretKey()),
            () -> builder.awsAuthentication(AuthenticationType.NONE, null, null));
    EmbeddedS3Server server = new EmbeddedS3Server(options, builder.build());
    try {
      server.proxy.start();
      return server;
    } catch (Exception e) {
      server.close();
      throw new IOException(
          "the embedded S3 server cannot listen on %s port %d (%s): choose another address or port"
              .formatted(options.host(), options.port(), e.getMessage()),
          e);
    }
  }

  /** Returns the server's URL, with the port that is actually bound. */
  public String endpoint() {
    return url(options.host(), proxy.getPort());
  }

  /** Stops the server immediately, aborting in-flight requests. Idempotent. */
  @Override
  public void close() {
    if (!closed.compareAndSet(false, true)) {
      return;
    }
    try {
      proxy.stop();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    } catch (Exception e) {
      throw new IllegalStateException(
          "the embedded S3 server at " + options.host() + " does not stop", e);
    }
  }

  private static BlobStore open(EmbeddedS3Options options) throws IOException {
    Path directory = options.directory();
    try {
      if (LocalFiles.list(directory).isEmpty()) { // otherwise it may have other uses
        LocalFiles.createPrivateDirectory(directory);
      }
      BlobStore store = new FilesystemNio2BlobStore(directory.toString());
      for (String bucket : options.buckets()) {
        if (!store.containerExists(bucket)) {
          store.createContainer(bucket);
        }
        LocalFiles.makePrivate(directory.resolve(bucket));
      }
      return store;
    } catch (IOException | UncheckedIOException e) {
      throw new IOException(
          "the embedded S3 server cannot store its objects in %s (%s): choose a writable directory"
              .formatted(directory, e),
          e);
    }
  }

  private static String url(String host, int port) {
    return "http://" + (host.contains(":") ? "[" + host + "]" : host) + ":" + port;
  }
}
