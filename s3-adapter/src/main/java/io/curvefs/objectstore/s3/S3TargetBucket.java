package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.http.ErrorResponseParser;
import java.io.IOException;
import java.net.URLConnection;
import java.nio.ByteBuffer;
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
import org.apache.hc.core5.http.HttpStatus;
import software.amazon.awssdk.awscore.AwsRequestOverrideConfiguration;
import software.amazon.awssdk.awscore.exception.AwsServiceException;
import software.amazon.awssdk.services.s3.model.CompletedPart;
import software.amazon.awssdk.services.s3.model.HeadObjectResponse;

/**
 * A bucket to which files are exported as plain objects. The store verifies every body against its
 * Content-MD5, the one checksum that all S3 services support.
 *
 * <p>Thread-safe. Calls are retried; futures fail with {@link ObjectStoreException}. The buffers of
 * an upload must stay unchanged until its future completes.
 *
 * <p>Uploads and their completion have separate clients, so that an interrupted export can close
 * those and still abort its uploads.
 */
public final class S3TargetBucket implements AutoCloseable {
  /** S3's limit for one object. */
  public static final int PARTS_MAX = 10_000;

  private static final String FINGERPRINT = "x-amz-meta-curvefs-file";

  /** Some stores, such as Ceph RGW, send nothing while they join the parts of an object. */
  private static final Duration COMPLETION_STALL_TIMEOUT = Duration.ofMinutes(15);

  /** If a gateway gives up sooner, the store answers retries with 500 until it has finished. */
  private static final Duration COMPLETION_TIMEOUT = Duration.ofMinutes(30);

  private final String bucket;
  private final Map<String, String> uploadHeaders;

  /** Separate from {@link #control}, so that uploads can be aborted after it is closed. */
  private final S3ObjectStore data;

