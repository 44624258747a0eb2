package io.curvefs.objectstore.testing;

import static io.curvefs.objectstore.testing.MemoryBucketListing.element;
import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.net.httpserver.Headers;
import com.sun.net.httpserver.HttpExchange;
import io.curvefs.objectstore.testing.MemoryS3Server.Quirk;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.zip.CRC32C;

/** Executes one request to a {@link MemoryS3Server} and sends the response. */
final class MemoryS3Exchange {
  private static final Pattern RANGE = Pattern.compile("bytes=(\\d+)-(\\d*)");
  private static final DateTimeFormatter HTTP_DATE =
      DateTimeFormatter.ofPattern("EEE, dd MMM yyyy HH:mm:ss 'GMT'", Locale.US)
          .withZone(ZoneOffset.UTC);
  private static final int PIECE_BYTES = 256 << 10;

  private final HttpExchange http;
  private final LoggedS3Request request;
  private final Set<Quirk> quirks;
  private final MemoryS3Server.BatchDeleteHook batchDeleteHook;
  private final byte[] body;

  MemoryS3Exchange(
      HttpExchange http,
      LoggedS3Request request,
      Set<Quirk> quirks,
      MemoryS3Server.BatchDeleteHook batchDeleteHook)
      throws IOException {
    this.batchDeleteHook = batchDeleteHook;
    this.http = http;
    this.request = request;
    this.quirks = quirks;
    this.body = http.getRequestBody().readAllBytes();
  }

  void execute(MemoryBucket bucket, int pageSize) throws IOException {
    if (!quirks.contains(Quirk.IGNORES_CHECKSUMS)) {
      verifyChecksums();
    }
    if (request.key().isEmpty()) {
      onBucket(bucket, pageSize);
    } else if (has("uploads") || has("uploadId")) {
      onUpload(bucket);
    } else {
      onObject(bucket);
    }
  }

  private boolean has(String parameter) {
    return request.query().containsKey(parameter);
  }

  private void verifyChecksums() {
    CRC32C crc = new CRC32C();
    crc.update(body);
    verify("x-amz-checksum-crc32c", ByteBuffer.allocate(4).putInt((int) crc.getValue()).array());
    verify("content-md5", MemoryBucket.md5(body));
  }

  private void verify(String header, byte[] actual) {
    String claimed = request.headers().get(header);
    if (claimed != null && !claimed.equals(Base64.getEncoder().encodeToString(actual))) {
      throw new S3ErrorResponse(400, "BadDigest");
    }
  }

  private void onBucket(MemoryBucket bucket, int pageSize) throws IOException {
    if (request.method().equals("HEAD")) {
      send(200, "");
    } else if (has("delete")) {
      List<String> keys = elements("Key");
      Map<String, String> errors = batchDeleteHook.errors(keys);
      keys.stream().filter(key -> !errors.containsKey(key)).forEach(bucket::delete);
      StringBuilder result = new StringBuilder("<DeleteResult>");
      errors.forEach(
          (key, code) ->
              result.append("<Error>" + element("Key", key) + element("Code", code) + "</Error>"));
      send(200, result + "</DeleteResult>");
    } else if (has("versioning") && !request.isWrite()) {
      String status = bucket.isVersioned() ? element("Status", "Enabled") : "";
      send(200, "<VersioningConfiguration>" + status + "</VersioningConfiguration>");
    } else if (has("lifecycle") && !request.isWrite()) {
      if (bucket.lifecycleRules().isEmpty()) {
        throw new S3ErrorResponse(404, "NoSuchLifecycleConfiguration");
      }
      send(200, "<LifecycleConfiguration>" + bucket.lifecycleRules() + "</LifecycleConfiguration>");
    } else if (has("list-type")
        || (has("versions") && !quirks.contains(Quirk.NO_VERSION_LISTING))) {
      send(
          200, new MemoryBucketListing(bucket.listed(), request.query(), quirks, pageSize).toXml());
    } else {
      throw new S3ErrorResponse(501, "NotImplemented");
    }
  }

  private void onUpload(MemoryBucket bucket) throws IOException {
    String id = request.query().get("uploadId");
    if (id == null) {
      String created = element("UploadId", bucket.createUpload(request.key(), metadata()));
      send(200, "<InitiateMultipartUploadResult>" + created + "</InitiateMultipartUploadResult>");
      return;
    }
    switch (request.method()) {
      case "PUT" -> {
        bucket.putPart(id, Integer.parseInt(request.query().get("partNumber")), body);
        http.getResponseHeaders().set("ETag", '"' + MemoryBucket.etagOf(body) + '"');
        send(200, "");
      }
      case "POST" -> {
        MemoryObject object = bucket.completeUpload(id, elements("PartNumber"), elements("ETag"));
        String etag = element("ETag", '"' + object.etag() + '"');
        send(200, "<CompleteMultipartUploadResult>" + etag + "</CompleteMultipartUploadResult>");
      }
      case "DELETE" -> {
        bucket.abortUpload(id);
        send(204, "");
      }
      default -> throw new S3ErrorResponse(501, "NotImplemented");
    }
  }

