package io.curvefs.metaserver.auth;

import static io.curvefs.metaserver.auth.AuthenticatedServers.await;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.proto.AuthState;
import io.curvefs.proto.BackupRequest;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.proto.GetRouting;
import io.curvefs.proto.Grant;
import io.curvefs.proto.HelloRequest;
import io.curvefs.proto.KeyReply;
import io.curvefs.proto.KeyRequest;
import io.curvefs.proto.KeyStatus;
import io.curvefs.proto.ListTokensRequest;
import io.curvefs.proto.RotationStep;
import io.curvefs.proto.Volume;
import io.curvefs.proto.VolumeStorage;
import io.curvefs.runtime.auth.AccessToken;
import io.curvefs.runtime.auth.ClusterKey;
import io.curvefs.runtime.auth.TokenSource;
import io.curvefs.runtime.auth.TokenSource.Keyring;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.RpcClient;
import io.curvefs.runtime.rpc.RpcMethod;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Instant;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** What the old and the new key can do at each step of a rotation. */
@Timeout(120)
class KeyRotationTest {
  private static final HelloRequest HELLO = HelloRequest.getDefaultInstance();
  private static final KeyRequest FETCH = KeyRequest.getDefaultInstance();

  private final long tomorrow = Instant.now().getEpochSecond() + 24 * 3600;
  @TempDir Path directory;
  private AuthenticatedServers servers;
  private ClusterKey oldKey;
  private ClusterKey newKey;
  private RpcClient oldAdmin;
  private RpcClient newAdmin;

  @BeforeEach
  void start() throws Exception {
    servers = new AuthenticatedServers(directory, 1);
    servers.start(1);
    oldAdmin = servers.admin(1);
    await(() -> status(oldAdmin).getFingerprint().size() > 0);
    oldKey = new ClusterKey(fetch(oldAdmin).getKey());
    newKey = oldKey.successor(new SecureRandom());
    newAdmin = servers.client(admin(newKey));
  }

  @AfterEach
  void stop() {
    servers.close();
  }

  private static AccessToken admin(ClusterKey key) {
    return key.issue(Grant.newBuilder().setId(7 + key.generation()).build(), List.of());
  }

  private AuthState fetch(RpcClient client) throws Exception {
    return ((KeyReply) servers.call(client, 1, RpcMethod.KEY, FETCH)).getState();
  }

  private KeyStatus status(RpcClient client) throws Exception {
    return servers
        .ask(
            client,
            CoordinateRequest.newBuilder().setListTokens(ListTokensRequest.getDefaultInstance()))
        .getKeyStatus();
  }

  private void step(RpcClient client, RotationStep.Builder step) throws Exception {
    servers.call(client, 1, RpcMethod.KEY, KeyRequest.newBuilder().setRotate(step).build());
  }

  private void stage(ClusterKey key) throws Exception {
    step(oldAdmin, RotationStep.newBuilder().setStage(key.material()));
  }

  private void rotate(long until) throws Exception {
    stage(newKey);
    step(newAdmin, RotationStep.newBuilder().setUse(true));
    step(newAdmin, RotationStep.newBuilder().setBeginGrace(until));
    servers.ask(newAdmin, CoordinateRequest.newBuilder().setRecordKey(true));
  }

  private ErrorCode hello(RpcClient client) throws Exception {
    return servers.refusal(client, 1, RpcMethod.HELLO, HELLO);
  }

  private ByteString cacheKey(RpcClient client) throws Exception {
    return servers
        .ask(
            client,
            CoordinateRequest.newBuilder()
                .setGetRouting(GetRouting.newBuilder().setFileSystem("train")))
        .getRouting()
        .getCacheKey();
  }

  @Test
  @Tag("extended")
  void an_old_token_never_obtains_the_new_key_or_a_token_for_it() throws Exception {
    ClusterKey abandoned = oldKey.successor(new SecureRandom());
    RpcClient ofAbandoned = servers.client(admin(abandoned));
    stage(abandoned);
    assertThat(hello(ofAbandoned)).isNull();
    stage(newKey);
    assertThat(hello(ofAbandoned)).isEqualTo(ErrorCode.BAD_TOKEN);
    assertThat(fetch(oldAdmin).hasStaged()).isFalse();

    step(newAdmin, RotationStep.newBuilder().setUse(true));
    assertThat(servers.refusal(oldAdmin, 1, RpcMethod.KEY, FETCH)).isEqualTo(ErrorCode.NOT_GRANTED);
    assertThatThrownBy(() -> servers.create(oldAdmin, Grant.newBuilder().setId(1)))
        .hasMessageContaining("has not finished");

    step(newAdmin, RotationStep.newBuilder().setBeginGrace(tomorrow));
    step(newAdmin, RotationStep.newBuilder().setBeginGrace(tomorrow + 1));
    servers.ask(newAdmin, CoordinateRequest.newBuilder().setRecordKey(true));
    servers.stop(1);
    servers.start(1);

    RpcClient old = servers.client(admin(oldKey));
    assertThat(status(old).getOldTokensUntil()).isEqualTo(tomorrow);
    assertThat(servers.refusal(old, 1, RpcMethod.BACKUP, BackupRequest.getDefaultInstance()))
        .isEqualTo(ErrorCode.NOT_GRANTED);
    assertThatThrownBy(() -> fetch(old)).hasMessageContaining("before the cluster key was rotated");
    assertThatThrownBy(() -> servers.create(old, Grant.newBuilder().setId(1)))
        .hasMessageContaining("not an admin token any more");
    assertThatThrownBy(() -> step(old, RotationStep.newBuilder().setBeginGrace(tomorrow + 1)))
        .hasMessageContaining("not an admin token any more");
    assertThat(servers.create(servers.admin(1), Grant.newBuilder().setId(1)).cluster())
        .isEqualTo(newKey.fingerprint());
  }