  private final S3ObjectStore completions;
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
    bucket = location.bucket();
    uploadHeaders = location.options().uploadHeaders();
    data = S3ObjectStore.open(location, limits);
    completions =
        S3ObjectStore.open(
            location,
            new S3ConnectionLimits(
                1,
                limits.concurrentReadsMax(),
                limits.connectTimeout(),
                COMPLETION_STALL_TIMEOUT,
                COMPLETION_TIMEOUT));
    control = S3ObjectStore.open(location, limits);
  }

  /** Returns an object's stamp; empty if there is no such object. */
  public Optional<ObjectStamp> head(String key) throws ObjectStoreException {
    try {
      HeadObjectResponse found =
          control.callSdk(
              "checking '" + key + "'",
              (sdk, timeout) ->
                  sdk.headObject(r -> r.bucket(bucket).key(key).overrideConfiguration(timeout)));
      // Unlike metadata(), this ignores case, which some stores change.
      String fingerprint = found.sdkHttpResponse().firstMatchingHeader(FINGERPRINT).orElse("");
      return Optional.of(
          new ObjectStamp(Objects.requireNonNullElse(found.contentLength(), -1L), fingerprint));
    } catch (ObjectStoreException e) {
      // If s3:ListBucket is limited to a prefix, some stores answer 403 for a missing key.
      if (hasStatus(e, HttpStatus.SC_NOT_FOUND)
          || (hasStatus(e, HttpStatus.SC_FORBIDDEN) && control.find(key).isEmpty())) {
        return Optional.empty();
      }
      throw e;
    }
  }

  private static boolean hasStatus(ObjectStoreException failure, int status) {
    return failure.getCause() instanceof AwsServiceException response
        && response.statusCode() == status;
  }

  /** Creates or replaces an object with one request. */
  public CompletableFuture<Void> put(String key, ObjectStamp stamp, List<ByteBuffer> body) {
    return data.upload(
        "writing '" + key + "'",
        stamp.bytes(),
        (http, timeLeft) ->
            putVerified(http, key, Map.of(), headersOf(key, stamp), body, timeLeft));
  }

  /** Returns the headers of the request that creates an object. Parts must not have them. */
  private Map<String, String> headersOf(String key, ObjectStamp stamp) {
    Map<String, String> headers = new HashMap<>(uploadHeaders);
    headers.put("content-type", contentType(key));
    headers.put(FINGERPRINT, stamp.fingerprint());
    return headers;
  }

  private static String contentType(String key) {
    // Only the extension, because the JDK would cut the key at a '#' like a URL.
    String extension = key.substring(Math.max(0, key.lastIndexOf('.')));
    return Objects.requireNonNullElse(
        URLConnection.guessContentTypeFromName(extension), "application/octet-stream");
  }

  /** Sends a body with its checksum, and returns the ETag of the response. */
  private static String putVerified(
      S3HttpClient http,
      String key,
      Map<String, String> query,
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
            response.readDocument();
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
    control.delete(List.of(key));
  }

  /** Starts a multipart upload, which the caller must complete or abort. */
  public MultipartUpload createUpload(String key, ObjectStamp stamp) throws ObjectStoreException {
    String id =
        control.callSdk(
            "starting the upload of '" + key + "'",
            (sdk, timeout) -> {
              AwsRequestOverrideConfiguration.Builder settings = timeout.toBuilder();
              headersOf(key, stamp).forEach(settings::putHeader);
              String created =
                  sdk.createMultipartUpload(
                          r -> r.bucket(bucket).key(key).overrideConfiguration(settings.build()))
                      .uploadId();
              if (created == null) {
                throw new IOException("the response has no UploadId");
              }
              return created;
            });
    MultipartUpload upload = new MultipartUpload(key, stamp, id);
    unfinished.add(upload);
    return upload;
  }

  /** An object that is uploaded in parts, and is invisible until it is complete. */
  public final class MultipartUpload {
    private final String key;
    private final ObjectStamp stamp;
    private final String id;
    private final SortedMap<Integer, CompletedPart> parts = new ConcurrentSkipListMap<>();

    private MultipartUpload(String key, ObjectStamp stamp, String id) {
      this.key = key;
      this.stamp = stamp;
      this.id = id;
    }

    /**
     * Uploads a part.
     *
     * @param number from 1 to {@link #PARTS_MAX}
     * @param body at least 5 MiB, except in the last part
     */
    public CompletableFuture<Void> putPart(int number, List<ByteBuffer> body) {
      Map<String, String> partQuery =
          Map.of("partNumber", Integer.toString(number), "uploadId", id);
      return data.upload(
          "writing part " + number + " of '" + key + "'",
          body.stream().mapToLong(ByteBuffer::remaining).sum(),
          (http, timeLeft) -> {
            String etag = putVerified(http, key, partQuery, Map.of(), body, timeLeft);
            parts.put(number, CompletedPart.builder().partNumber(number).eTag(etag).build());
            return key;
          });
    }

    /** Makes the object visible. All parts must have been uploaded. */
    public void complete() throws ObjectStoreException {
      try {
        completions.callSdk(
            "completing the upload of '" + key + "'",
            (sdk, timeout) ->
                sdk.completeMultipartUpload(
                    r ->
                        r.bucket(bucket)
                            .key(key)
                            .uploadId(id)
                            .multipartUpload(all -> all.parts(parts.values()))
                            .overrideConfiguration(timeout)));
      } catch (ObjectStoreException e) {
        if (!(e.getCause() instanceof AwsServiceException response
            && ErrorResponseParser.code(response).equals("NoSuchUpload"))) {
          throw e;
        }
        // An earlier attempt may have succeeded and lost its response.
        if (!head(key).equals(Optional.of(stamp))) {
          throw new ObjectStoreException(
              Kind.REJECTED, "the upload of '" + key + "' was aborted by another client", e);
        }
      }
      unfinished.remove(this);
    }

    /** Discards the parts. Does nothing if the upload is complete. No part may be in flight. */
    public void abort() throws ObjectStoreException {
      if (!unfinished.contains(this)) {
        return;
      }
      try {
        control.callSdk(
            "aborting the upload of '" + key + "'",
            (sdk, timeout) ->
                sdk.abortMultipartUpload(
                    r -> r.bucket(bucket).key(key).uploadId(id).overrideConfiguration(timeout)));
      } catch (ObjectStoreException e) {
        if (!hasStatus(e, HttpStatus.SC_NOT_FOUND)) {
          throw e;
        }
      }
      unfinished.remove(this);
    }
  }

  /** Returns the keys of the multipart uploads that were neither completed nor aborted. */
  public List<String> unfinishedUploads() {
    return unfinished.stream().map(upload -> upload.key).sorted().toList();
  }

  /** Fails all current and later uploads of objects and parts. They can still be aborted. */
  public void cancelUploads() {
    completions.close();
    data.close();
  }

  @Override
  public void close() {
    cancelUploads();
    control.close();
  }
}
