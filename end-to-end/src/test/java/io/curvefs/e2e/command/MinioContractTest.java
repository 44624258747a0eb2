package io.curvefs.e2e.command;

import io.curvefs.e2e.fixture.ThirdPartyS3Contract;
import io.curvefs.e2e.fixture.ThirdPartyS3Server;
import io.curvefs.objectstore.testing.S3ClientChoice;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;

/** The object store's contract on MinIO. */
@Tag("long")
@Timeout(300)
class MinioContractTest extends ThirdPartyS3Contract {
  MinioContractTest() {
    super(ThirdPartyS3Server.Product.MINIO, S3ClientChoice.BUILTIN);
  }
}
