package io.curvefs.runtime.rpc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.Message;
import com.google.protobuf.TextFormat;
import io.curvefs.proto.BackupRequest;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.DeleteFsRequest;
import io.curvefs.proto.KeyRequest;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Routing;
import io.netty.buffer.ByteBufUtil;
import io.netty.buffer.Unpooled;
import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

@Timeout(60)
class ProtocolVersionTest {
  private static final String STEP = "install the metaservers' release on this host";
  private static final CoordinateRequest DELETE =
      CoordinateRequest.newBuilder().setDeleteFs(DeleteFsRequest.getDefaultInstance()).build();

  private static Message request(RpcMethod method, String text) throws IOException {
    Message.Builder request =
        switch (method) {
          case READ -> ReadRequest.newBuilder();
          case BACKUP -> BackupRequest.newBuilder();
          case KEY -> KeyRequest.newBuilder();
          default -> CoordinateRequest.newBuilder();
        };
    TextFormat.merge(text, request);
    return request.build();
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          COORDINATE | open_session { session { follows_splits: true } } | open_session {}
          COORDINATE | heartbeat { worker { follows_splits: true } }     | heartbeat { worker {} }
          COORDINATE | server_heartbeat { server { protocol: 21 } }      | server_heartbeat { server { protocol: 20 } }
          COORDINATE | join_server { server { protocol: 21 } }           | join_server { server { protocol: 20 } }
          COORDINATE | create_token {} cluster: 1                        | create_token {}
          COORDINATE | balance { kind: SHOW }                            | balance { kind: RUN }
          COORDINATE | balance_limits {}                                 | balance_limits { format_hold: 0 }
          COORDINATE | list_fs {}                                        | put_source {}
          COORDINATE | view {}                                           | change_holds {}
          READ       | open {} knows_pending: true                       | open {}
          READ       | scan_chunks { inode: 2 }                          | scan_chunks { garbage: true }
          READ       | get_shared { except_inode: 2 }                    | get_shared {}
          BACKUP     | hold { purpose: AUTOMATIC }                       | hold {}
          KEY        | ''                                                | put {}
          """)
  void without_a_number_only_requests_that_show_the_previous_release_or_are_harmless_pass(
      RpcMethod method, String admitted, String refused) throws IOException {
    ProtocolVersion.admit(0, request(method, admitted));
    assertThatThrownBy(() -> ProtocolVersion.admit(0, request(method, refused)))
        .hasMessageContaining(STEP);
    ProtocolVersion.admit(ProtocolVersion.CURRENT, request(method, refused));
  }

  @Test
  void a_release_talks_only_to_its_neighbours() throws IOException {
    for (int protocol = ProtocolVersion.PREVIOUS;
        protocol <= ProtocolVersion.CURRENT + 1;
        protocol++) {
      ProtocolVersion.admit(protocol, DELETE);
      ProtocolVersion.requireSupported(Routing.newBuilder().setProtocol(protocol).build());
    }
    assertThatThrownBy(() -> ProtocolVersion.admit(ProtocolVersion.PREVIOUS - 1, DELETE))
        .hasMessageContaining(STEP);
    assertThatThrownBy(() -> ProtocolVersion.admit(ProtocolVersion.CURRENT + 2, DELETE))
        .hasMessageContaining("upgrade the metaservers first");
  }

  @Test
  void a_coordinator_without_a_number_must_show_the_previous_release() throws IOException {
    ProtocolVersion.requireSupported(Routing.newBuilder().setLinkLists(true).build());
    Routing older = Routing.newBuilder().setWriteIntents(true).setFormatVersion(11).build();
    assertThatThrownBy(() -> ProtocolVersion.requireSupported(older))
        .hasMessageContaining("upgrade to 0.9 first, or stop all mounts and metaservers");
  }

  @Test
  void a_refused_frame_reaches_no_handler_and_its_reply_has_the_id_unchanged() throws IOException {
    AtomicInteger handled = new AtomicInteger();
    RpcHandler handler =
        (method, request, deadline) -> {
          handled.incrementAndGet();
          return CompletableFuture.completedFuture(CoordinateReply.getDefaultInstance());
        };
    try (RpcServer server =
            RpcServer.start(
                new HostPort("127.0.0.1", 0), 1, ConnectionAcceptor.unauthenticated(handler));
        Socket socket = new Socket(InetAddress.getLoopbackAddress(), server.port())) {
      assertThat(call(socket, 1)).isEqualTo(RpcFrame.Kind.REFUSAL);
      assertThat(handled).hasValue(0);
      assertThat(call(socket, 22L << 48)).isEqualTo(RpcFrame.Kind.REPLY);
    }
  }

  private static RpcFrame.Kind call(Socket socket, long id) throws IOException {
    RpcFrame request =
        new RpcFrame(id, RpcFrame.Kind.REQUEST, RpcMethod.COORDINATE, 60_000, DELETE);
    socket.getOutputStream().write(ByteBufUtil.getBytes(request.encode(Unpooled::buffer)));
    DataInputStream in = new DataInputStream(socket.getInputStream());
    RpcFrame reply =
        RpcFrame.decode(Unpooled.wrappedBuffer(in.readNBytes(in.readInt())), method -> {});
    assertThat(reply.id()).isEqualTo(id);
    return reply.kind();
  }
}
