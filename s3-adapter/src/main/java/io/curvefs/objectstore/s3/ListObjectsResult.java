package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.ObjectListPage;
import java.time.DateTimeException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import javax.xml.stream.XMLStreamException;
import org.jspecify.annotations.Nullable;
import software.amazon.awssdk.core.exception.SdkClientException;

/** A parsed ListObjectsV2 response. */
final class ListObjectsResult {
  private final List<ObjectListPage.ListedObject> objects = new ArrayList<>();
  private boolean complete;
  private boolean more;
  private @Nullable String next;

  /** Fields of the object that is being parsed. */
  private String key = "";

  private long bytes;
  private Instant modified = Instant.EPOCH;

  /**
   * Parses a response body.
   *
   * @throws SdkClientException if it is not a bucket listing
   */
  ListObjectsResult(byte[] xml) {
    try {
      S3XmlParser.walk(xml, this::onElement);
    } catch (XMLStreamException | NumberFormatException | DateTimeException e) {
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
      case "LastModified" -> modified = Instant.parse(text.strip());
      case "Contents" -> objects.add(new ObjectListPage.ListedObject(key, bytes, modified));
      case "IsTruncated" -> more = Boolean.parseBoolean(text.strip());
      case "NextContinuationToken" -> next = text;
      case "ListBucketResult" -> complete = true;
      default -> {} // ignore other elements, such as owners
    }
  }

  List<ObjectListPage.ListedObject> objects() {
    return objects;
  }

  /** Whether more objects follow. */
  boolean more() {
    return more;
  }

  /** Returns the continuation token, or null. */
  @Nullable String next() {
    return next;
  }
}
