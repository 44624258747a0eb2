package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.testing.S3ClientChoice;
import org.junit.jupiter.api.Tag;

/** The contract, with all requests sent through the SDK. */
@Tag("extended")
class SdkObjectStoreTest extends S3ObjectStoreTest {
  @Override
  S3ClientChoice client() {
    return S3ClientChoice.SDK;
  }
}
