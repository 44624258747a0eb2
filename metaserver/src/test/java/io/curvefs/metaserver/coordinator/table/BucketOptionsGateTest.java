package io.curvefs.metaserver.coordinator.table;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.metaserver.coordinator.CoordinatorFixture;
import io.curvefs.proto.BucketOptions;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.OpenSessionRequest;
import io.curvefs.proto.ServerHeartbeatRequest;
import io.curvefs.proto.ServerInfo;
import io.curvefs.proto.Session;
import io.curvefs.proto.SetBucketRequest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class BucketOptionsGateTest extends CoordinatorFixture {
  private static final BucketOptions ENCRYPTED = BucketOptions.newBuilder().setSse("s3").build();

  private void setOptions(BucketOptions options) throws Exception {
    setBucket(SetBucketRequest.newBuilder().setFileSystem("a").setOptions(options));
  }

  private void heartbeat(int id, int features) throws Exception {
    ServerInfo.Builder server =
        ServerInfo.newBuilder()
            .setId(id)
            .setHost("127.0.0.1")
            .setPort(2 * id)
            .setFeatures(features);
    ask(
        CoordinateRequest.newBuilder()
            .setServerHeartbeat(ServerHeartbeatRequest.newBuilder().setServer(server)));
  }

  private int openSession(Session.Builder session) throws Exception {
    return ask(CoordinateRequest.newBuilder()
            .setOpenSession(OpenSessionRequest.newBuilder().setFileSystem("a").setSession(session)))
        .getSession();
  }

  @Test
  void older_writers_and_options_exclude_each_other() throws Exception {
    create("a");
    int older = openSession(Session.newBuilder().setHost("gpu7").setMountPoint("/mnt"));
    assertThatThrownBy(() -> setOptions(ENCRYPTED)).hasMessageContaining("gpu7:/mnt");
    assertThat(routing("a").getFormatVersion()).isZero();
    close(older);
    until(() -> coordinator.tables().sessions().isEmpty());

    setOptions(ENCRYPTED);

    assertThat(routing("a").getFormatVersion()).isEqualTo(6);
    assertThatThrownBy(() -> openSession(Session.newBuilder())).hasMessageContaining("upgrade");
    assertThat(openSession(Session.newBuilder().setReadOnly(true))).isNotZero();
    assertThat(openSession(Session.newBuilder().setBucketOptions(true))).isNotZero();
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

  @Test
  void options_need_all_metaservers() throws Exception {
    create("a");
    heartbeat(1, ServerFeatures.CURRENT);
    heartbeat(2, ServerFeatures.IMPORTS);

    assertThat(routing("a").getBucketOptions()).isFalse();
    assertThatThrownBy(() -> setOptions(ENCRYPTED)).hasMessageContaining("upgrade");
  }
}
