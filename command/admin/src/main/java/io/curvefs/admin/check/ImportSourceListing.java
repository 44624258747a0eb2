package io.curvefs.admin.check;

import io.curvefs.client.inspect.UncachedInodeReader.ResultVisitor;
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
import java.util.List;

/**
 * Lists the part of a source that holds its imported objects. One list request replaces up to a
 * thousand conditional GETs. Not thread-safe.
 */
final class ImportSourceListing {
  private static final int LISTING_THREADS = 16;

  /** A listing is abandoned after this many keys per imported object, because GETs cost less. */
  private static final int KEYS_PER_OBJECT_MAX = 200;

  private final ImportSource source;
  private final ObjectStoreConfig own;

  /** The longest directory prefix of all added keys, relative to the source's prefix. */
  private String commonPrefix = "";

  private long addedCount;
  private long keysListed;

  /** Ends a listing early. */
  private static final class ListingAbandonedException extends IOException {
    private static final long serialVersionUID = 1;
  }

  ImportSourceListing(ImportSource source, ObjectStoreConfig own) {
    this.own = own;
    this.source = source;
  }

  /** Hashes what a conditional GET compares. It omits the version id, which is not listed. */
  long fingerprint(ImportedObject object) {
    ImportRecord hashes = ImportedFiles.record(source, object.toBuilder().clearVersionId().build());
    return hashes.getKeyHash() ^ hashes.getVersionHash();
  }

  /** Adds an object, before {@link #list}. */
  void add(ImportedObject object) {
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
   * @param fingerprints receives those of the current objects that are not archived, on one thread
   *     at a time
   */
  void list(ResultVisitor<Long> fingerprints) throws IOException {
    String prefix = source.getPrefix() + commonPrefix;
    try (S3PrefixListing listing =
        S3PrefixListing.open(S3Location.of(source, own), prefix, false, LISTING_THREADS)) {
      new ParallelLister(listing, prefix, LISTING_THREADS).run(page -> visit(page, fingerprints));
    } catch (ListingAbandonedException | ObjectStoreException e) {
      // reading needs no permission to list, so only the GETs decide
    }
  }

  /** Called by the lister's threads. */
  private synchronized void visit(List<SourceObject> page, ResultVisitor<Long> fingerprints)
      throws IOException {
    for (SourceObject listed : page) {
      if (!listed.archived() && listed.key().startsWith(source.getPrefix())) {
        fingerprints.visit(
            fingerprint(
                ImportedFiles.object(source, listed.key(), listed.bytes(), listed.etag(), "")));
      }
    }
    keysListed += page.size();
    if (keysListed > KEYS_PER_OBJECT_MAX * addedCount) {
      throw new ListingAbandonedException();
    }
  }
}
