package io.curvefs.metaserver.raft;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.store.DamagedDataException;
import io.curvefs.metaserver.store.LogEntryApplier;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.RaftPeerAuthenticator;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.LongConsumer;

/** Runs all Raft groups of one process. Thread-safe. */
public interface RaftHost extends AutoCloseable {
  /** Default rate limit for the snapshot data that a server sends and receives. */
  long COPY_BYTES_PER_SECOND = 100 << 20;

  /** Suffix of a group's directory that {@link RaftGroupReplica#derive} has not finished. */
  String PARTIAL_SUFFIX = ".part";

  /**
   * The settings of a host.
   *
   * @param name this server's permanent name in all groups
   * @param listen the address to bind, which may be a wildcard or differ from the one that other
   *     servers connect to
   * @param addresses the addresses of the other servers
   * @param guard authenticates all connections
   * @param cluster part of every group's name on the wire, so that servers of another cluster are
   *     ignored
   * @param logs the directory for the logs of all groups
   * @param fatal receives a one-line message for the operator when a group cannot continue until
   *     the process restarts; must not wait for a group
   */
  record Config(
      HostPort name,
      HostPort listen,
      RaftAddresses addresses,
      RaftPeerAuthenticator guard,
      String cluster,
      Path logs,
      long blockCacheBytes,
      long writeBufferBytes,
      RaftSettings settings,
      Consumer<String> fatal) {}

  /** Starts the host of a server. */
  @FunctionalInterface
  interface Factory {
    /**
     * Fails if the address cannot be bound or the logs cannot be opened, with a {@link
     * DamagedDataException} if they are damaged.
     */
    RaftHost open(Config config) throws IOException;
  }

  /** Returns the format version that this server has recorded. */
  int formatVersion();

  /** See {@link SharedRaftLogStore#recordFormat}. */
  void recordFormat(int version) throws IOException;

  /**
   * Starts this server's replica of a group from its directory.
   *
   * @param initialMembers the members' Raft names, used only if the directory is empty; if there
   *     are none, the replica neither votes nor leads until the group's leader adds it as a member
   * @throws DamagedDataException if the replica has lost state, or cannot verify it
   */
  <O> RaftGroupReplica<O> startGroup(
      RaftGroupId id,
      Path directory,
      List<HostPort> initialMembers,
      LogEntryApplier<O> replica,
      RaftGroupMetrics metrics,
      ReplicaWatcher watcher)
      throws IOException;

  /**
   * Limits the rate of snapshot transfers to and from other servers, including those in progress.
   *
   * @param bytesPerSecond the total for all groups and both directions, or 0 for no limit
   */
  void limitSnapshotRate(long bytesPerSecond);

  /**
   * Deletes the log of a group that was removed from this server. Call it after deleting the
   * group's directory.
   */
  void deleteLog(RaftGroupId group) throws IOException;

  /**
   * Verifies the files of all groups' logs. If they are damaged, this also stops the process, whose
   * next start repairs them.
   *
   * @param onRead gets the size of each verified file. It may pause, or throw to cancel
   */
  void verifyLogs(LongConsumer onRead) throws IOException;

  /** Returns the memory in use for caching the rows of all groups. */
  long blockCacheBytes();

  /** Stops the host, whose replicas must be closed. */
  @Override
  void close();
}
