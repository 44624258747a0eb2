package io.curvefs.metaserver.server;

import io.curvefs.objectstore.KeyProbe;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.AddressingStyleDetector;
import io.curvefs.objectstore.s3.BucketFeatureDetector;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3KeyProbe;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.proto.ObjectStoreConfig;
import java.io.IOException;

/**
 * Opens and probes buckets. The default probes suit a store that has no settings to detect. Every
 * method throws {@link IllegalArgumentException} for an invalid configuration. Thread-safe.
 */
@FunctionalInterface
public interface ObjectStoreFactory {
  ObjectStoreFactory S3 =
      new ObjectStoreFactory() {
        @Override
        public ObjectStore open(ObjectStoreConfig config, S3ConnectionLimits limits) {
          return S3ObjectStore.open(S3Location.of(config), limits);
        }

        @Override
        public ObjectStoreConfig detectAddressingStyle(ObjectStoreConfig config, String uuid)
            throws IOException {
          return AddressingStyleDetector.verifiedConfig(config, uuid);
        }

        @Override
        public ObjectStoreConfig detectFeatures(ObjectStoreConfig config, String uuid)
            throws IOException {
          return BucketFeatureDetector.probedConfig(config, uuid);
        }

        @Override
        public void requireListable(ObjectStoreConfig config, String prefix) throws IOException {
          AddressingStyleDetector.probe(S3Location.of(config), prefix);
        }
      };

  /** Returns a client, which the caller closes. Does not block. */
  ObjectStore open(ObjectStoreConfig config, S3ConnectionLimits limits);

  /** See {@link AddressingStyleDetector#verifiedConfig}. */
  default ObjectStoreConfig detectAddressingStyle(ObjectStoreConfig config, String uuid)
      throws IOException {
    return config;
  }

  /** See {@link BucketFeatureDetector#probedConfig}. */
  default ObjectStoreConfig detectFeatures(ObjectStoreConfig config, String uuid)
      throws IOException {
    return config;
  }

  /** Is used only for the stored keys of a file system that has tokens or read-only keys. */
  default KeyProbe keyProbe() {
    return new S3KeyProbe();
  }

  /** Fails without retrying if the bucket cannot be listed. */
  default void requireListable(ObjectStoreConfig config, String prefix) throws IOException {}
}
