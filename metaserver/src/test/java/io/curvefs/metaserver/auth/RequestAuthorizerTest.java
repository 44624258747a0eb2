package io.curvefs.metaserver.auth;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Descriptors.OneofDescriptor;
import com.google.protobuf.Message;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.AuthState;
import io.curvefs.proto.AuthenticateReply;
import io.curvefs.proto.AuthenticateRequest;
import io.curvefs.proto.BackupRequest;
import io.curvefs.proto.CallerIdentity;
import io.curvefs.proto.CloseSessionRequest;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.proto.GetRouting;
import io.curvefs.proto.Grant;
import io.curvefs.proto.HelloReply;
import io.curvefs.proto.HelloRequest;
import io.curvefs.proto.KeepOpenRequest;
import io.curvefs.proto.KeyReply;
import io.curvefs.proto.KeyRequest;
import io.curvefs.proto.ListFsRequest;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.OpenSessionRequest;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.ReconfigureGroupRequest;
import io.curvefs.proto.Routing;
import io.curvefs.proto.ServerInfo;
import io.curvefs.proto.ServerStatsRequest;
import io.curvefs.proto.Session;
import io.curvefs.proto.SharedPollPart;
import io.curvefs.proto.Target;
import io.curvefs.proto.TokenContent;
import io.curvefs.proto.Volume;
import io.curvefs.proto.VolumeStorage;
import io.curvefs.runtime.auth.AccessToken;
import io.curvefs.runtime.auth.ClusterKey;
import io.curvefs.runtime.auth.TokenSource;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.ConnectionAcceptor;
import io.curvefs.runtime.rpc.RpcClient;
import io.curvefs.runtime.rpc.RpcHandler;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.rpc.RpcServer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Every kind of request, as the protocol's descriptors list them, with every kind of token. */
@Timeout(120)
class RequestAuthorizerTest {
  private static final HelloRequest HELLO = HelloRequest.getDefaultInstance();
  private static final int OURS = 1;
  private static final int THEIRS = 2;

  @TempDir static Path directory;
  private static AuthenticatedServers servers;
  private static RpcClient admin;
  private static long ids;

  private record Request(String name, RpcMethod method, Message message) {}

  @BeforeAll
  static void start() throws Exception {
    servers = new AuthenticatedServers(directory, 1);
    servers.start(1);
    admin = servers.admin(1);
    for (String name : List.of("ours", "theirs")) {
      Volume.Builder volume =
          Volume.newBuilder()
              .setNumber(1)
              .setUuid(UUID.randomUUID().toString())
              .setUri("nbd://secret-of-" + name)
              .setBlocks(1 << 20)
              .setPoolSet("ssd");
      servers.ask(
          admin,
          CoordinateRequest.newBuilder()
              .setCreateFs(
                  CreateFsRequest.newBuilder()
                      .setName(name)
                      .setUuid(UUID.randomUUID().toString())
                      .setVolumeStorage(
                          VolumeStorage.newBuilder()
                              .addVolumes(volume)
                              .setPoolSet("ssd")
                              .setQuarantineSeconds(60))));
    }
  }

  @AfterAll
  static void stop() {
    servers.close();
  }

  private static AccessToken token(String fileSystem, boolean readOnly) throws Exception {
    return servers.create(
        admin, Grant.newBuilder().setId(++ids).setFileSystemName(fileSystem).setReadOnly(readOnly));
  }

  private static Message emptyRequest(RpcMethod method) {
    return switch (method) {
      case READ -> ReadRequest.getDefaultInstance();
      case MUTATE -> MutateRequest.getDefaultInstance();
      case KEEP_OPEN -> KeepOpenRequest.getDefaultInstance();
      case PARTICIPATE -> ParticipateRequest.getDefaultInstance();
      case COORDINATE -> CoordinateRequest.getDefaultInstance();
      case HELLO -> HELLO;
      case STATS -> ServerStatsRequest.getDefaultInstance();
      case BACKUP -> BackupRequest.getDefaultInstance();
      case RECONFIGURE_GROUP -> ReconfigureGroupRequest.getDefaultInstance();
      case AUTHENTICATE -> AuthenticateRequest.getDefaultInstance();
      case KEY -> KeyRequest.getDefaultInstance();
    };
  }

