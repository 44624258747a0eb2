package io.curvefs.e2e.command;

import static io.curvefs.e2e.fixture.ThirdPartyS3Server.ACCESS_KEY;
import static io.curvefs.e2e.fixture.ThirdPartyS3Server.SECRET_KEY;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Manual;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.ThirdPartyS3Contract;
import io.curvefs.e2e.fixture.ThirdPartyS3Server;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.objectstore.testing.S3ClientChoice;
import java.nio.file.Path;
import java.util.UUID;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import software.amazon.awssdk.services.s3.S3Client;

/** The object store's contract on MinIO. */
@Tag("long")
@Timeout(300)
class MinioContractTest extends ThirdPartyS3Contract {
  MinioContractTest() {
    super(ThirdPartyS3Server.Product.MINIO, S3ClientChoice.BUILTIN);
  }

  @Test
  void the_lifecycle_rule_of_the_manual_is_accepted_and_ends_the_warning(@TempDir Path directory) {
    String bucket = "train-data";
    String uuid = UUID.randomUUID().toString();
    String commands =
        Manual.shellBlocks("docs/operating/s3.md").stream()
            .filter(block -> block.contains("put-bucket-lifecycle-configuration"))
            .findFirst()
            .orElseThrow()
            .replaceFirst("uuid=\\S+", "uuid=" + uuid)
            .replace("aws s3api", "aws --region us-east-1 --endpoint-url " + endpoint() + " s3api");
    String environment =
        "export AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s AWS_EC2_METADATA_DISABLED=true; "
            .formatted(ACCESS_KEY, SECRET_KEY);
    Shell.bash(Checkout.HOME, "flock bin bin/install-packages run awscli:aws");
    S3Location location =
        new S3Location(bucket, endpoint(), "us-east-1", S3Credentials.of(ACCESS_KEY, SECRET_KEY));
    try (S3Client sdk = sdk();
        ObjectStore versioned = S3ObjectStore.open(location, S3ConnectionLimits.DEFAULTS)) {
      sdk.createBucket(request -> request.bucket(bucket));
      sdk.putBucketVersioning(
          request -> request.bucket(bucket).versioningConfiguration(to -> to.status("Enabled")));
      assertThat(versioned.keepsOldVersions(uuid + "/data/")).isTrue();

      Shell.bash(directory, environment + commands);

      assertThat(versioned.keepsOldVersions(uuid + "/data/")).isFalse();
      assertThat(versioned.keepsOldVersions("other/data/")).isTrue();
    }
  }
}
