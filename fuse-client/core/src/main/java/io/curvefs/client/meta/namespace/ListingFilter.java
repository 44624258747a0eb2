package io.curvefs.client.meta.namespace;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.SnapshotDirectoryRule.Kind;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;

/**
 * Decides which subdirectories a mount omits from listings: the snapshot directories, see {@link
 * SnapshotDirectoryRule}. Only a name that matches that rule costs a request. Thread-safe.
 */
public final class ListingFilter {
  private static final int KNOWN_MAX = 100_000;

  private final NamespaceClient namespace;
  private final boolean listsSnapshots;
  private final Cache<InodeId, Known> known = Caffeine.newBuilder().maximumSize(KNOWN_MAX).build();

  /** A marker is permanent. Any other result is valid for one version of the directory. */
  private record Known(Kind kind, long version) {}

  /**
   * Creates the filter.
   *
   * @param listsSnapshots whether nothing is hidden
   */
  public ListingFilter(NamespaceClient namespace, boolean listsSnapshots) {
    this.namespace = namespace;
    this.listsSnapshots = listsSnapshots;
  }

  /** Whether listings omit the subdirectory with this name and inode. */
  public boolean hides(ByteString name, InodeId directory) throws ErrorCodeException {
    if (listsSnapshots || !SnapshotDirectoryRule.matchesName(name)) {
      return false;
    }
    Known last = known.getIfPresent(directory);
    if (last != null && last.kind == Kind.MARKED) {
      return true;
    }
    Attributes attributes;
    try {
      attributes = namespace.attributes(directory);
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT) {
        throw e;
      }
      return last != null && last.kind.isSnapshotDirectory();
    }
    if (last != null && last.version == attributes.version()) {
      return last.kind.isSnapshotDirectory();
    }
    Kind kind = SnapshotDirectoryRule.classify(namespace.batches(), attributes);
    // Cached attributes may be too old to reveal that an empty directory has got a snapshot.
    if (kind != Kind.EMPTY) {
      known.put(directory, new Known(kind, attributes.version()));
    }
    return kind.isSnapshotDirectory();
  }
}
