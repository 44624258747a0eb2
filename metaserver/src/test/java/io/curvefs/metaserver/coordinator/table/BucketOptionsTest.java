package io.curvefs.metaserver.coordinator.table;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.metaserver.coordinator.CoordinatorFixture;
import io.curvefs.proto.BucketOptions;
import io.curvefs.proto.SetBucketRequest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class BucketOptionsTest extends CoordinatorFixture {
  private static final BucketOptions ENCRYPTED = BucketOptions.newBuilder().setSse("s3").build();

  private void setOptions(BucketOptions options) throws Exception {
    setBucket(SetBucketRequest.newBuilder().setFileSystem("a").setOptions(options));
  }

  @Test
  void options_outlast_a_new_endpoint_and_can_be_removed() throws Exception {
    create("a");
    setOptions(ENCRYPTED);

    setBucket(SetBucketRequest.newBuilder().setFileSystem("a").setEndpoint("http://new"));
    assertThat(routing("a").getFileSystem().getObjectStore().getOptions()).isEqualTo(ENCRYPTED);

    setOptions(BucketOptions.getDefaultInstance());
    assertThat(routing("a").getFileSystem().getObjectStore().hasOptions()).isFalse();
  }
}
