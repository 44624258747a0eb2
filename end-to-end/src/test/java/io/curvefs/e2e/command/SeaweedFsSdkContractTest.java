package io.curvefs.e2e.command;

import io.curvefs.e2e.fixture.ThirdPartyS3Contract;
import io.curvefs.e2e.fixture.ThirdPartyS3Server;
import io.curvefs.objectstore.testing.S3ClientChoice;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;

/** The object store's contract on SeaweedFS, with all requests sent through the SDK. */
@Tag("long")
@Timeout(300)
class SeaweedFsSdkContractTest extends ThirdPartyS3Contract {
  SeaweedFsSdkContractTest() {
    super(ThirdPartyS3Server.Product.SEAWEEDFS, S3ClientChoice.SDK);
  }
}
