package io.curvefs.metaserver.group;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.VolumeStorage;
import org.jspecify.annotations.Nullable;

/** This server's current view of which group holds each partition. Thread-safe. */
public interface PartitionPlacement {
  /**
   * The group that holds a partition.
   *
   * @throws ErrorCodeException BUSY when this server does not know the file system or the partition
   *     (yet)
   */
  RaftGroupId groupOf(int fileSystem, int partition) throws ErrorCodeException;

  /**
   * Chooses a partition for a new directory, favoring emptier ones.
   *
   * @param draw uniformly distributed from 0 to 1
   * @throws ErrorCodeException BUSY when this server does not know the file system (yet)
   */
  int choosePartition(int fileSystem, double draw) throws ErrorCodeException;

  /**
   * Returns the volumes of a file system.
   *
   * @return null if its file data is in an object store
   * @throws ErrorCodeException BUSY when this server does not know the file system (yet)
   */
  @Nullable VolumeStorage volumes(int fileSystem) throws ErrorCodeException;

  /**
   * Returns the file system's trash retention in seconds, or 0 if the trash is disabled.
   *
   * @throws ErrorCodeException BUSY when this server does not know the file system (yet)
   */
  int trashSeconds(int fileSystem) throws ErrorCodeException;

  /**
   * Returns the epoch in which a group may accept inline blocks, or 0 if it may not. The epoch may
   * have ended, which only {@code SmallWritesFence} can tell.
   */
  long smallWritesEpoch(int fileSystem, RaftGroupId group);

  /** Returns {@code Cluster.format_version}. A mount may learn of a raise before this server. */
  int formatVersion();

  /**
   * Returns a file system's settings and groups.
   *
   * @throws ErrorCodeException BUSY when this server does not know the file system (yet)
   */
  FileSystem fileSystem(int id) throws ErrorCodeException;
}