  /** Each is about a file system, where it can name one, and claims to be an admin's. */
  private static List<Request> all(int fileSystem, String name, int session) {
    List<Request> requests = new ArrayList<>();
    for (RpcMethod method : RpcMethod.values()) {
      Message.Builder bare = emptyRequest(method).toBuilder();
      FieldDescriptor target = bare.getDescriptorForType().findFieldByName("target");
      if (target != null) {
        bare.setField(
            target,
            Target.newBuilder().setGroup(1).setFileSystem(fileSystem).setSession(session).build());
      }
      if (bare instanceof CoordinateRequest.Builder coordinate) {
        coordinate.setCaller(CallerIdentity.newBuilder().setGrant(Grant.getDefaultInstance()));
      }
      requests.add(new Request(method.name(), method, bare.build()));
      for (OneofDescriptor kinds : bare.getDescriptorForType().getRealOneofs()) {
        for (FieldDescriptor kind : kinds.getFields()) {
          Object value =
              kind.getType() == FieldDescriptor.Type.MESSAGE
                  ? about(bare.newBuilderForField(kind), fileSystem, name, session)
                  : kind.getDefaultValue();
          requests.add(
              new Request(
                  method + " " + kind.getName(),
                  method,
                  bare.clone().setField(kind, value).build()));
        }
      }
    }
    requests.add(
        new Request(
            "KEEP_OPEN shared",
            RpcMethod.KEEP_OPEN,
            KeepOpenRequest.newBuilder()
                .setTarget(Target.newBuilder().setFileSystem(fileSystem).setSession(session))
                .addParts(SharedPollPart.newBuilder().setGroup(1))
                .build()));
    requests.add(
        new Request(
            "KEY put",
            RpcMethod.KEY,
            KeyRequest.newBuilder().setPut(AuthState.getDefaultInstance()).build()));
    requests.add(
        new Request(
            "HELLO as server",
            RpcMethod.HELLO,
            HelloRequest.newBuilder().setServer(ServerInfo.newBuilder().setId(2)).build()));
    assertThat(requests).hasSizeGreaterThan(90);
    return requests;
  }

  private static Message about(Message.Builder kind, int fileSystem, String name, int session) {
    for (FieldDescriptor field : kind.getDescriptorForType().getFields()) {
      boolean isText = field.getType() == FieldDescriptor.Type.STRING;
      if (field.getName().equals("session") && field.getType() == FieldDescriptor.Type.UINT32) {
        kind.setField(field, session);
      } else if (field.getName().equals("file_system")
          || (isText && field.getName().equals("name"))) {
        kind.setField(field, isText ? name : fileSystem);
      }
    }
    return kind.build();
  }

  private static int session(RpcClient client, String fileSystem, boolean readOnly)
      throws Exception {
    return servers
        .ask(
            client,
            CoordinateRequest.newBuilder()
                .setOpenSession(
                    OpenSessionRequest.newBuilder()
                        .setFileSystem(fileSystem)
                        .setSession(Session.newBuilder().setReadOnly(readOnly))))
        .getSession();
  }

  /** Names of the requests that get anything but one of some refusals. */
  private static List<String> passing(
      RpcClient client, List<Request> requests, ErrorCode... refusals) throws Exception {
    List<String> passing = new ArrayList<>();
    for (Request request : requests) {
      if (!Arrays.asList(refusals)
          .contains(servers.refusal(client, 1, request.method(), request.message()))) {
        passing.add(request.name());
      }
    }
    return passing;
  }

  @Test
  @Tag("extended")
  void without_a_token_no_request_gets_anything_with_tls_or_without() throws Exception {
    List<Request> requests = all(OURS, "ours", session(admin, "ours", false));

    assertThat(passing(servers.client(ClientCredentials.none()), requests, ErrorCode.NO_TOKEN))
        .isEmpty();
    assertThat(
            passing(
                servers.client(ClientCredentials.anonymous()),
                requests,
                ErrorCode.NO_TOKEN,
                ErrorCode.BAD_TOKEN))
        .isEmpty();
  }

  @Test
  void one_that_is_forged_expired_or_of_another_cluster_is_told_so() throws Exception {
    TokenContent.Builder forged = token("ours", true).content().toBuilder();
    forged.getSignedBuilder().setGrant(Grant.newBuilder().setId(1).build().toByteString());
    AccessToken expired =
        servers.create(admin, Grant.newBuilder().setId(++ids).setExpires(1_000_000_000));
    AccessToken foreign =
        ClusterKey.generate(new SecureRandom())
            .issue(Grant.newBuilder().setId(1).build(), List.of());

    Map.of(
            new AccessToken(forged.build()),
            "not issued by this cluster",
            expired,
            "has expired (at 2001-09-09T01:46:40Z",
            foreign,
            "belongs to a different cluster")
        .forEach(
            (token, why) ->
                assertThatThrownBy(
                        () -> servers.call(servers.client(token), 1, RpcMethod.HELLO, HELLO))
                    .hasMessageContaining(why)
                    .hasMessageContaining("ask your administrator"));
  }

