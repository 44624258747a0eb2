package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.testing.S3ClientChoice;
import org.junit.jupiter.api.Tag;

/** Objects over https, with all requests sent through the SDK. */
@Tag("extended")
class SdkSecureS3Test extends SecureS3Test {
  @Override
  S3ClientChoice client() {
    return S3ClientChoice.SDK;
  }
}
