package io.curvefs.metaserver.server;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.error.ErrorCode;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.store.ReplicaRowStore;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowSnapshot;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.SharedRocksDbMemory;
import io.curvefs.proto.ErrorReply;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.rpc.RpcErrors;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RequestDispatcherTest {
  private static final int MEMORY_BYTES = 8 << 20;
  private static final ServerInfo LEADER = ServerInfo.newBuilder().setId(2).build();

  @Test
  void a_request_whose_replica_closes_is_redirected_to_the_leader(@TempDir Path directory)
      throws IOException {
    try (SharedRocksDbMemory memory = new SharedRocksDbMemory(MEMORY_BYTES, MEMORY_BYTES)) {
      ReplicaRowStore store = ReplicaRowStore.open(directory, memory, damage -> {});
      try (RowSnapshot snapshot = store.snapshot(false)) {
        CompletableFuture<Boolean> barrier = new CompletableFuture<>();
        var waiting = refusal(() -> barrier.thenApply(passed -> read(store)));
        var waitingWithSnapshot = refusal(() -> barrier.thenApply(passed -> read(snapshot)));

        store.close();
        barrier.complete(true);
        var starting = refusal(() -> CompletableFuture.completedFuture(read(store)));

        for (var refusal : List.of(waiting, waitingWithSnapshot, starting)) {
          assertThat(ErrorCode.ofCode(refusal.join().getCode())).isEqualTo(ErrorCode.NOT_LEADER);
          assertThat(refusal.join().getLeader()).isEqualTo(LEADER);
        }
      }
    }
  }

  private static ReadReply read(RowView rows) {
    assertThat(rows.get(RowKeys.session(1))).isNull();
    return ReadReply.getDefaultInstance();
  }

  private static CompletableFuture<ErrorReply> refusal(
      Supplier<CompletableFuture<ReadReply>> work) {
    return RequestDispatcher.withLeaderHint(new RaftGroupId(1), group -> Optional.of(LEADER), work)
        .handle((reply, failure) -> RpcErrors.toMessage(failure));
  }
}