  @Test
  void who_goes_on_after_a_token_was_refused_gets_nothing() throws Exception {
    AccessToken expired = servers.create(admin, Grant.newBuilder().setId(++ids).setExpires(1));
    RpcClient raw = servers.client(ClientCredentials.anonymous());
    AuthenticateRequest enter =
        AuthenticateRequest.newBuilder().addTokens(expired.content().getSigned()).build();
    CompletableFuture<?> entered =
        raw.call(
            servers.address(1),
            RpcMethod.AUTHENTICATE,
            enter,
            AuthenticateReply.class,
            AuthenticatedServers.BOUND);

    assertThat(servers.refusal(raw, 1, RpcMethod.HELLO, HELLO)).isEqualTo(ErrorCode.NO_TOKEN);
    assertThatThrownBy(entered::join).hasMessageContaining("has expired");
  }

  @Test
  @Tag("extended")
  void revoking_reaches_a_connection_that_is_in_use_and_another_token_in_its_file_is_found()
      throws Exception {
    AccessToken first = token("", false);
    Path file = Files.writeString(directory.resolve("replaced"), first.text());
    RpcClient holder = servers.client(ClientCredentials.of(new TokenSource.FileSource(file), ""));
    assertThat(servers.refusal(holder, 1, RpcMethod.HELLO, HELLO)).isNull();

    servers.ask(admin, CoordinateRequest.newBuilder().setRevokeToken(first.grant().getId()));
    AuthenticatedServers.await(() -> servers.refusal(holder, 1, RpcMethod.HELLO, HELLO) != null);

    assertThat(passing(holder, all(OURS, "ours", 0), ErrorCode.BAD_TOKEN)).isEmpty();
    Files.writeString(file, token("", false).text());
    assertThat(servers.refusal(holder, 1, RpcMethod.HELLO, HELLO)).isNull();
  }

  @Test
  @Tag("extended")
  void no_request_fails_if_the_file_has_another_token_before_the_revocation() throws Exception {
    AccessToken first = token("", false);
    Path file = Files.writeString(directory.resolve("prepared"), first.text());
    RpcClient holder = servers.client(ClientCredentials.of(new TokenSource.FileSource(file), ""));
    RpcClient unprepared = servers.client(first);
    assertThat(servers.refusal(holder, 1, RpcMethod.HELLO, HELLO)).isNull();

    Files.writeString(file, first.text() + "\n" + token("", false).text());
    servers.ask(admin, CoordinateRequest.newBuilder().setRevokeToken(first.grant().getId()));
    AuthenticatedServers.await(
        () -> servers.refusal(unprepared, 1, RpcMethod.HELLO, HELLO) == ErrorCode.BAD_TOKEN);

    assertThat(servers.refusal(holder, 1, RpcMethod.HELLO, HELLO)).isNull();
  }

  @Test
  void views_need_write_access() throws Exception {
    List<Request> requests = all(OURS, "ours", 0);
    requests.removeIf(request -> !request.name().endsWith(" view"));
    ErrorCode[] denied = {ErrorCode.NOT_GRANTED, ErrorCode.EROFS};

    assertThat(passing(servers.client(token("ours", true)), requests, denied)).isEmpty();
    assertThat(passing(servers.client(token("ours", false)), requests, denied)).hasSize(2);
  }

  @Test
  void that_of_a_file_system_gets_nothing_of_another_nor_of_the_cluster() throws Exception {
    RpcClient ours = servers.client(token("ours", false));
    List<Request> requests = all(THEIRS, "theirs", session(admin, "theirs", false));
    requests.removeIf(request -> request.method() == RpcMethod.AUTHENTICATE);

    assertThat(passing(ours, requests, ErrorCode.NOT_GRANTED, ErrorCode.NO_TOKEN))
        .containsExactly("HELLO", "STATS");
    assertThat(
            servers
                .ask(
                    ours,
                    CoordinateRequest.newBuilder().setListFs(ListFsRequest.getDefaultInstance()))
                .getFileSystemsList())
        .extracting(status -> status.getFileSystem().getName())
        .containsExactly("ours");
  }