  private void onObject(MemoryBucket bucket) throws IOException {
    switch (request.method()) {
      case "GET", "HEAD" -> read(find(bucket));
      case "PUT" -> {
        identify(bucket.put(request.key(), body, metadata()));
        send(200, "");
      }
      case "DELETE" -> {
        bucket.delete(request.key());
        send(204, "");
      }
      default -> throw new S3ErrorResponse(501, "NotImplemented");
    }
  }

  private MemoryObject find(MemoryBucket bucket) {
    String version = request.query().get("versionId");
    if (version == null) {
      return bucket.get(request.key()).orElseThrow(() -> new S3ErrorResponse(404, "NoSuchKey"));
    }
    return bucket.versionsOf(request.key()).stream()
        .filter(each -> each.versionId().equals(version) && !each.isDeleteMarker())
        .findFirst()
        .orElseThrow(() -> new S3ErrorResponse(404, "NoSuchVersion"));
  }

  private void read(MemoryObject object) throws IOException {
    String expected = request.headers().get("if-match");
    if (expected != null
        && !quirks.contains(Quirk.IGNORES_IF_MATCH)
        && !expected.replace("\"", "").equals(object.etag())) {
      throw new S3ErrorResponse(412, "PreconditionFailed");
    }
    boolean isHead = request.method().equals("HEAD");
    if (object.isArchived() && !isHead) {
      throw new S3ErrorResponse(403, "InvalidObjectState");
    }
    Headers headers = http.getResponseHeaders();
    Matcher range = RANGE.matcher(request.headers().getOrDefault("range", ""));
    long start = 0;
    long end = object.size();
    if (range.matches()) {
      start = Long.parseLong(range.group(1));
      end = range.group(2).isEmpty() ? end : Math.min(end, Long.parseLong(range.group(2)) + 1);
      if (start >= end) {
        throw new S3ErrorResponse(416, "InvalidRange");
      }
      headers.set("Content-Range", "bytes " + start + "-" + (end - 1) + "/" + object.size());
    }
    identify(object);
    object.metadata().forEach(headers::set);
    headers.set("Last-Modified", HTTP_DATE.format(object.modified()));
    if (!object.storageClass().equals(MemoryObject.STANDARD)) {
      headers.set("x-amz-storage-class", object.storageClass());
    }
    if (isHead) {
      headers.set("Content-Length", Long.toString(end - start));
    }
    http.sendResponseHeaders(range.matches() ? 206 : 200, isHead || end == 0 ? -1 : end - start);
    for (long at = start; at < end && !isHead; at += PIECE_BYTES) {
      http.getResponseBody().write(object.read(at, (int) Math.min(PIECE_BYTES, end - at)));
    }
  }

  private void identify(MemoryObject object) {
    http.getResponseHeaders().set("ETag", '"' + object.etag() + '"');
    if (!object.versionId().equals("null")) {
      http.getResponseHeaders().set("x-amz-version-id", object.versionId());
    }
  }

  private Map<String, String> metadata() {
    Map<String, String> metadata = new HashMap<>(request.headers());
    metadata.keySet().removeIf(name -> !name.startsWith("x-amz-meta-"));
    return metadata;
  }

  /** Returns the texts of the request body's elements that have this name. */
  private List<String> elements(String tag) {
    return Pattern.compile("<" + tag + ">([^<]*)<")
        .matcher(new String(body, UTF_8))
        .results()
        .map(
            found ->
                found
                    .group(1)
                    .replace("&lt;", "<")
                    .replace("&gt;", ">")
                    .replace("&quot;", "\"")
                    .replace("&apos;", "'")
                    .replace("&#x0A;", "\n")
                    .replace("&#x0D;", "\r")
                    .replace("&amp;", "&"))
        .toList();
  }

  void fail(S3ErrorResponse error) throws IOException {
    error.headers().forEach(http.getResponseHeaders()::set);
    String message = error.text().isEmpty() ? "" : element("Message", error.text());
    send(error.status(), "<Error>" + element("Code", error.code()) + message + "</Error>");
  }

  private void send(int status, String xml) throws IOException {
    if (xml.isEmpty() || request.method().equals("HEAD")) {
      http.sendResponseHeaders(status, -1);
      return;
    }
    byte[] bytes = ("<?xml version=\"1.0\" encoding=\"UTF-8\"?>" + xml).getBytes(UTF_8);
    http.getResponseHeaders().set("Content-Type", "application/xml");
    http.sendResponseHeaders(status, bytes.length);
    http.getResponseBody().write(bytes);
  }
}
