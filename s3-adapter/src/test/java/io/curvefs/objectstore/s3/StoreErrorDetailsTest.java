package io.curvefs.objectstore.s3;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.objectstore.testing.S3ErrorResponse;
import io.curvefs.proto.ObjectStoreConfig;
import java.io.IOException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class StoreErrorDetailsTest {
  private static void assertListingFails(S3ErrorResponse error, boolean usesSdk, String... parts)
      throws IOException {
    ObjectStoreConfig.Builder own = ObjectStoreConfig.newBuilder();
    own.getOptionsBuilder().setSdkClient(usesSdk);
    try (MemoryS3Server s3 = MemoryS3Server.start();
        ObjectStore store =
            S3ObjectStore.open(
                s3.location("data").withClientOf(own.build()), S3ConnectionLimits.DEFAULTS)) {
      s3.beforeRequest(
          request -> {
            throw error;
          });
      assertThatThrownBy(() -> store.listAll("")).hasMessageContainingAll(parts);
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void an_error_has_both_ids_that_the_support_of_aws_asks_for(boolean usesSdk) throws IOException {
    assertListingFails(
        new S3ErrorResponse(403, "AccessDenied").withIds("4442587FB7D0A2F9", "Uuag1Lu+ByRx9/e="),
        usesSdk,
        "[request id 4442587FB7D0A2F9, host id Uuag1Lu+ByRx9/e=]");
  }

  @Test
  void a_rejected_signature_may_mean_a_wrong_region_as_on_oci() throws IOException {
    assertListingFails(
        new S3ErrorResponse(403, "SignatureDoesNotMatch"), false, "--secret-key", "--region");
  }

  @Test
  void the_region_of_oci_is_taken_from_its_endpoint() {
    String service = "https://tenancy.compat.objectstorage.eu-frankfurt-1.";

    assertThat(S3Location.regionOf(service + "oraclecloud.com")).contains("eu-frankfurt-1");
    assertThat(S3Location.regionOf(service + "example.com")).isEmpty();
  }
}
