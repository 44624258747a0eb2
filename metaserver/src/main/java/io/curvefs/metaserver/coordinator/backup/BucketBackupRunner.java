package io.curvefs.metaserver.coordinator.backup;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.backup.BackupSearch;
import io.curvefs.metaserver.backup.BackupThinning;
import io.curvefs.metaserver.backup.BucketBackupRows;
import io.curvefs.metaserver.backup.BucketBackupWriter;
import io.curvefs.metaserver.backup.BucketBackups;
import io.curvefs.metaserver.backup.MetadataSnapshot;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.table.BucketBackupChanges;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.metaserver.gc.ObjectStoreProvider;
import io.curvefs.metaserver.hold.BackupHolds;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.objectstore.BackupHistory;
import io.curvefs.objectstore.BucketOwnership;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.proto.BackUpNowRequest;
import io.curvefs.proto.BackupHold;
import io.curvefs.proto.CompletedBackup;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FoundBackup;
import io.curvefs.proto.ObjectHold;
import io.curvefs.runtime.concurrent.RunningWork;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.RpcMethod;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.LongConsumer;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Writes a file system's backup to its bucket, and deletes obsolete ones. Thread-safe.
 *
 * <p>Invariant: the hold is placed before the view is taken, and replaces the previous backup's
 * hold only after the manifest is durable. The name is recorded as {@link BackupHistory} requires.
 */
public final class BucketBackupRunner implements BucketBackupJob.Runner {
  private static final Logger log = LoggerFactory.getLogger(BucketBackupRunner.class);
  private static final Duration STEP_TIMEOUT = Duration.ofSeconds(20);
  private static final Duration SEARCH_MAX = Duration.ofSeconds(10);

  /** Bounds the memory and the views of concurrent backups. */
  private static final int STREAMS_MAX = 4;

  private final Semaphore streams;
  private final Coordinator coordinator;
  private final ObjectStoreProvider stores;
  private final HeartbeatContent heartbeats;
  private final LeaderClient leaders;
  private final MetadataSnapshot.Source views;
  private final RunningWork running;

  public BucketBackupRunner(
      Coordinator coordinator,
      ObjectStoreProvider stores,
      HeartbeatContent heartbeats,
      LeaderClient leaders,
      MetadataSnapshot.Source views,
      RunningWork running) {
    this.running = running;
    this.coordinator = coordinator;
    this.streams = coordinator.scheduler().newSemaphore(STREAMS_MAX, true);
    this.stores = stores;
    this.heartbeats = heartbeats;
    this.leaders = leaders;
    this.views = views;
  }

  @Override
  public CompletedBackup backUp(
      FileSystem fileSystem, BackUpNowRequest request, LongConsumer rowsWritten)
      throws IOException {
    LeaderTerm term = coordinator.leaderTerm();
    if (term == null) {
      throw leaderChanged();
    }
    RunningWork.Work backup = running.begin(() -> hasSameBucket(fileSystem));
    try (backup) {
      return new Backup(term, fileSystem, request, rowsWritten).run();
    }
  }

  private boolean hasSameBucket(FileSystem row) {
    FileSystem current = coordinator.tables().fileSystem(row.getId());
    return current == null || current.getObjectStore().equals(row.getObjectStore());
  }

  @Override
  public List<FoundBackup> findSameName(FileSystem fileSystem) throws IOException {
    Set<String> present =
        coordinator.tables().fileSystems().stream()
            .map(FileSystem::getUuid)
            .collect(Collectors.toSet());
    long end = coordinator.scheduler().nanoTime() + SEARCH_MAX.toNanos();
    return BackupSearch.named(
        stores.of(fileSystem),
        fileSystem.getName(),
        present,
        () -> coordinator.scheduler().nanoTime() - end < 0);
  }

  @Override
  public boolean keepsOldVersions(FileSystem fileSystem) {
    try {
      return stores.of(fileSystem).keepsOldVersions(ObjectKeys.data(fileSystem.getUuid()));
    } catch (IOException e) {
      return false;
    }
  }

  @Override
  public Optional<String> findHarmfulRule(FileSystem fileSystem) throws IOException {
    return stores.of(fileSystem).findHarmfulRule(ObjectKeys.prefix(fileSystem.getUuid()));
  }

  private Instant now() {
    return Instant.ofEpochMilli(coordinator.scheduler().millis());
  }

  private CoordinateReply call(CoordinateRequest.Builder request) throws IOException {
    return await(
        leaders.call(
            new RaftGroupId(0),
            RpcMethod.COORDINATE,
            request.build(),
            CoordinateReply.class,
            Deadline.in(coordinator.scheduler(), STEP_TIMEOUT)));
  }

  private <T> T await(CompletableFuture<T> step) throws IOException {
    return coordinator.await(step, STEP_TIMEOUT);
  }

  private static IOException leaderChanged() {
    return new IOException("the coordinator's leader has changed");
  }

  private final class Backup {
    private final LeaderTerm term;
    private final FileSystem fileSystem;
    private final BackUpNowRequest request;
    private final LongConsumer rowsWritten;
    private final BucketBackups bucket;
    private final BucketOwnership ownership;

    Backup(
        LeaderTerm term, FileSystem fileSystem, BackUpNowRequest request, LongConsumer rowsWritten)
        throws IOException {
      this.term = term;
      this.request = request;
      this.fileSystem = fileSystem;
      this.rowsWritten = rowsWritten;
      bucket = new BucketBackups(stores.of(fileSystem), fileSystem.getUuid());
      ownership =
          new BucketOwnership(
              bucket.store(), bucket.uuid(), coordinator.tables().cluster().getUuid());
    }

