package io.curvefs.client.mount;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.Site;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.slf4j.LoggerFactory;

class SiteBucketLocationTest {
  private static final String HOME = "http://localhost:1";
  private static final String NEARBY = "http://127.0.0.1:2";
  private static final String WRONG = "http://127.0.0.1:3";

  private final FileSystem.Builder fileSystem =
      FileSystem.newBuilder()
          .setName("train")
          .setObjectStore(
              ObjectStoreConfig.newBuilder()
                  .setBucket("data")
                  .setEndpoint(HOME)
                  .setRegion("us-east-1")
                  .setVirtualHost(true))
          .addSites(Site.newBuilder().setName("oslo").setEndpoint(NEARBY));
  private final SiteBucketLocation location = new SiteBucketLocation(fileSystem::build, "oslo");
  private final List<String> checked = new ArrayList<>();

  private void check(S3Location at) throws IOException {
    checked.add(at.endpoint());
    if (at.endpoint().equals(WRONG)) {
      throw new IOException("no marker");
    }
  }

  private String refreshed() {
    location.tryRefresh(this::check);
    return location.get().endpoint();
  }

  @Test
  void an_endpoint_is_used_only_after_one_successful_check() {
    assertThat(location.get().endpoint()).isEqualTo(HOME);
    assertThat(refreshed()).isEqualTo(NEARBY);
    assertThat(refreshed()).isEqualTo(NEARBY);
    assertThat(checked).containsExactly(NEARBY);
    assertThat(location.get().virtualHost()).as("at an IP address").isFalse();

    fileSystem.getSitesBuilder(0).setEndpoint(WRONG);
    assertThatThrownBy(() -> location.refresh(this::check))
        .hasMessageContainingAll("site 'oslo'", "--replace", "no marker");
    assertThat(refreshed()).isEqualTo(NEARBY);

    fileSystem.clearSites();
    assertThat(refreshed()).isEqualTo(HOME);
  }

  @Test
  void a_problem_is_logged_once_although_each_request_has_another_id() {
    Logger logger = (Logger) LoggerFactory.getLogger(SiteBucketLocation.class);
    ListAppender<ILoggingEvent> logged = new ListAppender<>();
    logged.start();
    logger.addAppender(logged);
    try {
      for (String id : List.of("A", "B")) {
        location.tryRefresh(
            at -> {
              throw new IOException("denied" + ObjectStoreException.REQUEST_IDS + id + "]");
            });
      }
    } finally {
      logger.detachAppender(logged);
    }

    assertThat(logged.list).hasSize(1);
  }

  @Test
  void new_keys_apply_at_once_and_a_moved_bucket_needs_a_new_check() {
    assertThat(refreshed()).isEqualTo(NEARBY);
    fileSystem.getObjectStoreBuilder().setAccessKey("new").setSecretKey("keys");
    assertThat(location.get().endpoint()).isEqualTo(NEARBY);
    assertThat(location.get().credentials()).isEqualTo(S3Credentials.of("new", "keys"));

    fileSystem.getObjectStoreBuilder().setBucket("moved");
    assertThat(location.get().endpoint()).isEqualTo(HOME);
  }
}
