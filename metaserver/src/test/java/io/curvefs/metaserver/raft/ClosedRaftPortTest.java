package io.curvefs.metaserver.raft;

import static org.assertj.core.api.Assertions.assertThat;

import com.alipay.sofa.jraft.error.RemotingException;
import com.alipay.sofa.jraft.rpc.CliRequests;
import com.alipay.sofa.jraft.rpc.RpcClient;
import com.alipay.sofa.jraft.rpc.RpcRequests;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import io.curvefs.metaserver.store.SharedRocksDbMemory;
import io.curvefs.proto.AuthStage;
import io.curvefs.runtime.auth.ClusterKey;
import io.curvefs.runtime.auth.TlsContext;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.RaftPeerAuthenticator;
import io.curvefs.runtime.rpc.testing.FreePorts;
import java.io.IOException;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Every kind of message that JRaft has, sent to the raft port of a closed metaserver. */
@Timeout(120)
class ClosedRaftPortTest {
  private static final ClusterKey KEY = ClusterKey.generate(new SecureRandom());
  private static final int ANSWER_MILLIS_MAX = 20_000;

  @TempDir Path directory;
  private final HostPort address = new HostPort("127.0.0.1", FreePorts.pair());
  private final AtomicReference<AuthStage> closure =
      new AtomicReference<>(AuthStage.AUTH_STAGE_ENFORCED);
  private final SharedRocksDbMemory resources = new SharedRocksDbMemory(8 << 20, 8 << 20);
  private final List<RpcClient> clients = new ArrayList<>();
  private final AtomicReference<TlsContext> serverTls = new AtomicReference<>(TlsContext.of(KEY));
  private RaftHost host;

  @BeforeEach
  void start() throws IOException {
    host =
        new JRaftHost(
            address,
            address,
            new RaftAddresses(),
            new RaftPeerAuthenticator(closure::get, serverTls::get, serverTls::get),
            "test",
            directory,
            resources,
            RaftSettings.DEFAULT,
            why -> {});
  }

  @AfterEach
  void stop() {
    clients.forEach(RpcClient::shutdown);
    host.close();
    resources.close();
  }

  private static List<Message> requests() throws ReflectiveOperationException {
    List<Message> requests = new ArrayList<>();
    for (Class<?> outer : List.of(RpcRequests.class, CliRequests.class)) {
      for (Class<?> type : outer.getDeclaredClasses()) {
        if (type.getSimpleName().endsWith("Request")) {
          requests.add(filled((Message.Builder) type.getMethod("newBuilder").invoke(null)));
        }
      }
    }
    assertThat(requests).hasSizeGreaterThan(15);
    return requests;
  }

  private static Message filled(Message.Builder message) {
    for (FieldDescriptor field : message.getDescriptorForType().getFields()) {
      if (field.isRequired()) {
        boolean isMessage = field.getType() == FieldDescriptor.Type.MESSAGE;
        message.setField(
            field, isMessage ? filled(message.newBuilderForField(field)) : field.getDefaultValue());
      }
    }
    return message.build();
  }

  private RpcClient client(AuthStage own, TlsContext tls) {
    RpcClient client = new AddressedRpcFactory().createRpcClient(null);
    client.init(
        new AddressedRpcFactory.AddressedNodeOptions(
            new RaftAddresses(), new RaftPeerAuthenticator(() -> own, () -> tls, () -> tls)));
    clients.add(client);
    return client;
  }

  /** Of no group that is there: any answer is one too many. */
  private boolean isAnswered(RpcClient client, Message request) throws InterruptedException {
    try {
      return client.invokeSync(JRaftHost.peer(address).getEndpoint(), request, ANSWER_MILLIS_MAX)
          instanceof Message;
    } catch (RemotingException e) {
      return false;
    }
  }

  private static Message ping() {
    return filled(RpcRequests.PingRequest.newBuilder());
  }

  @Test
  @Tag("extended")
  void only_who_has_the_key_is_answered() throws Exception {
    RpcClient member = client(AuthStage.AUTH_STAGE_ENFORCED, TlsContext.of(KEY));
    Map<String, RpcClient> strangers =
        Map.of(
            "without TLS", client(AuthStage.AUTH_STAGE_DISABLED, TlsContext.withoutKey()),
            "without a certificate", client(AuthStage.AUTH_STAGE_ENFORCED, TlsContext.withoutKey()),
            "of another cluster",
                client(
                    AuthStage.AUTH_STAGE_ENFORCED,
                    TlsContext.of(ClusterKey.generate(new SecureRandom()))),
            "with the certificate, but not its key",
                client(
                    AuthStage.AUTH_STAGE_ENFORCED,
                    TlsContext.of(
                        new ClusterKey(
                            ClusterKey.generate(new SecureRandom()).material().toBuilder()
                                .setCertificate(KEY.material().getCertificate())
                                .build()))));
    for (Message request : requests()) {
      String kind = request.getClass().getSimpleName();
      assertThat(isAnswered(member, request)).as("%s of a member", kind).isTrue();
      for (Map.Entry<String, RpcClient> stranger : strangers.entrySet()) {
        assertThat(isAnswered(stranger.getValue(), request))
            .as("%s %s", kind, stranger.getKey())
            .isFalse();
      }
    }
  }

  @Test
  void both_ways_work_until_it_is_closed_and_then_an_earlier_connection_gets_nothing_more()
      throws Exception {
    closure.set(AuthStage.AUTH_STAGE_KEY_INSTALLED);
    RpcClient plain = client(AuthStage.AUTH_STAGE_KEY_INSTALLED, TlsContext.of(KEY));
    RpcClient secure = client(AuthStage.AUTH_STAGE_ENABLING, TlsContext.of(KEY));
    assertThat(isAnswered(plain, ping())).isTrue();
    assertThat(isAnswered(secure, ping())).isTrue();

    closure.set(AuthStage.AUTH_STAGE_ENFORCED);

    assertThat(isAnswered(plain, ping())).isFalse();
    assertThat(isAnswered(secure, ping())).isTrue();
  }

  @Test
  void a_replaced_key_is_rejected_on_open_connections_too() throws Exception {
    ClusterKey next = KEY.successor(new SecureRandom());
    RpcClient old = client(AuthStage.AUTH_STAGE_ENFORCED, TlsContext.of(KEY));
    RpcClient switched = client(AuthStage.AUTH_STAGE_ENFORCED, TlsContext.of(next));
    serverTls.set(TlsContext.of(KEY, next));
    assertThat(isAnswered(old, ping())).isTrue();
    assertThat(isAnswered(switched, ping())).isTrue();

    serverTls.set(TlsContext.of(next));

    assertThat(isAnswered(old, ping())).as("open connection").isFalse();
    assertThat(isAnswered(old, ping())).as("new connection").isFalse();
    assertThat(isAnswered(switched, ping())).isTrue();
  }
}
