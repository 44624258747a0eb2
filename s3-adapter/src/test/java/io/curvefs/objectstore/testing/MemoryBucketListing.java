package io.curvefs.objectstore.testing;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.curvefs.objectstore.testing.MemoryS3Server.Quirk;
import java.net.URLEncoder;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** Writes one page of ListObjectsV2 or ListObjectVersions. */
final class MemoryBucketListing {
  /** Appended to a prefix, sorts after all keys that have the prefix. */
  private static final String LAST = Character.toString(Character.MAX_CODE_POINT).repeat(4);

  /** Starts the continuation token of an empty page. */
  private static final String AFTER_EMPTY_PAGE = "empty+";

  private static final String AFTER_FULL_PAGE = "full+";

  private final MemoryBucket bucket;
  private final Map<String, String> query;
  private final Set<Quirk> quirks;
  private final String prefix;
  private final String delimiter;
  private final boolean ofVersions;
  private final boolean encodes;
  private final StringBuilder objects = new StringBuilder();
  private final StringBuilder prefixes = new StringBuilder();
  private int room;

  /** The last key or common prefix that was listed. */
  private String marker;

  private String versionMarker;

  MemoryBucketListing(
      MemoryBucket bucket, Map<String, String> query, Set<Quirk> quirks, int pageSize) {
    this.bucket = bucket;
    this.query = query;
    this.quirks = quirks;
    prefix = query.getOrDefault("prefix", "");
    delimiter = query.getOrDefault("delimiter", "");
    ofVersions = query.containsKey("versions");
    encodes = query.containsKey("encoding-type") && !quirks.contains(Quirk.IGNORES_ENCODING_TYPE);
    room = Math.min(pageSize, Integer.parseInt(query.getOrDefault("max-keys", "1000")));
    marker = query.getOrDefault(ofVersions ? "key-marker" : "start-after", "");
    versionMarker = query.getOrDefault("version-id-marker", "");
  }

  String toXml() {
    String token = query.getOrDefault("continuation-token", "");
    if (!token.isEmpty()) {
      marker = new String(HexFormat.of().parseHex(token.substring(token.indexOf('+') + 1)), UTF_8);
    }
    boolean empty =
        !ofVersions && quirks.contains(Quirk.EMPTY_PAGES) && !token.startsWith(AFTER_EMPTY_PAGE);
    boolean more = empty || fill(!token.isEmpty() || ofVersions);
    String next =
        ofVersions
            ? nextKeyMarker() + element("NextVersionIdMarker", versionMarker)
            : element(
                "NextContinuationToken",
                (empty ? AFTER_EMPTY_PAGE : AFTER_FULL_PAGE)
                    + HexFormat.of().formatHex(marker.getBytes(UTF_8)));
    // AWS, too, may send the encoding type after the first encoded name.
    return "<%1$s>%2$s</%1$s>"
        .formatted(
            ofVersions ? "ListVersionsResult" : "ListBucketResult",
            name("Prefix", prefix)
                + (more ? next : "")
                + (encodes ? element("EncodingType", "url") : "")
                + element("IsTruncated", more)
                + objects
                + prefixes);
  }

  private String nextKeyMarker() {
    return quirks.contains(Quirk.UNENCODED_KEY_MARKER)
        ? element("NextKeyMarker", marker)
        : name("NextKeyMarker", marker);
  }

  /**
   * Lists entries until the page is full, and returns whether more follow.
   *
   * @param continues whether the marker may be a common prefix that was listed already
   */
  private boolean fill(boolean continues) {
    String key =
        MemoryBucket.compareKeys(marker, prefix) < 0
            ? bucket.nextKey(prefix, true)
            : bucket.nextKey(marker, !versionMarker.isEmpty());
    while (key != null && key.startsWith(prefix)) {
      int end = delimiter.isEmpty() ? -1 : key.indexOf(delimiter, prefix.length());
      List<MemoryObject> listed = ofVersions ? unlisted(key) : bucket.get(key).stream().toList();
      if (end >= 0 && !listed.isEmpty()) {
        String common = key.substring(0, end + delimiter.length());
        if (!(continues && common.equals(marker))) {
          if (!take(common, "")) {
            return true;
          }
          prefixes.append("<CommonPrefixes>" + name("Prefix", common) + "</CommonPrefixes>");
        }
        key = bucket.nextKey(common + LAST, false);
        continue;
      }
      for (MemoryObject object : listed) {
        if (!take(key, object.versionId())) {
          return true;
        }
        append(object);
      }
      key = bucket.nextKey(key, false);
    }
    return false;
  }

  private List<MemoryObject> unlisted(String key) {
    List<MemoryObject> all = bucket.versionsOf(key);
    int last =
        key.equals(marker)
            ? all.stream().map(MemoryObject::versionId).toList().indexOf(versionMarker)
            : -1;
    return all.subList(last + 1, all.size());
  }

  private boolean take(String name, String version) {
    if (room == 0) {
      return false;
    }
    room--;
    marker = name;
    versionMarker = version;
    return true;
  }

  private void append(MemoryObject object) {
    String tag = !ofVersions ? "Contents" : object.isDeleteMarker() ? "DeleteMarker" : "Version";
    objects.append("<" + tag + ">").append(name("Key", object.key()));
    if (ofVersions) {
      objects.append(element("VersionId", object.versionId()));
      objects.append(element("IsLatest", bucket.versionsOf(object.key()).indexOf(object) == 0));
    }
    objects.append(element("LastModified", object.modified()));
    if (!object.isDeleteMarker()) {
      objects.append(element("ETag", '"' + object.etag() + '"'));
      objects.append(element("Size", object.size()));
      objects.append(element("StorageClass", object.storageClass()));
    }
    objects.append("</" + tag + ">");
  }

  private String name(String tag, String key) {
    return element(tag, encodes ? URLEncoder.encode(key, UTF_8).replace("%2F", "/") : key);
  }

  static String element(String tag, Object value) {
    String text =
        value
            .toString()
            .replace("&", "&amp;")
            .replace("<", "&lt;")
            .replace(">", "&gt;")
            .replace("\"", "&quot;")
            .replace("\r", "&#13;");
    return "<" + tag + ">" + text + "</" + tag + ">";
  }
}
