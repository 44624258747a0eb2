package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.PrefixListing;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.SourceObject;
import java.nio.charset.StandardCharsets;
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
      list(Position.after(""), 1);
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
    SortedMap<String, String> query = new TreeMap<>();
    query.put(versions ? "versions" : "list-type", versions ? "" : "2");
    query.put("encoding-type", "url");
    query.put("max-keys", Integer.toString(limit));
    query.put("prefix", prefix);
    if (!from.after().isEmpty()) {
      query.put(versions ? "key-marker" : "start-after", from.after());
    }
    if (!from.token().isEmpty()) {
      query.put(versions ? "version-id-marker" : "continuation-token", from.token());
    }
    String doing = "listing '" + prefix + "'";
    ListObjectsResult page = store.call(doing, (http, timeLeft) -> http.list(query, timeLeft));
    List<SourceObject> objects = page.sourceObjects();
    for (SourceObject object : objects) {
      if (!object.key().startsWith(prefix)) {
        throw new ObjectStoreException(
            Kind.REJECTED, doing + " failed: the store sent a key outside the prefix");
      }
    }
    if (!page.more()) {
      return new Page(objects, null);
    }
    Position next = new Position(page.nextKey(), Objects.requireNonNullElse(page.next(), ""));
    if (next.equals(Position.after(""))) {
      next = objects.isEmpty() ? from : Position.after(objects.get(objects.size() - 1).key());
    }
    return new Page(objects, next);
  }

  @Override
  public void close() {
    store.close();
  }
}
