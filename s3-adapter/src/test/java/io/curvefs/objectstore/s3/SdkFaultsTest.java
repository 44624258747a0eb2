package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.testing.S3ClientChoice;
import org.junit.jupiter.api.Tag;

/** Faults of the network and the store, with all requests sent through the SDK. */
@Tag("extended")
class SdkFaultsTest extends S3FaultsTest {
  @Override
  S3ClientChoice client() {
    return S3ClientChoice.SDK;
  }
}
