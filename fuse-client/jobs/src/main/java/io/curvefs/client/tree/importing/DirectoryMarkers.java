package io.curvefs.client.tree.importing;

import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.SourceObject;
import io.curvefs.objectstore.s3.S3PrefixListing;
import java.util.ArrayList;
import java.util.List;
import java.util.NavigableSet;
import java.util.TreeSet;
import java.util.concurrent.atomic.AtomicLong;
import java.util.regex.Pattern;

/**
 * Recognizes the empty objects with which Hadoop and s3fs mark directories, and gives them keys
 * that end in a slash. Thread-safe.
 */
final class DirectoryMarkers {
  /**
   * A content type costs a request, and a dataset may have millions of empty files. Unless one of
   * this many empty objects has the type of a directory, the others are not requested.
   */
  static final int SAMPLES_MAX = 16;

  private static final String HADOOP_SUFFIX = "_$folder$";
  private static final Pattern DIRECTORY_TYPE =
      Pattern.compile("(?i)(application/(x-)?directory|httpd/unix-directory) *(;.*)?");

  private final S3PrefixListing listing;
  private final AtomicLong samples = new AtomicLong();
  private volatile boolean hasTypedMarkers;

  DirectoryMarkers(S3PrefixListing listing) {
    this.listing = listing;
  }

  /** Returns the page with the keys of its markers replaced. */
  List<SourceObject> normalize(List<SourceObject> page) throws ObjectStoreException {
    if (page.stream().noneMatch(DirectoryMarkers::isCandidate)) {
      return page;
    }
    NavigableSet<String> keys = new TreeSet<>();
    page.forEach(object -> keys.add(object.key()));
    List<SourceObject> normalized = new ArrayList<>();
    for (SourceObject object : page) {
      normalized.add(
          isCandidate(object)
              ? new SourceObject(
                  normalizedKey(object.key(), keys),
                  0,
                  object.etag(),
                  object.versionId(),
                  object.modified(),
                  object.archived(),
                  false)
              : object);
    }
    return normalized;
  }

  private static boolean isCandidate(SourceObject object) {
    return object.bytes() == 0 && !object.key().endsWith("/") && !object.malformedKey();
  }

  private String normalizedKey(String key, NavigableSet<String> page) throws ObjectStoreException {
    if (key.endsWith(HADOOP_SUFFIX)) {
      String name = key.substring(0, key.length() - HADOOP_SUFFIX.length());
      return name.isEmpty() || name.endsWith("/") ? name : name + "/";
    }
    String directory = key + "/";
    String next = page.ceiling(directory);
    boolean isParent = next != null && next.startsWith(directory);
    boolean needsType = hasTypedMarkers ? !isParent : samples.incrementAndGet() <= SAMPLES_MAX;
    if (needsType && DIRECTORY_TYPE.matcher(listing.contentType(key)).matches()) {
      hasTypedMarkers = true;
      return directory;
    }
    return isParent ? directory : key;
  }
}
