package io.curvefs.admin.fs;

import io.curvefs.objectstore.DataObjectKey;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.objectstore.s3.S3ReplicaBucket;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;

/** Tests a site's replica by reading a block as a mount would, with its checksum. */
public final class ReplicaCheck {
  private static final S3ConnectionLimits LIMITS =
      S3ConnectionLimits.DEFAULTS.withTotalTimeout(Duration.ofSeconds(15));
  private static final int CANDIDATES = 16;

  private ReplicaCheck() {}

  /**
   * Reads one of the replica's blocks.
   *
   * @return false if it has none
   * @throws ObjectStoreException if the block cannot be used
   */
  public static boolean readBlock(S3Location replica, String uuid) throws ObjectStoreException {
    try (ObjectStore lister = S3ObjectStore.open(replica, LIMITS);
        S3ReplicaBucket reader =
            new S3ReplicaBucket(() -> replica, LIMITS, new ObjectStoreMetrics())) {
      List<DataObjectKey> smallestFirst =
          lister.list(ObjectKeys.data(uuid), null, CANDIDATES).objects().stream()
              .flatMap(listed -> ObjectKeys.parseBlock(listed.key()).stream())
              .sorted(Comparator.comparingInt(DataObjectKey::blockLength))
              .toList();
      for (DataObjectKey block : smallestFirst) {
        int length = block.blockLength();
        try {
          reader.get(
              ObjectKeys.block(block), length, 0, length, List.of(ByteBuffer.allocate(length)));
          return true;
        } catch (ObjectStoreException e) {
          if (e.kind() != ObjectStoreException.Kind.NOT_FOUND) { // else deleted since the listing
            throw e;
          }
        }
      }
      return false;
    }
  }
}
