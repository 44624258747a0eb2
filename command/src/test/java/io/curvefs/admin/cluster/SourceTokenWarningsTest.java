package io.curvefs.admin.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.admin.fs.SourceRegistryClient;
import io.curvefs.cli.inspect.InspectionFixture;
import io.curvefs.proto.ImportSource;
import java.io.IOException;
import org.junit.jupiter.api.Test;

class SourceTokenWarningsTest extends InspectionFixture {
  /** An admin's request keeps the given token, as in a load. */
  private void register(String prefix, String profile, long token) throws IOException {
    ImportSource.Builder source =
        ImportSource.newBuilder()
            .setPrefix(prefix)
            .setAnonymous(true)
            .setProfile(profile)
            .setToken(token);
    source
        .getStoreBuilder()
        .setBucket("datasets")
        .setRegion("us-east-1")
        .setEndpoint("http://127.0.0.1:9");
    SourceRegistryClient.put(client, fileSystem, source.build());
  }

  @Test
  void only_sources_that_need_the_token_are_named_with_their_fix() throws IOException {
    register("affected/", "lab", 0xabc);
    register("of-another-token/", "lab", 0xdef);
    register("of-an-admin/", "lab", 0);
    register("public/", "", 0xabc);

    assertThat(SourceTokenWarnings.find(client, fileSystem, any -> true)).hasSize(2);
    assertThat(SourceTokenWarnings.find(client, "", token -> token == 0xabc))
        .singleElement()
        .asString()
        .contains(
            "token 000000000abc",
            "source set " + fileSystem + " s3://datasets/affected/ --endpoint http://127.0.0.1:9");
  }
}
