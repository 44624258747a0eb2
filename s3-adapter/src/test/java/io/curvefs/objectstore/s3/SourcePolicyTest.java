package io.curvefs.objectstore.s3;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ImportedObject;
import java.util.List;
import org.junit.jupiter.api.Test;

class SourcePolicyTest {
  private static final List<String> ANY = List.of(SourcePolicy.ANY);
  private static final FileSystem FILE_SYSTEM =
      FileSystem.newBuilder().setName("train").setCallerToken(7).build();

  private static ImportSource.Builder chain(long token) {
    ImportSource.Builder source = ImportSource.newBuilder().setId(1).setToken(token);
    source
        .getStoreBuilder()
        .setBucket("datasets")
        .setRegion("us-east-1")
        .setEndpoint("http://127.0.0.1:9");
    return source;
  }

  private static ImportSource.Builder profile(String name, long token) {
    return chain(token).setAnonymous(true).setProfile(name);
  }

  private static boolean allows(SourcePolicy policy, ImportSource.Builder source) {
    return policy.allows(FILE_SYSTEM, source.build());
  }

  @Test
  void the_hosts_credentials_need_an_admin_token_its_own_or_a_listed_one() {
    assertThat(allows(SourcePolicy.DEFAULT, profile("lab", 0))).isTrue();
    assertThat(allows(SourcePolicy.DEFAULT, profile("lab", 7))).isTrue();
    assertThat(allows(SourcePolicy.DEFAULT, profile("lab", 8))).isFalse();
    assertThat(allows(SourcePolicy.DEFAULT, chain(8))).isFalse();
    assertThat(allows(SourcePolicy.DEFAULT, chain(8).setInheritsKeys(true))).isFalse();
    assertThat(allows(SourcePolicy.DEFAULT, chain(8).setAnonymous(true))).isTrue();
    assertThat(allows(new SourcePolicy(List.of("000000000008"), ANY, ANY), chain(8))).isTrue();
  }

  @Test
  void a_token_that_the_mount_has_replaced_stays_trusted() {
    FileSystem rotated = FILE_SYSTEM.toBuilder().addFormerCallerTokens(6).build();
    assertThat(SourcePolicy.DEFAULT.allows(rotated, chain(6).build())).isTrue();
    assertThat(SourcePolicy.DEFAULT.allows(rotated, chain(8).build())).isFalse();
  }

  @Test
  void the_lists_restrict_the_sources_of_admins_too() {
    SourcePolicy profiles = new SourcePolicy(ANY, List.of("lab"), ANY);
    assertThat(allows(profiles, profile("lab", 0))).isTrue();
    assertThat(allows(profiles, profile("admin", 0))).isFalse();
    assertThat(allows(profiles, chain(0))).isFalse();
    assertThat(allows(new SourcePolicy(ANY, ANY, List.of("http://127.0.0.1:9/")), chain(0)))
        .isTrue();
    assertThat(allows(new SourcePolicy(ANY, ANY, List.of("aws")), chain(0).setAnonymous(true)))
        .isFalse();
  }

  @Test
  void a_read_from_a_refused_source_names_the_fix() {
    FileSystem fileSystem = FILE_SYSTEM.toBuilder().addSources(profile("lab", 8)).build();
    ImportedObject object =
        ImportedObject.newBuilder().setSource(1).setKey("a").setSize(1).setEtag("e").build();
    try (SourceBuckets buckets =
        new SourceBuckets(
            () -> fileSystem, S3ConnectionLimits.DEFAULTS, new ObjectStoreMetrics())) {
      assertThatThrownBy(() -> buckets.verify(object))
          .hasMessageContaining("curvefs source set train");
    }
  }
}