  @Test
  void ending_the_period_rejects_old_tokens_and_replaces_the_cache_key() throws Exception {
    Volume.Builder volume =
        Volume.newBuilder()
            .setNumber(1)
            .setUuid(UUID.randomUUID().toString())
            .setUri("nbd://unused")
            .setBlocks(1 << 20)
            .setPoolSet("ssd");
    servers.ask(
        oldAdmin,
        CoordinateRequest.newBuilder()
            .setCreateFs(
                CreateFsRequest.newBuilder()
                    .setName("train")
                    .setUuid(UUID.randomUUID().toString())
                    .setVolumeStorage(
                        VolumeStorage.newBuilder()
                            .addVolumes(volume)
                            .setPoolSet("ssd")
                            .setQuarantineSeconds(60))));
    RpcClient old = servers.client(admin(oldKey));
    ByteString before = cacheKey(old);
    rotate(tomorrow);
    assertThat(List.of(cacheKey(old), cacheKey(newAdmin))).containsOnly(before);

    servers.ask(newAdmin, CoordinateRequest.newBuilder().setEndGrace(true));
    servers.ask(newAdmin, CoordinateRequest.newBuilder().setRecordKey(true)); // a late retry

    assertThat(status(newAdmin).getOldTokensUntil()).isZero();
    assertThat(cacheKey(newAdmin)).hasSize(32).isNotEqualTo(before);
    await(() -> hello(old) != null);
    assertThat(hello(servers.client(admin(oldKey)))).isEqualTo(ErrorCode.BAD_TOKEN);
    AccessToken relabelled =
        new AccessToken(
            admin(oldKey).content().toBuilder().setCluster(newKey.fingerprint()).build());
    assertThat(hello(servers.client(relabelled))).isEqualTo(ErrorCode.BAD_TOKEN);
  }

  @Test
  void the_period_ends_by_itself() throws Exception {
    RpcClient old = servers.client(admin(oldKey));
    assertThat(hello(old)).isNull();
    rotate(Instant.now().getEpochSecond() + 1);

    await(() -> !fetch(newAdmin).getKey().hasPrevious());

    assertThat(status(newAdmin).getOldTokensUntil()).isZero();
    assertThat(hello(old)).isEqualTo(ErrorCode.BAD_TOKEN);
  }

  @Test
  @Tag("extended")
  void a_client_rejects_the_old_key_once_it_has_a_new_token_that_is_as_good() throws Exception {
    Path file = directory.resolve("tokens");
    Grant.Builder train = Grant.newBuilder().setId(1).setFileSystem(1).setFileSystemName("train");
    Keyring.append(file, oldKey.issue(train.build(), List.of()), "old");
    ClientCredentials credentials = ClientCredentials.of(new TokenSource.FileSource(file), "train");
    RpcClient mount = servers.client(credentials);
    assertThat(hello(mount)).isNull();

    Keyring.append(
        file, newKey.issue(train.clone().setFileSystemName("other").build(), List.of()), "other");
    Keyring.append(
        file, newKey.issue(train.clone().setReadOnly(true).build(), List.of()), "read-only");
    credentials.reload();
    assertThat(hello(mount)).isNull();

    Keyring.append(file, newKey.issue(train.build(), List.of()), "new");
    credentials.reload();
    RpcClient fresh =
        servers.client(ClientCredentials.of(new TokenSource.FileSource(file), "train"));
    for (RpcClient client : List.of(mount, fresh)) { // the server has only the old key
      assertThatThrownBy(() -> servers.call(client, 1, RpcMethod.HELLO, HELLO))
          .hasMessageContaining("presents a cluster key that was replaced");
    }

    rotate(tomorrow);
    assertThat(hello(mount)).isNull();
    assertThat(hello(fresh)).isNull();
  }
}
