package io.curvefs.objectstore.s3;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.S3Location;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;
import javax.xml.stream.XMLStreamException;
import org.apache.hc.core5.http.HttpStatus;
import software.amazon.awssdk.awscore.exception.AwsErrorDetails;
import software.amazon.awssdk.awscore.exception.AwsServiceException;
import software.amazon.awssdk.services.s3.model.S3Exception;

/**
 * A bucket to which files are exported as plain objects. The store verifies every body against its
 * Content-MD5, the one checksum that all S3 services support.
 *
 * <p>Thread-safe. Calls are retried; futures fail with {@link ObjectStoreException}. The buffers of
 * an upload must stay unchanged until its future completes.
 */
public final class S3TargetBucket implements AutoCloseable {
  /** S3's limit for one object. */
  public static final int PARTS_MAX = 10_000;

  private static final String FINGERPRINT = "x-amz-meta-curvefs-file";
  private static final int XML_BYTES_MAX = 1 << 20;

  /** Separate from {@link #control}, so that uploads can be aborted after it is closed. */
  private final S3ObjectStore data;

  private final S3ObjectStore control;
  private final Set<MultipartUpload> unfinished = ConcurrentHashMap.newKeySet();

  /**
   * What identifies an object's content without reading it.
   *
   * @param fingerprint printable ASCII that is stored in the object's user metadata; empty if it
   *     has none
   */
  public record ObjectStamp(long bytes, String fingerprint) {}

  /** Opens a bucket without any network access. */
  public S3TargetBucket(S3Location location, S3ConnectionLimits limits) {
    data = S3ObjectStore.open(location, limits);
    control = S3ObjectStore.open(location, limits);
  }

  /** Returns an object's stamp; empty if there is no such object. */
  public Optional<ObjectStamp> head(String key) throws ObjectStoreException {
    return control.call("checking '" + key + "'", (http, timeLeft) -> head(http, key, timeLeft));
  }

  private static Optional<ObjectStamp> head(S3HttpClient http, String key, Duration timeLeft)
      throws IOException {
    try {
      return Optional.of(
          http.request("HEAD", key, "", Map.of(), List.of(), timeLeft, S3TargetBucket::stamp));
    } catch (AwsServiceException e) {
      if (e.statusCode() == HttpStatus.SC_NOT_FOUND) {
        return Optional.empty();
      }
      throw e;
    }
  }

  private static ObjectStamp stamp(S3HttpResponse response) {
    String length = Objects.requireNonNullElse(response.header("content-length"), "");
    return new ObjectStamp(
        length.matches("\\d{1,18}") ? Long.parseLong(length) : -1,
        Objects.requireNonNullElse(response.header(FINGERPRINT), ""));
  }

  /** Creates or replaces an object with one request. */
  public CompletableFuture<Void> put(String key, ObjectStamp stamp, List<ByteBuffer> body) {
    return data.upload(
        "writing '" + key + "'",
        stamp.bytes(),
        (http, timeLeft) -> putVerified(http, key, "", headersOf(stamp), body, timeLeft));
  }

  private static Map<String, String> headersOf(ObjectStamp stamp) {
    return Map.of("content-type", "application/octet-stream", FINGERPRINT, stamp.fingerprint());
  }

  /** Sends a body with its checksum, and returns the ETag of the response. */
  private static String putVerified(
      S3HttpClient http,
      String key,
      String query,
      Map<String, String> headers,
      List<ByteBuffer> body,
      Duration timeLeft)
      throws IOException {
    Map<String, String> all = new HashMap<>(headers);
    all.put("content-md5", UploadChecksum.md5(body));
    try {
      return http.request(
          "PUT",
          key,
          query,
          all,
          body,
          timeLeft,
          response -> {
            response.readRemaining(XML_BYTES_MAX);
            return Objects.requireNonNullElse(response.header("etag"), "");
          });
    } catch (AwsServiceException e) {
      if (UploadChecksum.isMismatch(e)) {
        throw UploadChecksum.mismatch(key);
      }
      throw e;
    }
  }

  /** Deletes an object, if it exists. */
  public void delete(String key) throws ObjectStoreException {
    delete("deleting '" + key + "'", key, "");
  }

  private void delete(String operation, String key, String query) throws ObjectStoreException {
    control.call(
        operation,
        (http, timeLeft) -> {
          try {
            http.request(
                "DELETE", key, query, Map.of(), List.of(), timeLeft, r -> r.readRemaining(1));
          } catch (AwsServiceException e) {
            if (e.statusCode() != HttpStatus.SC_NOT_FOUND) {
              throw e;
            }
          }
          return key;
        });
  }

  /** Starts a multipart upload, which the caller must complete or abort. */
  public MultipartUpload createUpload(String key, ObjectStamp stamp) throws ObjectStoreException {
    String id =
        control.call(
            "starting the upload of '" + key + "'",
            (http, timeLeft) ->
                http.request(
                    "POST",
                    key,
                    "uploads=",
                    headersOf(stamp),
                    List.of(),
                    timeLeft,
                    response -> element(response, "UploadId")));
    MultipartUpload upload = new MultipartUpload(key, stamp, id);
    unfinished.add(upload);
    return upload;
  }

