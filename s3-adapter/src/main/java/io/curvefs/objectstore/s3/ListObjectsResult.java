package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.ObjectListPage;
import io.curvefs.objectstore.SourceObject;
import io.curvefs.objectstore.s3.http.S3XmlParser;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.time.DateTimeException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import javax.xml.stream.XMLStreamException;
import org.jspecify.annotations.Nullable;
import software.amazon.awssdk.core.exception.SdkClientException;

/** A parsed ListObjectsV2 response, or the current versions in a ListObjectVersions response. */
final class ListObjectsResult {
  private static final Set<String> ARCHIVE_CLASSES = Set.of("GLACIER", "DEEP_ARCHIVE");
  private static final char REPLACEMENT_CHARACTER = 0xFFFD;

  private final List<SourceObject> objects = new ArrayList<>();
  private boolean complete;
  private boolean more;
  private boolean isUrlEncoded;
  private @Nullable String next;
  private String nextKey = "";

  /** Fields of the object that is being parsed. */
  private String key = "";

  private long bytes;
  private String etag = "";
  private String versionId = "";
  private Instant modified = Instant.EPOCH;
  private boolean archived;
  private boolean isCurrent = true;

  /**
   * Parses a response body.
   *
   * @throws SdkClientException if it is not a bucket listing
   */
  ListObjectsResult(byte[] xml) {
    try {
      S3XmlParser.walk(xml, this::onElement);
      if (isUrlEncoded) { // the element that says so may follow the keys
        objects.replaceAll(ListObjectsResult::decoded);
        // Ceph RGW encodes the keys but not the marker, which is the last of them.
        if (!nextKey.equals(URLDecoder.decode(key, StandardCharsets.UTF_8))) {
          nextKey = URLDecoder.decode(nextKey, StandardCharsets.UTF_8);
        }
      }
    } catch (XMLStreamException | IllegalArgumentException | DateTimeException e) {
      throw SdkClientException.create("the response is not a bucket listing", e);
    }
    if (!complete) {
      throw SdkClientException.create("the response is not a bucket listing");
    }
  }

  private void onElement(String name, String text) {
    switch (name) {
      case "Key" -> key = text;
      case "Size" -> bytes = Long.parseLong(text.strip());
      case "ETag" -> etag = text.strip().replace("\"", "");
      case "VersionId" -> versionId = text.equals("null") ? "" : text;
      case "LastModified" -> modified = Instant.parse(text.strip());
      case "StorageClass" -> archived = ARCHIVE_CLASSES.contains(text.strip());
      case "IsLatest" -> isCurrent = Boolean.parseBoolean(text.strip());
      case "Contents", "Version" -> endObject(isCurrent);
      case "DeleteMarker" -> endObject(false);
      case "IsTruncated" -> more = Boolean.parseBoolean(text.strip());
      case "EncodingType" -> isUrlEncoded = text.strip().equalsIgnoreCase("url");
      case "NextContinuationToken", "NextVersionIdMarker" -> next = text;
      case "NextKeyMarker" -> nextKey = text;
      case "ListBucketResult", "ListVersionsResult" -> complete = true;
      default -> {} // ignore other elements, such as owners
    }
  }

  private void endObject(boolean exists) {
    if (exists) {
      if (bytes < 0) {
        throw new IllegalArgumentException("negative size");
      }
      objects.add(new SourceObject(key, bytes, etag, versionId, modified, archived, false));
    }
    bytes = 0;
    etag = "";
    versionId = "";
    archived = false;
    isCurrent = true;
  }

  private static SourceObject decoded(SourceObject object) {
    String key = URLDecoder.decode(object.key(), StandardCharsets.UTF_8);
    boolean isMalformed =
        key.indexOf(REPLACEMENT_CHARACTER) >= 0
            && !Arrays.equals(
                key.getBytes(StandardCharsets.UTF_8),
                URLDecoder.decode(object.key(), StandardCharsets.ISO_8859_1)
                    .getBytes(StandardCharsets.ISO_8859_1));
    return new SourceObject(
        key,
        object.bytes(),
        object.etag(),
        object.versionId(),
        object.modified(),
        object.archived(),
        isMalformed);
  }

  List<ObjectListPage.ListedObject> objects() {
    return objects.stream()
        .map(
            one ->
                new ObjectListPage.ListedObject(
                    one.key(), one.bytes(), one.modified(), one.archived()))
        .toList();
  }

  List<SourceObject> sourceObjects() {
    return objects;
  }

  /** Whether more objects follow. */
  boolean more() {
    return more;
  }

  /** Returns the continuation token or the next version id marker, or null. */
  @Nullable String next() {
    return next;
  }

  /** Returns the next key marker of a listing of versions; otherwise empty. */
  String nextKey() {
    return nextKey;
  }
}
