package io.curvefs.client.control;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.SourceUsers;
import io.curvefs.slice.ImportSources;
import java.util.List;
import org.junit.jupiter.api.Test;

class VisibleSourcesTest {
  private static final String ENDPOINT = "http://store.test";
  private static final int USER = 61001;
  private static final FileSystem FILE_SYSTEM =
      FileSystem.newBuilder()
          .addSources(source("own/", SourceUsers.newBuilder().addUids(USER)))
          .addSources(source("team/", SourceUsers.newBuilder().addGids(50)))
          .addSources(source("sets/private/", SourceUsers.newBuilder().addUids(7).addGids(51)))
          .build();

  private static ImportSource.Builder source(String prefix, SourceUsers.Builder users) {
    return ImportSource.newBuilder()
        .setPrefix(prefix)
        .setUsers(users)
        .setStore(ObjectStoreConfig.newBuilder().setBucket("data").setEndpoint(ENDPOINT));
  }

  private static List<String> seen(int uid, String query) {
    return new VisibleSources(uid, gid -> gid == 50)
        .overlapping(FILE_SYSTEM, query).getSourcesList().stream()
            .map(one -> ImportSources.url(one) + " " + one.getStore().getEndpoint())
            .toList();
  }

  @Test
  void root_sees_all_sources_and_a_user_the_open_ones() {
    assertThat(seen(0, "")).hasSize(3).allMatch(one -> one.endsWith(ENDPOINT));
    assertThat(seen(USER, ""))
        .containsExactly("s3://data/own/ " + ENDPOINT, "s3://data/team/ " + ENDPOINT);
  }

  @Test
  void an_overlap_with_a_closed_source_only_repeats_the_query() {
    assertThat(seen(USER, "data/sets/")).containsExactly("s3://data/sets/ (hidden)");
    assertThat(seen(USER, "data/sets/private/a/"))
        .containsExactly("s3://data/sets/private/a/ (hidden)");
    assertThat(seen(USER, "data/sets/public/")).isEmpty();
    assertThat(seen(USER, "data/sets/p")).isEqualTo(seen(USER, "data/sets/x"));
    assertThat(seen(USER, "d")).noneMatch(one -> one.contains("hidden"));
  }

  @Test
  void a_query_can_be_limited_to_an_endpoint() {
    assertThat(seen(USER, VisibleSources.queryAt("http://STORE.test:80/", "data/sets/")))
        .hasSize(1);
    assertThat(seen(USER, VisibleSources.queryAt("http://other.test", "data/sets/"))).isEmpty();
  }
}