    CompletedBackup run() throws IOException {
      // A broken bucket fails here, before it takes a stream, pauses writers or holds objects.
      ownership.requireNotRevoked();
      ownership.writeHeartbeat(heartbeats.next(fileSystem));
      List<BucketBackups.Listed> existing = bucket.listAll();
      // Leadership is checked after the listing, which therefore has no backup of a later leader.
      FileSystem current = requireCurrent();
      CompletedBackup.Builder recorded = historyOf(current, existing);
      thin(existing);
      List<String> earlier = new ArrayList<>(List.of(BackupHistory.knownUpTo(current)));
      existing.forEach(backup -> earlier.add(backup.name()));
      CompletedBackup completed = writeInTurn(earlier, recorded);
      record(completed);
      return completed;
    }

    /** Returns the row's record of backups, or fails if a later history has not been discarded. */
    private CompletedBackup.Builder historyOf(
        FileSystem current, List<BucketBackups.Listed> existing) throws IOException {
      CompletedBackup.Builder recorded = current.getBucketBackup().toBuilder();
      Optional<String> later =
          existing.stream()
              .filter(
                  backup -> backup.isComplete() && BackupHistory.isLater(backup.name(), current))
              .map(BucketBackups.Listed::name)
              .min(String::compareTo);
      if (later.isPresent() && !request.getKeepThisState()) {
        throw new BucketBackupJob.LaterHistoryException(current, later.get());
      }
      if (request.hasResumedFrom()) {
        recorded.setResumedFrom(request.getResumedFrom());
      } else if (later.isPresent()) {
        recorded.setResumedFrom(BackupHistory.lastKnownTime(current));
      }
      return recorded;
    }

    private void record(CompletedBackup completed) throws IOException {
      CoordinatorChange.Builder change = CoordinatorChange.newBuilder();
      change
          .getUpdateBucketBackupsBuilder()
          .setFileSystem(fileSystem.getId())
          .setCompleted(completed);
      await(coordinator.propose(term, change));
    }

    private void thin(List<BucketBackups.Listed> existing) throws IOException {
      try {
        bucket.delete(BackupThinning.obsolete(existing, now()));
      } catch (ObjectStoreException e) {
        log.warn("cannot delete old backups of '{}': {}", fileSystem.getName(), e.getMessage());
      }
    }

    private CompletedBackup writeInTurn(List<String> earlier, CompletedBackup.Builder recorded)
        throws IOException {
      streams.acquireUninterruptibly(); // every step of the backups ahead has a timeout
      try {
        requireCurrent();
        return write(BucketBackups.nextName(now(), earlier), recorded);
      } finally {
        streams.release();
      }
    }

    private CompletedBackup write(String name, CompletedBackup.Builder recorded)
        throws IOException {
      long begun = coordinator.scheduler().nanoTime();
      try (BackupHolds holds =
              BackupHolds.begin(
                  coordinator.scheduler(),
                  BucketBackupRunner.this::call,
                  ObjectHold.Kind.AUTOMATIC_BACKUP,
                  List.of(fileSystem));
          MetadataSnapshot view = MetadataSnapshot.take(views, BackupHold.Purpose.AUTOMATIC);
          BucketBackupWriter writer =
              new BucketBackupWriter(
                  coordinator.scheduler(), bucket, name, fileSystem.getId(), view.header())) {
        record(recorded.setStarted(name).build());
        if (recorded.hasResumedFrom()) {
          writer.setResumedFrom(recorded.getResumedFrom());
        }
        List<ByteString> prefixes =
            new ArrayList<>(new BucketBackupRows(fileSystem.getId()).prefixes());
        prefixes.add(ByteString.copyFrom(RowKeys.appliedIndex())); // for the hold
        view.read(
            prefixes,
            (group, rows) -> {
              requireCurrent();
              holds.observe(group, rows);
              writer.add(group, rows);
              rowsWritten.accept(writer.rows());
            });
        long bytes = writer.finish();
        ownership.requireNotRevoked();
        // No check can stop the backup after the next one, so every change waits for these steps.
        RunningWork.Work publication = running.begin(() -> false);
        try (publication) {
          requireCurrent();
          holds.complete();
          requireCurrent();
          writer.publish();
          holds.markPublished();
        }
        return recorded
            .setName(name)
            .setTime(view.header().getTime())
            .setBytes(bytes)
            .setMillis(TimeUnit.NANOSECONDS.toMillis(coordinator.scheduler().nanoTime() - begun))
            .build();
      }
    }

    /**
     * Fails unless this server still leads, the file system still owns the same bucket, and backups
     * have not been switched off.
     */
    @CanIgnoreReturnValue
    private FileSystem requireCurrent() throws IOException {
      CoordinatorTables tables = await(coordinator.read());
      if (!term.equals(coordinator.leaderTerm())) {
        throw leaderChanged();
      }
      FileSystem current = tables.fileSystem(fileSystem.getId());
      if (current == null) {
        throw tables.noSuchFileSystem(fileSystem.getName());
      }
      BucketBackupChanges.requireEligible(current);
      if (!current.getObjectStore().equals(fileSystem.getObjectStore())) {
        throw new IOException("the bucket's settings changed during the backup");
      }
      if (current.getBackupIntervalSeconds() == 0 && fileSystem.getBackupIntervalSeconds() != 0) {
        throw new BucketBackupJob.SwitchedOffException();
      }
      return current;
    }
  }
}
