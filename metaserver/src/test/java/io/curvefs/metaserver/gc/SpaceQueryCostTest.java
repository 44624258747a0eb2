package io.curvefs.metaserver.gc;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.error.ErrorCode;
import io.curvefs.metaserver.raft.RaftGroupReplica;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowSnapshot;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.TableSum;
import io.curvefs.metaserver.testing.LocalGroup;
import io.curvefs.metaserver.testing.MemoryBlockGroups;
import io.curvefs.proto.GetDiscards;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.SetAttributes;
import java.lang.reflect.Proxy;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.junit.jupiter.api.Test;

/** Frequent requests scan no table that grows with the volumes or with their history. */
class SpaceQueryCostTest extends SpaceFixture {
  private final Set<Byte> scannedTables = ConcurrentHashMap.newKeySet();

  /** Records the scans of a replica's rows and snapshots. */
  private Object recording(Class<?> type, Object real) {
    return Proxy.newProxyInstance(
        type.getClassLoader(),
        new Class<?>[] {type},
        (proxy, method, arguments) -> {
          if (Set.of("scan", "forEachRow").contains(method.getName())) {
            scannedTables.add(((byte[]) arguments[0])[0]);
          }
          if (method.getName().equals("totals") && real instanceof RowSnapshot) {
            scannedTables.add(((TableSum<?, ?>) arguments[0]).prefix()[0]);
          }
          Object result = method.invoke(real, arguments);
          return result instanceof RowView ? recording(method.getReturnType(), result) : result;
        });
  }

  private boolean hasQuarantined() throws Exception {
    return read(ReadRequest.newBuilder().setGetDiscards(GetDiscards.getDefaultInstance()))
        .getDiscards()
        .getHasQuarantined();
  }

  @Test
  @SuppressWarnings("unchecked") // the proxy forwards to a replica of that type
  void statfs_discard_polls_and_a_full_volume_scan_neither_block_groups_nor_the_quarantine()
      throws Exception {
    use(new MemoryBlockGroups(1, 100));
    long file = create("f");
    commit(file, reserve(file, 100, 100).getReservedList());
    local.restart(
        replica -> (RaftGroupReplica<Outcome>) recording(RaftGroupReplica.class, replica));
    scannedTables.clear();

    assertThat(usage().getUsed()).isEqualTo(100);
    assertThat(hasQuarantined()).isFalse();
    assertRefused(ErrorCode.ENOSPC, () -> reserve(file, 1, 1));
    mutate(
        MutateRequest.newBuilder()
            .setSetAttributes(SetAttributes.newBuilder().setInode(file).setLength(0)));
    assertThat(usage().getQuarantined()).isEqualTo(100);
    assertThat(hasQuarantined()).isTrue();

    assertThat(scannedTables)
        .isNotEmpty()
        .doesNotContain(
            RowKeys.heldBlockGroups()[0], RowKeys.quarantine(LocalGroup.FILE_SYSTEM)[0]);
  }
}