  @Test
  void of_the_tokens_of_a_host_the_one_that_allows_most_counts_whichever_comes_first()
      throws Exception {
    ClusterKey key =
        new ClusterKey(
            ((KeyReply) servers.call(admin, 1, RpcMethod.KEY, KeyRequest.getDefaultInstance()))
                .getState()
                .getKey());
    AccessToken ofEarlier =
        key.issue(
            Grant.newBuilder().setId(++ids).setFileSystem(OURS).setFileSystemName("theirs").build(),
            List.of());
    AccessToken own = token("theirs", false);

    for (RpcClient host : hosts(ofEarlier, own)) { // a file system of that name was there before
      assertThat(routing(host, "theirs").getFileSystem().getId()).isEqualTo(THEIRS);
    }
    for (RpcClient host : hosts(own, token("", false))) {
      assertThat(servers.refusal(host, 1, RpcMethod.KEY, KeyRequest.getDefaultInstance())).isNull();
    }
  }

  /** Both have both tokens, in one order each. */
  private static List<RpcClient> hosts(AccessToken one, AccessToken other) {
    return List.of(hostOf("theirs", one, other), hostOf("theirs", other, one));
  }

  private static RpcClient hostOf(String fileSystem, AccessToken older, AccessToken newer) {
    String text = older.text() + "\n" + newer.text();
    return servers.client(
        ClientCredentials.of(new TokenSource.TextSource(text, "the test"), fileSystem));
  }

  @Test
  void nor_may_it_speak_for_the_session_of_another() throws Exception {
    List<Request> requests = all(OURS, "ours", session(admin, "theirs", false));
    requests.removeIf(
        request -> request.message().getDescriptorForType().findFieldByName("target") == null);

    assertThat(passing(servers.client(token("ours", false)), requests, ErrorCode.NOT_GRANTED))
        .isEmpty();
  }

  @Test
  void it_gets_the_secrets_of_its_own_with_a_cache_key_that_no_other_has() throws Exception {
    Routing ours = routing(servers.client(token("ours", true)), "ours");

    assertThat(ours.getFileSystem().toString()).contains("secret-of-ours");
    assertThat(ours.getCacheKey())
        .hasSize(32)
        .isNotEqualTo(routing(admin, "ours").getCacheKey())
        .isNotEqualTo(routing(admin, "theirs").getCacheKey());
  }

  private static Routing routing(RpcClient client, String name) throws Exception {
    return servers
        .ask(
            client,
            CoordinateRequest.newBuilder()
                .setGetRouting(GetRouting.newBuilder().setFileSystem(name)))
        .getRouting();
  }

  @Test
  @Tag("extended")
  void one_that_only_reads_changes_nothing() throws Exception {
    RpcClient reader = servers.client(token("", true));
    List<Request> requests = all(OURS, "ours", session(reader, "ours", true));
    requests.removeIf(request -> request.method() == RpcMethod.AUTHENTICATE);

    assertThat(
            passing(reader, requests, ErrorCode.NOT_GRANTED, ErrorCode.EROFS, ErrorCode.NO_TOKEN))
        .containsExactlyInAnyOrder(
            "READ",
            "READ lookup",
            "READ get_inodes",
            "READ list_directory",
            "READ open",
            "READ get_chunks",
            "READ get_xattr",
            "READ list_xattrs",
            "READ get_usage",
            "READ get_files",
            "READ get_versions",
            "READ get_space",
            "READ check_space",
            "READ get_held_space",
            "READ compare_reuse",
            "READ list_trash",
            "READ get_locks",
            "READ get_quotas",
            "READ scan_chunks",
            "READ find_names",
            "READ get_shared",
            "READ get_lost_reply",
            "READ get_contents",
            "READ get_inline_block",
            "READ drain_inline_blocks",
            "READ await_uploads",
            "READ list_pending",
            "READ record_reads", // access times, which read-only mounts update too
            "MUTATE set_lock",
            "MUTATE reclaim_locks",
            "KEEP_OPEN",
            "KEEP_OPEN shared",
            "HELLO",
            "STATS",
            "COORDINATE get_routing",
            "COORDINATE list_fs",
            "COORDINATE heartbeat",
            "COORDINATE watch_settings",
            "COORDINATE close_session",
            "COORDINATE report_lost_history",
            "COORDINATE list_cache_clusters",
            "COORDINATE list_block_groups",
            "COORDINATE balance",
            "COORDINATE list_tokens",
            "COORDINATE list_clients",
            "COORDINATE list_sites",
            "COORDINATE rank_jobs");
    int writer = session(admin, "ours", false);
    assertThatThrownBy(
            () ->
                servers.ask(
                    reader,
                    CoordinateRequest.newBuilder()
                        .setCloseSession(CloseSessionRequest.newBuilder().setSession(writer))))
        .hasMessageContaining("is only for reading everything");
  }

