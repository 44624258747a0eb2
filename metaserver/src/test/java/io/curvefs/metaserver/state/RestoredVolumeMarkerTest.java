package io.curvefs.metaserver.state;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.metaserver.testing.MemoryRows;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.Cluster;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Partition;
import io.curvefs.proto.Volume;
import io.curvefs.slice.FormatVersion;
import io.curvefs.space.ReuseSlot;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class RestoredVolumeMarkerTest {
  private static final int FILE_SYSTEM = 1;
  private static final byte[] CHUNK = RowKeys.chunk(FILE_SYSTEM, 7, 0);

  private static boolean isLostAfterRestore(int group, int formatVersion) {
    FileSystem.Builder fileSystem = FileSystem.newBuilder().setId(FILE_SYSTEM);
    fileSystem.getVolumeStorageBuilder().addVolumes(Volume.newBuilder().setNumber(1));
    IntStream.rangeClosed(1, ReuseSlot.COUNT + 1).forEach(fileSystem::addPartitionGroups);
    MemoryRows coordinator = new MemoryRows();
    WriteSet changes = new WriteSet(coordinator);
    changes.put(RowKeys.cluster(), Cluster.newBuilder().setFormatVersion(formatVersion));
    changes.put(RowKeys.fileSystem(FILE_SYSTEM), fileSystem);
    coordinator.write(changes);
    MemoryRows rows = new MemoryRows();
    changes = new WriteSet(rows);
    changes.put(RowKeys.partition(FILE_SYSTEM, group - 1), Partition.newBuilder());
    changes.put(CHUNK, Chunk.newBuilder().setAddedAt(5));
    rows.write(changes);

    new RestoredVolumeMarker(Map.of(0, coordinator, group, rows), false).mark(group, rows::write);

    return rows.get(CHUNK, Chunk.parser()).getLost();
  }

  @Test
  void only_a_group_without_a_record_loses_all_its_files() {
    assertThat(isLostAfterRestore(ReuseSlot.COUNT + 1, FormatVersion.PREVIOUS + 1)).isTrue();
    assertThat(isLostAfterRestore(ReuseSlot.COUNT, FormatVersion.PREVIOUS + 1)).isFalse();
    assertThat(isLostAfterRestore(ReuseSlot.COUNT + 1, FormatVersion.PREVIOUS))
        .as("fsck could not make them readable")
        .isFalse();
  }
}