  /**
   * Returns the text of an element of the response. A store that sends the status 200 before it has
   * finished reports a later failure in the body.
   */
  @CanIgnoreReturnValue
  private static String element(S3HttpResponse response, String name) throws IOException {
    Map<String, String> elements = new HashMap<>();
    byte[] body = response.readRemaining(XML_BYTES_MAX);
    try {
      // Such a store keeps the connection alive with blanks, even before the XML declaration.
      String xml = new String(body, StandardCharsets.UTF_8).strip();
      S3XmlParser.walk(xml.getBytes(StandardCharsets.UTF_8), elements::put);
    } catch (XMLStreamException e) {
      throw new IOException("the response is not well-formed XML", e);
    }
    if (elements.containsKey("Error")) {
      String code = elements.getOrDefault("Code", "");
      boolean isTransient =
          Set.of("InternalError", "SlowDown", "ServiceUnavailable").contains(code);
      throw S3Exception.builder()
          .statusCode(isTransient ? HttpStatus.SC_SERVER_ERROR : HttpStatus.SC_BAD_REQUEST)
          .awsErrorDetails(
              AwsErrorDetails.builder()
                  .errorCode(code)
                  .errorMessage(elements.get("Message"))
                  .build())
          .build();
    }
    String text = elements.get(name);
    if (text == null) {
      throw new IOException("the response has no " + name);
    }
    return text.strip();
  }

  /** An object that is uploaded in parts, and is invisible until it is complete. */
  public final class MultipartUpload {
    private final String key;
    private final ObjectStamp stamp;
    private final String query;
    private final SortedMap<Integer, String> etags = new ConcurrentSkipListMap<>();

    private MultipartUpload(String key, ObjectStamp stamp, String id) {
      this.key = key;
      this.stamp = stamp;
      this.query = "uploadId=" + BucketUrl.encoded(id, false);
    }

    /**
     * Uploads a part.
     *
     * @param number from 1 to {@link #PARTS_MAX}
     * @param body at least 5 MiB, except in the last part
     */
    public CompletableFuture<Void> putPart(int number, List<ByteBuffer> body) {
      String partQuery = "partNumber=" + number + "&" + query;
      return data.upload(
          "writing part " + number + " of '" + key + "'",
          body.stream().mapToLong(ByteBuffer::remaining).sum(),
          (http, timeLeft) -> {
            etags.put(number, putVerified(http, key, partQuery, Map.of(), body, timeLeft));
            return key;
          });
    }

    /** Makes the object visible. All parts must have been uploaded. */
    public CompletableFuture<Void> complete() {
      StringBuilder xml = new StringBuilder("<CompleteMultipartUpload>");
      etags.forEach(
          (number, etag) ->
              xml.append(
                  "<Part><PartNumber>%s</PartNumber><ETag>%s</ETag></Part>"
                      .formatted(number, etag.replace("&", "&amp;").replace("<", "&lt;"))));
      xml.append("</CompleteMultipartUpload>");
      ByteBuffer body = ByteBuffer.wrap(xml.toString().getBytes(StandardCharsets.UTF_8));
      // As an upload, it has the longer timeout that a store may need to join the parts.
      return data.upload(
          "completing the upload of '" + key + "'",
          body.remaining(),
          (http, timeLeft) -> {
            sendCompletion(http, body, timeLeft);
            return unfinished.remove(this);
          });
    }

    private void sendCompletion(S3HttpClient http, ByteBuffer body, Duration timeLeft)
        throws IOException {
      try {
        http.request(
            "POST",
            key,
            query,
            Map.of("content-type", "application/xml"),
            List.of(body),
            timeLeft,
            response -> element(response, "CompleteMultipartUploadResult"));
      } catch (AwsServiceException e) {
        if (!"NoSuchUpload".equals(e.awsErrorDetails().errorCode())) {
          throw e;
        }
        // An earlier attempt may have succeeded and lost its response.
        if (!head(http, key, timeLeft).equals(Optional.of(stamp))) {
          throw new ObjectStoreException(
              Kind.REJECTED, "the upload of '" + key + "' was aborted by another client", e);
        }
      }
    }

    /** Discards the parts. Does nothing if the upload is complete. No part may be in flight. */
    public void abort() throws ObjectStoreException {
      if (unfinished.contains(this)) {
        delete("aborting the upload of '" + key + "'", key, query);
        unfinished.remove(this);
      }
    }
  }

  /** Returns the keys of the multipart uploads that were neither completed nor aborted. */
  public List<String> unfinishedUploads() {
    return unfinished.stream().map(upload -> upload.key).sorted().toList();
  }

  /** Fails all current and later uploads of objects and parts. They can still be aborted. */
  public void cancelUploads() {
    data.close();
  }

  @Override
  public void close() {
    data.close();
    control.close();
  }
}
