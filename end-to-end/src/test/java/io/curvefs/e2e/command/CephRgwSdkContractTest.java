package io.curvefs.e2e.command;

import io.curvefs.e2e.fixture.ThirdPartyS3Contract;
import io.curvefs.e2e.fixture.ThirdPartyS3Server;
import io.curvefs.objectstore.testing.S3ClientChoice;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;

/** The object store's contract on Ceph RGW, with all requests sent through the SDK. */
@Tag("long")
@Timeout(600)
class CephRgwSdkContractTest extends ThirdPartyS3Contract {
  CephRgwSdkContractTest() {
    super(ThirdPartyS3Server.Product.CEPH_RGW, S3ClientChoice.SDK);
  }
}
