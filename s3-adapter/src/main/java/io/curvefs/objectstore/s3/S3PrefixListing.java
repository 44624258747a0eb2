package io.curvefs.objectstore.s3;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.PrefixListing;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.SourceObject;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.regex.Pattern;

/** Lists a prefix of an S3 bucket. Keys travel URL-encoded, because XML cannot hold all of them. */
public final class S3PrefixListing implements PrefixListing, AutoCloseable {
  private static final Pattern VERSIONED = Pattern.compile("Status>\\s*(Enabled|Suspended)\\s*<");

  private final S3ObjectStore store;
  private final String prefix;
  private final boolean versions;

  private S3PrefixListing(S3ObjectStore store, String prefix, boolean versions) {
    this.store = store;
    this.prefix = prefix;
    this.versions = versions;
  }

  /**
   * Opens the listing.
   *
   * @param versionIds whether to list version ids, if the bucket has them and the credentials allow
   *     it
   * @param threads the maximum number of concurrent calls
   */
  public static S3PrefixListing open(
      S3Location location, String prefix, boolean versionIds, int threads)
      throws ObjectStoreException {
    S3ConnectionLimits usual = S3ConnectionLimits.DEFAULTS;
    S3ObjectStore store =
        S3ObjectStore.open(
            location,
            new S3ConnectionLimits(
                1, threads, usual.connectTimeout(), usual.stallTimeout(), usual.totalTimeout()));
    try {
      S3PrefixListing withVersions = new S3PrefixListing(store, prefix, true);
      return versionIds && withVersions.works()
          ? withVersions
          : new S3PrefixListing(store, prefix, false);
    } catch (ObjectStoreException | RuntimeException e) {
      store.close();
      throw e;
    }
  }

  private boolean works() throws ObjectStoreException {
    SortedMap<String, String> query = new TreeMap<>(Map.of("versioning", ""));
    try {
      byte[] state =
          store.call(
              "reading the bucket's versioning state",
              (http, timeLeft) -> http.queryBucket(query, timeLeft));
      if (!VERSIONED.matcher(new String(state, StandardCharsets.UTF_8)).find()) {
        return false;
      }
      listVersions(Position.after(""), 1);
      return true;
    } catch (ObjectStoreException e) {
      if (e.kind() == Kind.UNREACHABLE || e.kind() == Kind.OVERLOADED) {
        throw e;
      }
      return false;
    }
  }

  @Override
  public Page list(Position from, int limit) throws ObjectStoreException {
    SortedMap<String, String> query = new TreeMap<>(Map.of("list-type", "2"));
    if (!from.token().isEmpty()) {
      query.put("continuation-token", from.token());
    } else if (!from.after().isEmpty()) {
      query.put("start-after", from.after());
    }
    ListObjectsResult page = request(query, limit);
    List<SourceObject> objects = page.sourceObjects();
    Position next =
        new Position(
            objects.isEmpty() ? from.after() : objects.get(objects.size() - 1).key(),
            Objects.requireNonNullElse(page.next(), ""));
    return new Page(
        versions && !objects.isEmpty() ? withVersionIds(objects, from.after()) : objects,
        page.more() ? next : null);
  }

  /**
   * Adds the ids from a listing of versions. That listing never decides which objects exist,
   * because some stores, such as SeaweedFS 4.18, leave keys out of it.
   *
   * @param after a key that precedes the objects
   */
  private List<SourceObject> withVersionIds(List<SourceObject> objects, String after)
      throws ObjectStoreException {
    Map<String, SourceObject> byKey = new LinkedHashMap<>();
    objects.forEach(object -> byKey.put(object.key(), object));
    String last = objects.get(objects.size() - 1).key();
    Position from = Position.after(after);
    for (int limit = objects.size(); ; limit = PAGE_OBJECTS_MAX) {
      ListObjectsResult page = listVersions(from, limit);
      for (SourceObject current : page.sourceObjects()) {
        byKey.computeIfPresent(
            current.key(),
            (key, listed) -> listed.etag().equals(current.etag()) ? current : listed);
      }
      Position next = new Position(page.nextKey(), Objects.requireNonNullElse(page.next(), ""));
      if (!page.more()
          || next.equals(from)
          || compare(next.after(), from.after()) < 0
          || compare(next.after(), last) >= 0) {
        return List.copyOf(byKey.values());
      }
      from = next;
    }
  }

  private static int compare(String key, String other) {
    return Arrays.compareUnsigned(
        key.getBytes(StandardCharsets.UTF_8), other.getBytes(StandardCharsets.UTF_8));
  }

  @CanIgnoreReturnValue
  private ListObjectsResult listVersions(Position from, int limit) throws ObjectStoreException {
    SortedMap<String, String> query = new TreeMap<>(Map.of("versions", ""));
    if (!from.after().isEmpty()) {
      query.put("key-marker", from.after());
    }
    if (!from.token().isEmpty()) {
      query.put("version-id-marker", from.token());
    }
    return request(query, limit);
  }

  private ListObjectsResult request(SortedMap<String, String> query, int limit)
      throws ObjectStoreException {
    query.put("encoding-type", "url");
    query.put("max-keys", Integer.toString(limit));
    query.put("prefix", prefix);
    String doing = "listing '" + prefix + "'";
    ListObjectsResult page = store.call(doing, (http, timeLeft) -> http.list(query, timeLeft));
    for (SourceObject object : page.sourceObjects()) {
      if (!object.key().startsWith(prefix)) {
        throw new ObjectStoreException(
            Kind.REJECTED, doing + " failed: the store sent a key outside the prefix");
      }
    }
    return page;
  }

  /** Returns an object's content type; empty if it has none, is gone or may not be read. */
  public String contentType(String key) throws ObjectStoreException {
    try {
      return store.call(
          "checking '" + key + "'",
          (http, timeLeft) ->
              http.request(
                  "HEAD",
                  key,
                  Map.of(),
                  Map.of(),
                  List.of(),
                  timeLeft,
                  response -> Objects.requireNonNullElse(response.header("content-type"), "")));
    } catch (ObjectStoreException e) {
      if (e.kind() == Kind.UNREACHABLE || e.kind() == Kind.OVERLOADED) {
        throw e;
      }
      return "";
    }
  }

  @Override
  public void close() {
    store.close();
  }
}
