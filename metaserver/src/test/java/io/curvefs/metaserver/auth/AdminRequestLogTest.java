package io.curvefs.metaserver.auth;

import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import com.google.protobuf.Message;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.CallerIdentity;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.DrainServerRequest;
import io.curvefs.proto.EmptyTrash;
import io.curvefs.proto.Grant;
import io.curvefs.proto.HeartbeatRequest;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.PutSourceRequest;
import io.curvefs.proto.SetBucketRequest;
import io.curvefs.proto.SourceUsers;
import io.curvefs.proto.Unlink;
import io.curvefs.runtime.auth.GrantChecks;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.rpc.RpcErrors;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.slf4j.LoggerFactory;

class AdminRequestLogTest {
  private static final Grant GRANT = Grant.newBuilder().setId(42).build();
  private static final CallerIdentity CALLER =
      CallerIdentity.newBuilder().setGrant(GRANT).setAddress("127.0.0.9").build();
  private static final CoordinateRequest END_GRACE =
      CoordinateRequest.newBuilder().setEndGrace(true).build();

  private final Logger logger = (Logger) LoggerFactory.getLogger(AdminRequestLog.class);
  private final ListAppender<ILoggingEvent> events = new ListAppender<>();
  private final AtomicLong nanos = new AtomicLong();
  private final AdminRequestLog log = new AdminRequestLog(nanos::get);

  @BeforeEach
  void listen() {
    events.start();
    logger.setLevel(Level.INFO);
    logger.addAppender(events);
  }

  @AfterEach
  void stopListening() {
    logger.detachAppender(events);
    logger.setLevel(null);
  }

  private void succeed(Message request) {
    log.watch(CALLER, request, CompletableFuture.completedFuture(""));
  }

  private void fail(ErrorCode error) {
    log.watch(
        CALLER, END_GRACE, CompletableFuture.failedFuture(new ErrorCodeException(error, "secret")));
  }

  private List<String> lines() {
    return events.list.stream().map(ILoggingEvent::getFormattedMessage).toList();
  }

  @Test
  void a_line_has_the_token_and_address_but_no_secret() {
    succeed(
        CoordinateRequest.newBuilder()
            .setSetBucket(
                SetBucketRequest.newBuilder()
                    .setFileSystem("two\nlines")
                    .setEndpoint("https://user:secret@localhost")
                    .setAccessKey("secret")
                    .setSecretKey("secret"))
            .build());

    assertThat(lines())
        .containsExactly(
            GrantChecks.name(GRANT) + " from 127.0.0.9: set_bucket file_system=two?lines: ok");
  }

  @Test
  void a_renamed_request_keeps_its_released_name() {
    succeed(
        CoordinateRequest.newBuilder()
            .setDrainServer(DrainServerRequest.newBuilder().setId(3).setLost(true))
            .build());

    assertThat(lines()).singleElement().asString().endsWith(": empty_server id=3 lost=true: ok");
  }

  @Test
  void requests_of_mounts_and_redirected_requests_are_not_logged() {
    succeed(MutateRequest.newBuilder().setUnlink(Unlink.getDefaultInstance()).build());
    succeed(
        CoordinateRequest.newBuilder().setHeartbeat(HeartbeatRequest.getDefaultInstance()).build());
    fail(ErrorCode.NOT_LEADER);
    fail(ErrorCode.NOT_GRANTED);

    assertThat(lines()).singleElement().asString().endsWith(": end_grace: NOT_GRANTED");
  }

  @Test
  void a_failure_is_logged_as_the_caller_sees_it() {
    log.watch(CALLER, END_GRACE, RpcErrors.failed(new NotLeaderException(null)));
    log.watch(CALLER, END_GRACE, RpcErrors.failed(new RejectedExecutionException()));

    assertThat(lines()).singleElement().asString().endsWith(": end_grace: BUSY");
  }

  @Test
  void the_no_op_of_a_restarted_worker_is_not_logged_as_emptying_the_trash() {
    succeed(MutateRequest.newBuilder().setEmptyTrash(EmptyTrash.getDefaultInstance()).build());
    assertThat(lines()).isEmpty();

    succeed(MutateRequest.newBuilder().setEmptyTrash(EmptyTrash.newBuilder().addInodes(7)).build());
    assertThat(lines()).singleElement().asString().endsWith(": empty_trash file_system=0: ok");
  }

  @Test
  void a_repeated_request_is_logged_once_a_minute() {
    for (int second = 0; second < 100; second++) {
      nanos.set(TimeUnit.SECONDS.toNanos(second));
      succeed(END_GRACE);
    }

    assertThat(lines()).hasSize(2);
  }

  @Test
  void batches_with_alternating_results_get_one_line_for_each_result() {
    for (int batch = 0; batch < 50; batch++) {
      succeed(END_GRACE);
      fail(ErrorCode.EEXIST);
    }

    assertThat(lines()).hasSize(2);
  }

  @Test
  void a_line_names_the_users_and_groups_of_a_source() {
    SourceUsers.Builder users = SourceUsers.newBuilder().addUids(1000).addUids(-2).addGids(50);
    succeed(
        CoordinateRequest.newBuilder()
            .setPutSource(PutSourceRequest.newBuilder().setUsers(users))
            .build());

    assertThat(lines())
        .singleElement()
        .asString()
        .endsWith(": put_source uids=1000,4294967294 gids=50: ok");
  }
}
