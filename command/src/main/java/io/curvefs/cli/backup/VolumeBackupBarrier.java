package io.curvefs.cli.backup;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.hold.BackupHolds;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.SyncReuse;
import io.curvefs.proto.SyncReuseReply;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.slice.FormatVersion;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;

/**
 * Precedes a backup's view. It makes the Raft groups record each later overwrite on volumes, and
 * waits until the mounts have ended the write intents that allow overwrites without a record. A
 * restore fails the files under those that remain, so a timeout of that wait is safe.
 */
record VolumeBackupBarrier(AdminClient client, BackupHolds holds) {
  private static final Duration MOUNTS_TIMEOUT = Duration.ofSeconds(30);
  private static final Duration GROUPS_TIMEOUT = Duration.ofMinutes(5);
  private static final Duration PAUSE = Duration.ofMillis(100);

  /** Returns the hosts that still have such intents. */
  Set<String> await(List<FileSystem> fileSystems) throws IOException {
    Deadline mounts = Deadline.in(MOUNTS_TIMEOUT);
    Deadline groups = Deadline.in(GROUPS_TIMEOUT);
    while (true) {
      Set<String> hosts = new TreeSet<>();
      Set<Integer> lagging = new TreeSet<>();
      for (FileSystem fileSystem : fileSystems) {
        if (fileSystem.hasVolumeStorage()) {
          ask(fileSystem, hosts, lagging);
        }
      }
      if (lagging.isEmpty() && (hosts.isEmpty() || mounts.hasPassed())) {
        return hosts;
      }
      if (groups.hasPassed()) {
        throw new IOException(
            "the Raft groups %s have not begun the backup within %d s: check 'curvefs status', and try again"
                .formatted(lagging, GROUPS_TIMEOUT.toSeconds()));
      }
      client.scheduler().pause(PAUSE);
    }
  }

  private void ask(FileSystem fileSystem, Set<String> hosts, Set<Integer> lagging)
      throws IOException {
    SyncReuse begin = SyncReuse.newBuilder().setBeginBackup(holds.idOf(fileSystem.getId())).build();
    try {
      if (client.route(fileSystem.getName(), AdminClient.DEFAULT_TIMEOUT).getFormatVersion()
          <= FormatVersion.PREVIOUS) {
        return;
      }
      for (int group : new TreeSet<>(fileSystem.getPartitionGroupsList())) {
        ReadRequest.Builder request = ReadRequest.newBuilder().setRecordReuse(begin);
        SyncReuseReply reply =
            AdminClient.await(client.read(group, fileSystem, request, AdminClient.DEFAULT_TIMEOUT))
                .getReuse();
        hosts.addAll(reply.getUnreadyHostsList());
        if (reply.getSettling()) {
          lagging.add(group);
        }
      }
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.NO_SUCH_FILE_SYSTEM) { // deleted meanwhile
        throw e;
      }
    }
  }
}