  /** Returns the requests that name a session, and that a read-only token may send for its own. */
  private static List<Request> ofReader(int session) {
    List<String> names =
        List.of(
            "READ open",
            "READ get_locks",
            "MUTATE set_lock",
            "MUTATE reclaim_locks",
            "KEEP_OPEN",
            "KEEP_OPEN shared",
            "COORDINATE heartbeat");
    return all(OURS, "ours", session).stream()
        .filter(one -> names.contains(one.name()))
        .sorted(Comparator.comparing(one -> names.indexOf(one.name())))
        .toList();
  }

  private static List<String> accepted(RpcClient client, List<Request> requests) throws Exception {
    List<String> accepted = new ArrayList<>();
    for (Request request : requests) {
      try {
        servers.call(client, 1, request.method(), request.message());
        accepted.add(request.name());
      } catch (ErrorCodeException e) {
        if (!String.valueOf(e.getMessage()).contains("belongs to another token")) {
          accepted.add(request.name());
        }
      }
    }
    return accepted;
  }

  @Test
  void a_read_only_token_acts_only_for_the_sessions_of_tokens_that_its_client_has()
      throws Exception {
    AccessToken first = token("ours", true);
    AccessToken second = token("ours", true);
    List<Request> requests = ofReader(session(servers.client(first), "ours", true));

    assertThat(accepted(servers.client(second), requests)).isEmpty();
    assertThat(accepted(servers.client(first), requests)).hasSameSizeAs(requests);
    assertThat(accepted(hostOf("ours", first, second), requests)).hasSameSizeAs(requests);
  }

  @Test
  void a_former_token_proves_the_owner_of_a_session_but_allows_nothing() throws Exception {
    AccessToken former = token("ours", false);
    AccessToken current = token("ours", true);
    List<Request> requests = ofReader(session(servers.client(former), "ours", true));
    TokenSource source =
        new TokenSource() {
          @Override
          public List<AccessToken> read() {
            return List.of(current);
          }

          @Override
          public List<AccessToken> formerTokens() {
            return List.of(former);
          }

          @Override
          public String location() {
            return "the test";
          }
        };
    RpcClient mount = servers.client(ClientCredentials.of(source, "ours"));

    assertThat(accepted(mount, requests)).hasSameSizeAs(requests);
    assertThatThrownBy(() -> session(mount, "ours", false)).hasMessageContaining("is read-only");
  }

  @Test
  void a_session_passes_from_a_revoked_token_to_the_next_one_that_renews_it() throws Exception {
    AccessToken revoked = token("ours", true);
    List<Request> requests = ofReader(session(servers.client(revoked), "ours", true));
    RpcClient next = servers.client(token("ours", true));
    servers.ask(admin, CoordinateRequest.newBuilder().setRevokeToken(revoked.grant().getId()));

    assertThat(accepted(next, requests)).containsExactly("COORDINATE heartbeat");
    assertThat(accepted(next, requests)).hasSameSizeAs(requests);
    assertThat(accepted(hostOf("ours", revoked, token("ours", true)), requests)).isEmpty();
  }

  @Test
  void a_server_without_tls_hears_no_request_of_who_was_given_a_token() throws Exception {
    AtomicInteger heard = new AtomicInteger();
    RpcHandler eager =
        (method, request, deadline) -> {
          heard.incrementAndGet();
          return CompletableFuture.completedFuture(HelloReply.getDefaultInstance());
        };
    try (RpcServer other =
        RpcServer.start(servers.address(2), 1, ConnectionAcceptor.unauthenticated(eager))) {
      assertThatThrownBy(
              () -> servers.call(servers.client(token("ours", false)), 2, RpcMethod.HELLO, HELLO))
          .hasMessageContaining(other.port() + " does not use TLS");
    }
    assertThat(heard).hasValue(0);
  }
}
