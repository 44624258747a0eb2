package io.curvefs.metaserver.backup;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.store.ReplicaRowStore;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.SharedRocksDbMemory;
import io.curvefs.proto.BackupHeader;
import io.curvefs.proto.BackupRow;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.rpc.HostPort;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DataDirectoryRestorerTest {
  @Test
  void all_servers_are_known_before_they_have_started(@TempDir Path root) throws Exception {
    BackupHeader header = BackupHeader.newBuilder().setClusterUuid("u").addGroups(0).build();
    ByteArrayOutputStream file = new ByteArrayOutputStream();
    BackupWriter writer = new BackupWriter(file, header);
    GroupInfo group = GroupInfo.newBuilder().setId(1).addServers(9).build();
    writer.add(
        0,
        List.of(
            BackupRow.newBuilder()
                .setKey(ByteString.copyFrom(RowKeys.group(1)))
                .setValue(group.toByteString())
                .build()));
    writer.end();
    Path data = root.resolve("data");
    DataDirectoryRestorer.write(
        new BackupReader(new ByteArrayInputStream(file.toByteArray()), "f"), data, read -> {});
    assertThat(Files.getPosixFilePermissions(data.resolve("restored")))
        .isEqualTo(PosixFilePermissions.fromString("rwx------"));
    HostPort first = new HostPort("one", 6701);
    HostPort second = new HostPort("two", 6701);
    HostPort third = new HostPort("three", 6701);
    DataDirectoryRestorer.adopt(
        data,
        (RaftGroupId id) -> data.resolve("groups").resolve(id.toString()),
        new TreeMap<>(Map.of(1, first, 2, second, 3, third)));

    try (SharedRocksDbMemory resources = new SharedRocksDbMemory(1 << 20, 1 << 20);
        ReplicaRowStore store =
            ReplicaRowStore.open(data.resolve("restored/0"), resources, damage -> {})) {
      assertThat(store.scan(RowKeys.servers(), null, 9))
          .extracting(row -> RowView.parse(row.value(), ServerInfo.parser()))
          .extracting(server -> server.getId() + "=" + server.getHost() + ":" + server.getPort())
          .containsExactly("1=one:6700", "2=two:6700", "3=three:6700");
    }
  }
}
