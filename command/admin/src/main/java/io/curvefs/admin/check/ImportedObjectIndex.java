package io.curvefs.admin.check;

import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ParallelLister;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.SourceObject;
import io.curvefs.objectstore.s3.S3PrefixListing;
import io.curvefs.proto.ImportRecord;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ImportedObject;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.slice.ImportedFiles;
import java.io.IOException;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import java.util.stream.LongStream;

/**
 * The imported objects of one source, and which of them a listing shows unchanged. One list request
 * replaces up to a thousand conditional GETs. Uses 8 bytes per object. Not thread-safe.
 */
final class ImportedObjectIndex {
  private static final int LISTING_THREADS = 16;

  /** A listing is abandoned after this many keys per imported object, because GETs cost less. */
  private static final int KEYS_PER_OBJECT_MAX = 200;

  private final ImportSource source;
  private final ObjectStoreConfig own;
  private LongStream.Builder added = LongStream.builder();

  /** The longest directory prefix of all added keys, relative to the source's prefix. */
  private String commonPrefix = "";

  private long addedCount;
  private long[] fingerprints = {};
  private final BitSet unchanged = new BitSet();
  private long keysListed;

  /** Ends a listing early. */
  private static final class ListingAbandonedException extends IOException {
    private static final long serialVersionUID = 1;
  }

  ImportedObjectIndex(ImportSource source, ObjectStoreConfig own) {
    this.own = own;
    this.source = source;
  }

  /** Hashes what a conditional GET compares. It omits the version id, which is not listed. */
  private long fingerprint(ImportedObject object) {
    ImportRecord hashes = ImportedFiles.record(source, object.toBuilder().clearVersionId().build());
    return hashes.getKeyHash() ^ hashes.getVersionHash();
  }

  /** Adds an object, before {@link #compareWithListing}. */
  void add(ImportedObject object) {
    added.add(fingerprint(object));
    String key = object.getKey();
    if (addedCount++ == 0) {
      commonPrefix = key.substring(0, key.lastIndexOf('/') + 1);
    }
    while (!key.startsWith(commonPrefix)) {
      int slash = commonPrefix.lastIndexOf('/', commonPrefix.length() - 2);
      commonPrefix = commonPrefix.substring(0, slash + 1);
    }
  }

  /**
   * Lists the source. If the listing fails, the objects that it has not shown remain unconfirmed.
   *
   * @return whether it has shown all added objects unchanged
   */
  boolean compareWithListing() throws IOException {
    fingerprints = added.build().toArray();
    added = LongStream.builder(); // frees the memory
    Arrays.sort(fingerprints);
    String prefix = source.getPrefix() + commonPrefix;
    try (S3PrefixListing listing =
        S3PrefixListing.open(S3Location.of(source, own), prefix, false, LISTING_THREADS)) {
      new ParallelLister(listing, prefix, LISTING_THREADS).run(this::markUnchanged);
    } catch (ListingAbandonedException | ObjectStoreException e) {
      return false; // reading needs no permission to list, so only the GETs decide
    }
    return Arrays.stream(fingerprints).allMatch(this::isUnchanged);
  }

  /** Called by the lister's threads. */
  private synchronized void markUnchanged(List<SourceObject> page) throws IOException {
    for (SourceObject listed : page) {
      if (!listed.archived() && listed.key().startsWith(source.getPrefix())) {
        ImportedObject object =
            ImportedFiles.object(source, listed.key(), listed.bytes(), listed.etag(), "");
        int at = Arrays.binarySearch(fingerprints, fingerprint(object));
        if (at >= 0) {
          unchanged.set(at);
        }
      }
    }
    keysListed += page.size();
    if (keysListed > KEYS_PER_OBJECT_MAX * addedCount) {
      throw new ListingAbandonedException();
    }
  }

  /** Whether the listing has shown this version as the current object, and not archived. */
  boolean isUnchanged(ImportedObject object) {
    return isUnchanged(fingerprint(object));
  }

  private boolean isUnchanged(long fingerprint) {
    int at = Arrays.binarySearch(fingerprints, fingerprint);
    return at >= 0 && unchanged.get(at);
  }
}
