package io.curvefs.objectstore.testing;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URLDecoder;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/**
 * An S3 service in memory, on loopback, with a request log. Unlike the embedded server, whose keys
 * are file names, it accepts any key and keeps versions. Path-style addressing only. Thread-safe.
 */
public final class MemoryS3Server implements AutoCloseable {

  /** Ways in which real stores differ from the usual behaviour. */
  public enum Quirk {
    IGNORES_IF_MATCH,
    /** ListObjectsV2 returns an empty, truncated page before every page. */
    EMPTY_PAGES,
    IGNORES_ENCODING_TYPE,
    /** NextKeyMarker is not URL-encoded although the keys are, as in Ceph RGW. */
    UNENCODED_KEY_MARKER,
    /** ListObjectVersions is answered with 501. */
    NO_VERSION_LISTING,
    IGNORES_CHECKSUMS,
    /** Backslashes in keys become slashes, as in SeaweedFS. */
    REPLACES_BACKSLASHES
  }

  /** Runs before a request is executed. May block, or throw an {@link S3ErrorResponse}. */
  public interface RequestHook {
    void accept(LoggedS3Request request) throws Exception;
  }

  /** Runs before DeleteObjects. May throw an {@link S3ErrorResponse}. */
  public interface BatchDeleteHook {
    /** Returns the error codes of the keys that are not to be deleted. */
    Map<String, String> errors(List<String> keys);
  }

  static {
    // Otherwise a response whose body follows its headers waits 40 ms for an ACK.
    System.setProperty("sun.net.httpserver.nodelay", "true");
  }

  private final HttpServer server;
  private final ExecutorService threads =
      Executors.newCachedThreadPool(
          task -> {
            Thread thread = new Thread(task, "memory-s3");
            thread.setDaemon(true);
            return thread;
          });
  private final Map<String, MemoryBucket> buckets = new ConcurrentHashMap<>();
  private final Set<Quirk> quirks = ConcurrentHashMap.newKeySet();
  private final Queue<LoggedS3Request> log = new ConcurrentLinkedQueue<>();
  private volatile RequestHook hook = request -> {};
  private volatile S3Credentials.StaticKeys keys;
  private volatile BatchDeleteHook batchDeleteHook = keys -> Map.of();
  private volatile boolean deniesWrites;
  private final Set<String> readOnlyKeys = ConcurrentHashMap.newKeySet();
  private volatile int pageSize = 1000;

  private MemoryS3Server(HttpServer server) {
    this.server = server;
  }

  /** Starts a server without buckets on a free port. It accepts all credentials, and none. */
  public static MemoryS3Server start() throws IOException {
    HttpServer http =
        HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 1024);
    MemoryS3Server s3 = new MemoryS3Server(http);
    http.createContext("/", s3::serve);
    http.setExecutor(s3.threads);
    http.start();
    return s3;
  }

  public String endpoint() {
    return "http://127.0.0.1:" + server.getAddress().getPort();
  }

  /** Returns a bucket's location, with credentials that the server accepts. */
  public S3Location location(String bucket) {
    S3Credentials accepted = keys != null ? keys : S3Credentials.of("anyone", "anything");
    return new S3Location(bucket, endpoint(), "us-east-1", accepted);
  }

  /** Returns a bucket, which is created if necessary. */
  public MemoryBucket bucket(String name) {
    return buckets.computeIfAbsent(name, unused -> new MemoryBucket());
  }

  /** From now on, accepts only requests that are signed with these keys. */
  public void requireKeys(S3Credentials.StaticKeys required) {
    keys = required;
  }

  /** From now on, treats all credentials as read-only. */
  public void denyWrites() {
    deniesWrites = true;
  }

  /** From now on, treats one access key as read-only. */
  public void denyWrites(String accessKey) {
    readOnlyKeys.add(accessKey);
  }

  public void enable(Quirk quirk) {
    quirks.add(quirk);
  }

  public void limitPageSize(int entries) {
    pageSize = entries;
  }

  /** Replaces the hook. */
  public void beforeRequest(RequestHook newHook) {
    hook = newHook;
  }

  /** Returns the requests in the order of their arrival, including rejected ones. */
  public List<LoggedS3Request> requests() {
    return List.copyOf(log);
  }

  public List<LoggedS3Request> writeRequests() {
    return log.stream().filter(LoggedS3Request::isWrite).toList();
  }

  public void beforeBatchDelete(BatchDeleteHook newHook) {
    batchDeleteHook = newHook;
  }

  public void clearRequests() {
    log.clear();
  }

  private void serve(HttpExchange http) throws IOException {
    try (http) {
      String path = URLDecoder.decode(http.getRequestURI().getRawPath(), UTF_8);
      LoggedS3Request request =
          parse(http, quirks.contains(Quirk.REPLACES_BACKSLASHES) ? path.replace('\\', '/') : path);
      log.add(request);
      if ("close".equalsIgnoreCase(request.headers().get("connection"))) {
        http.getResponseHeaders().set("Connection", "close"); // HttpServer closes without saying so
      }
      MemoryS3Exchange exchange = new MemoryS3Exchange(http, request, quirks, batchDeleteHook);
      try {
        hook.accept(request);
        exchange.execute(authorize(request, path), pageSize);
      } catch (S3ErrorResponse e) {
        exchange.fail(e);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt(); // the server is closing
      } catch (Exception e) {
        throw new IOException(request + " failed", e); // closes the connection
      }
    }
  }

  private MemoryBucket authorize(LoggedS3Request request, String path) {
    S3Credentials.StaticKeys required = keys;
    if (required != null) {
      SigV4Verifier.verify(request, path, required);
    }
    MemoryBucket bucket = buckets.get(request.bucket());
    if (bucket == null) {
      throw new S3ErrorResponse(404, "NoSuchBucket");
    }
    if (request.isWrite() && (deniesWrites || readOnlyKeys.contains(request.accessKey()))) {
      throw new S3ErrorResponse(403, "AccessDenied");
    }
    return bucket;
  }

  private static LoggedS3Request parse(HttpExchange http, String path) {
    Map<String, String> query = new HashMap<>();
    String raw = http.getRequestURI().getRawQuery();
    if (raw != null) {
      for (String parameter : raw.split("&", -1)) {
        String[] pair = parameter.split("=", 2);
        query.put(pair[0], pair.length == 1 ? "" : URLDecoder.decode(pair[1], UTF_8));
      }
    }
    Map<String, String> headers = new HashMap<>();
    http.getRequestHeaders()
        .forEach(
            (name, values) -> headers.put(name.toLowerCase(Locale.ROOT), String.join(",", values)));
    String[] names = path.substring(1).split("/", 2);
    return new LoggedS3Request(
        http.getRequestMethod(), names[0], names.length == 1 ? "" : names[1], query, headers);
  }

  @Override
  public void close() {
    server.stop(0);
    threads.shutdownNow();
  }
}
