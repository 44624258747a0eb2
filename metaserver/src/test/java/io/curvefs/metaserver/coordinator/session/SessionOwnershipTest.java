package io.curvefs.metaserver.coordinator.session;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.error.ErrorCode;
import io.curvefs.metaserver.coordinator.CoordinatorFixture;
import io.curvefs.proto.CallerIdentity;
import io.curvefs.proto.CloseSessionRequest;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.Grant;
import io.curvefs.proto.HeartbeatRequest;
import io.curvefs.proto.OpenSessionRequest;
import io.curvefs.proto.Session;
import io.curvefs.proto.WatchSettingsRequest;
import io.curvefs.runtime.rpc.RpcErrors;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("extended")
class SessionOwnershipTest extends CoordinatorFixture {
  private static final String HOST = "192.0.2.1";
  private static final String OTHER_HOST = "192.0.2.2";

  private int session;

  @BeforeEach
  void createFileSystem() throws Exception {
    create("train");
  }

  private static Grant.Builder reader(long id) {
    return Grant.newBuilder().setId(id).setReadOnly(true);
  }

  private static CallerIdentity.Builder from(String address, Grant.Builder grant) {
    return CallerIdentity.newBuilder().setAddress(address).setGrant(grant);
  }

  private void open(CallerIdentity.Builder caller) throws Exception {
    OpenSessionRequest.Builder open =
        OpenSessionRequest.newBuilder()
            .setFileSystem("train")
            .setSession(Session.newBuilder().setReadOnly(true));
    session =
        ask(CoordinateRequest.newBuilder().setCaller(caller).setOpenSession(open)).getSession();
  }

  private CoordinateRequest.Builder heartbeat(CallerIdentity.Builder caller) {
    return CoordinateRequest.newBuilder()
        .setCaller(caller)
        .setHeartbeat(HeartbeatRequest.newBuilder().setSession(session));
  }

  private CoordinateRequest.Builder closing(CallerIdentity.Builder caller) {
    return heartbeat(caller).setCloseSession(CloseSessionRequest.newBuilder().setSession(session));
  }

  private void assertRefused(CallerIdentity.Builder caller) {
    CoordinateRequest.Builder watch =
        heartbeat(caller).setWatchSettings(WatchSettingsRequest.newBuilder().setSession(session));
    for (CoordinateRequest.Builder request : List.of(heartbeat(caller), watch, closing(caller))) {
      assertThatThrownBy(() -> ask(request))
          .hasMessageContaining("belongs to another token")
          .cause()
          .matches(failure -> RpcErrors.hasCode(failure, ErrorCode.SESSION_EXPIRED));
    }
  }

  private void assertRenewsAndCloses(CallerIdentity.Builder caller) throws Exception {
    assertThat(ask(heartbeat(caller)).getLeaseMillis()).isPositive();
    ask(closing(caller));
    assertThat(coordinator.tables().session(session)).isNull();
  }

  @Test
  void a_read_only_token_cannot_act_for_another_even_from_its_host() throws Exception {
    open(from(HOST, reader(1)));

    assertRefused(from(HOST, reader(2)));
    assertRenewsAndCloses(from(OTHER_HOST, reader(1)));
  }

  @Test
  void a_token_that_can_write_acts_for_any_session() throws Exception {
    open(from(HOST, reader(1)));

    assertRenewsAndCloses(from(OTHER_HOST, reader(2).setReadOnly(false).setFileSystem(1)));
  }

  @Test
  void a_client_that_also_presents_the_first_token_continues_with_another() throws Exception {
    open(from(HOST, reader(1)));
    ask(heartbeat(from(HOST, reader(2)).addOtherTokens(1)));

    assertRefused(from(HOST, reader(3)).addOtherTokens(4));
    assertRenewsAndCloses(from(HOST, reader(2)));
  }

  @Test
  void after_an_expiry_one_token_from_the_same_host_takes_over() throws Exception {
    assertHandedOver(from(HOST, reader(1).setExpires(1)), 0);
  }

  @Test
  void after_a_key_rotation_one_token_from_the_same_host_takes_over() throws Exception {
    assertHandedOver(from(HOST, reader(1)), 1);
  }

  @Test
  void when_authentication_is_enabled_one_token_from_the_same_host_takes_over() throws Exception {
    assertHandedOver(CallerIdentity.newBuilder().setAddress(HOST), 0);
  }

  private void assertHandedOver(CallerIdentity.Builder first, int keyGeneration) throws Exception {
    open(first);
    CallerIdentity.Builder next = from(HOST, reader(2).setKeyGeneration(keyGeneration));
    Grant.Builder other = reader(3).setKeyGeneration(keyGeneration);

    assertRefused(from(OTHER_HOST, other));
    ask(heartbeat(next));
    assertRefused(from(HOST, other));
    assertRenewsAndCloses(next);
  }
}
