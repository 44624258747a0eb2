package io.curvefs.metaserver.testing;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.group.PartitionPlacement;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.VolumeStorage;
import io.curvefs.slice.FormatVersion;
import org.jspecify.annotations.Nullable;

/**
 * All partitions are in group 1, and nothing that is removed is kept.
 *
 * @param volumes of each file system; null: files are in an object store
 */
public record OneGroup(@Nullable VolumeStorage volumes) implements PartitionPlacement {
  @Override
  public RaftGroupId groupOf(int fileSystem, int partition) {
    return new RaftGroupId(1);
  }

  @Override
  public int choosePartition(int fileSystem, double draw) {
    return 0;
  }

  @Override
  public @Nullable VolumeStorage volumes(int fileSystem) {
    return volumes;
  }

  @Override
  public int trashSeconds(int fileSystem) {
    return 0;
  }

  @Override
  public long smallWritesEpoch(int fileSystem, RaftGroupId group) {
    return 1;
  }

  @Override
  public int formatVersion() {
    return FormatVersion.CURRENT;
  }

  @Override
  public FileSystem fileSystem(int id) {
    return FileSystem.newBuilder().setId(id).addPartitionGroups(1).build();
  }
}
