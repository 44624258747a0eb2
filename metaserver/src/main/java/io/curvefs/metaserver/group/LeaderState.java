package io.curvefs.metaserver.group;

import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.session.AbsentSessions;
import io.curvefs.metaserver.session.ChangeNotices;
import io.curvefs.metaserver.session.InodeChange;
import io.curvefs.metaserver.session.InodeLeaseTable;
import io.curvefs.metaserver.session.KernelNameDeadlines;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.metaserver.session.MergeGrace;
import io.curvefs.metaserver.session.RecallCounters;
import io.curvefs.metaserver.session.RecentChanges;
import io.curvefs.metaserver.session.RecentReads;
import io.curvefs.metaserver.session.RecentRefusals;
import io.curvefs.metaserver.session.RemovedNameDeadlines;
import io.curvefs.metaserver.session.SessionOpenInodeTracker;
import io.curvefs.metaserver.space.FreeBlockAllocator;
import io.curvefs.metaserver.state.ChangedInodes;
import io.curvefs.metaserver.state.FileLockRows;
import io.curvefs.metaserver.state.ReplyCache;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.PreparedTransaction;
import io.curvefs.proto.TransactionId;
import io.curvefs.runtime.time.Scheduler;
import java.nio.ByteBuffer;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.IntPredicate;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** A group leader's in-memory state, which is discarded when the term ends. Thread-safe. */
public final class LeaderState {
  private static final Logger log = LoggerFactory.getLogger(LeaderState.class);
  private static final int SESSIONS_MAX = 1_000_000;
  private static final int UNSETTLED_MAX = 100;

  private static final Comparator<TransactionId> TRANSACTION_ORDER =
      Comparator.comparingInt(TransactionId::getHomeGroup)
          .thenComparingLong(TransactionId::getTerm)
          .thenComparingLong(TransactionId::getNumber);

  private final RaftGroupId group;
  private final long term;
  private final Scheduler clock;
  private final Map<Integer, Integer> versionEpochs = new ConcurrentHashMap<>();
  private final InodeAllocator inodes;
  private final SessionOpenInodeTracker opens;
  private final AbsentSessions absentSessions = new AbsentSessions();
  private final RecentRefusals refusals = new RecentRefusals();
  private final RecentRefusals sentRefusals;
  private final QuotaUpdateOrder quotaUpdates = new QuotaUpdateOrder();
  private final FileLockQueues locks;
  private final LockDelegationRecalls delegations;
  private final InodeLeaseTable leases;
  private final MappedFileRecalls mappedFiles;
  private final ChangeNotices notices;
  private final RecentChanges recentChanges = new RecentChanges();
  private final MergeGrace mergeGrace;
  private final UploadWaiters uploadWaiters = new UploadWaiters();
  private final UploadRequests uploadRequests;
  private final InodeVersionReader versions;
  private final RecentReads recentReads;
  private final ReadBatcher readBatcher;
  private final KernelNameDeadlines kernelNames;
  private final RemovedNameDeadlines removedNames;

  /** The sessions that have not been told yet that their pins have delayed a change. */
  private final Set<SessionId> delayingSessions = ConcurrentHashMap.newKeySet();

  /** Inode changes of prepared transactions. */
  private final Map<TransactionId, List<InodeChange>> prepared = new ConcurrentHashMap<>();

  private final FreeBlockAllocator space;
  private final InlineUploadQueues uploads;
  private final RecentAppends appends;
  private final WriteIntentIndex intents;
  private final BlockDiscardDispatcher discards;
  private final BackupHeldSpace backupSpace = new BackupHeldSpace();
  private final Map<Integer, ReuseRecordDispatcher> reuse = new ConcurrentHashMap<>();
  private final AtomicLong transactionNumbers = new AtomicLong();

  private final CompactionBacklog compactions = new CompactionBacklog();

  /** A chunk of a file in one of the group's file systems. */
  public record TouchedChunk(int fileSystem, InodeId inode, int index) {}

  /**
   * Log indexes of slice reservations that may still be committed. Garbage rows with these numbers
   * must not be collected in this term. In a later term, the rows show their outcome.
   */
  private final Set<Long> unsettledSlices = ConcurrentHashMap.newKeySet();

  /** Transactions that this leader has not yet committed or aborted. */
  private final Set<TransactionId> undecided = ConcurrentHashMap.newKeySet();

  /** The number of attempts to seal the group that are waiting for its transactions to finish. */
  private final AtomicInteger drains = new AtomicInteger();

  /**
   * Initializes the state from the rows.
   *
   * @param mayHaveLeases whether a session may hold a lease from an earlier leader
   */
  LeaderState(
      RaftGroupId group,
      long term,
      RowView rows,
      LeasePeriods periods,
      Predicate<SessionId> mayHaveLeases,
      IntPredicate hasEarlierHistory,
      RecallCounters recalls,
      RecentRefusals sentRefusals,
      Scheduler scheduler) {
    this.group = group;
    this.sentRefusals = sentRefusals;
    sentRefusals.retainSessions(session -> ReplyCache.isAdmitted(rows, session));
    this.term = term;
    this.clock = scheduler;
    this.kernelNames = new KernelNameDeadlines(scheduler::nanoTime, delayingSessions::add);
    this.removedNames = new RemovedNameDeadlines(scheduler::nanoTime, delayingSessions::add);
    this.uploadRequests = new UploadRequests(scheduler::nanoTime);
    this.discards = new BlockDiscardDispatcher(scheduler::nanoTime);
    this.inodes = new InodeAllocator(rows, hasEarlierHistory, scheduler);
    this.locks =
        new FileLockQueues(
            file -> FileLockRows.of(rows, file.fileSystem(), file.inode().value()),
            (delay, task) ->
                scheduler.completeOnTimeout(new CompletableFuture<>(), true, delay).thenRun(task));
    this.delegations = new LockDelegationRecalls(scheduler);
    this.space = new FreeBlockAllocator(rows);
    this.uploads = new InlineUploadQueues(rows);
    this.intents = new WriteIntentIndex(rows);
    this.appends = new RecentAppends(scheduler);
    List<SessionId> sessions =
        rows.scan(RowKeys.sessions(), null, SESSIONS_MAX).stream()
            .map(row -> RowKeys.numberOf(row.key()))
            .filter(session -> ReplyCache.isAdmitted(rows, session))
            .map(SessionId::new)
            .toList();
    this.opens = new SessionOpenInodeTracker(sessions);
    this.leases =
        new InodeLeaseTable(
            term,
            periods,
            sessions.stream().filter(mayHaveLeases).toList(),
            scheduler::nanoTime,
            this::onUnresponsiveSession,
            recalls);
    this.mappedFiles = new MappedFileRecalls(term, rows, leases, scheduler);
    this.notices = new ChangeNotices(term, periods.metadata(), opens, scheduler::nanoTime, recalls);
    byte[] applied = rows.get(RowKeys.appliedIndex());
    long inherited = applied == null ? 0 : ByteBuffer.wrap(applied).getLong();
    this.mergeGrace = new MergeGrace(opens, inherited, scheduler::nanoTime);
    this.versions = new InodeVersionReader(rows, leases);
    this.recentReads = new RecentReads(term, leases, scheduler);
    this.readBatcher = new ReadBatcher(scheduler, versions, recentReads);
    for (RowView.Row row : rows.scan(RowKeys.prepared(), null, Integer.MAX_VALUE)) {
      PreparedTransaction part = row.parse(PreparedTransaction.parser());
      prepared(
          part.getId(),
          leases.begin(part.getFileSystem(), ChangedInodes.of(part.getEffectsList())));
    }
  }

  public long term() {
    return term;
  }

  /**
   * See {@code Mutation.version_epoch}. Each file system has its own, so that a loaded one does not
   * share an epoch with the one that it replaces under the same leader.
   */
  public int versionEpoch(int fileSystem) {
    return versionEpochs.computeIfAbsent(fileSystem, id -> clock.idSeconds());
  }

  public QuotaUpdateOrder quotaUpdates() {
    return quotaUpdates;
  }

  public InodeAllocator inodes() {
    return inodes;
  }

  /** Returns the refusals of this term, also those whose read barrier has yet to pass. */
  public RecentRefusals refusals() {
    return refusals;
  }

  /**
   * Returns the refusals that this server has sent in any term. Each has passed a read barrier, so
   * none rests on the stale rows of a former leader.
   */
  public RecentRefusals sentRefusals() {
    return sentRefusals;
  }

  public SessionOpenInodeTracker opens() {
    return opens;
  }

  private void onUnresponsiveSession(SessionId session) {
    log.warn("group {}: writes were delayed by unresponsive session {}", group, session);
    opens.markUnreported(session);
  }

  public InodeLeaseTable leases() {
    return leases;
  }

  public RecentReads recentReads() {
    return recentReads;
  }

  public ReadBatcher readBatcher() {
    return readBatcher;
  }

  public InodeVersionReader versions() {
    return versions;
  }

  public FileLockQueues locks() {
    return locks;
  }

  public LockDelegationRecalls delegations() {
    return delegations;
  }

  public MappedFileRecalls mappedFiles() {
    return mappedFiles;
  }

  public MergeGrace mergeGrace() {
    return mergeGrace;
  }

  public ChangeNotices notices() {
    return notices;
  }

  public RecentChanges recentChanges() {
    return recentChanges;
  }

  public UploadWaiters uploadWaiters() {
    return uploadWaiters;
  }

  public UploadRequests uploadRequests() {
    return uploadRequests;
  }

  public KernelNameDeadlines kernelNames() {
    return kernelNames;
  }

  public RemovedNameDeadlines removedNames() {
    return removedNames;
  }

  /** Returns whether a session's pins have delayed another session since the last call. */
  public boolean takeHasDelayed(SessionId session) {
    return delayingSessions.remove(session);
  }

  public AbsentSessions absentSessions() {
    return absentSessions;
  }

  /** Removes the leases and open files of an ended session. */
  public void removeSession(SessionId session) {
    // must come first: it may mark the session's open files as uncertain
    leases.removeSession(session);
    opens.removeSession(session);
    refusals.removeSession(session);
    sentRefusals.removeSession(session);
    locks.removeSession(session);
    mappedFiles.removeSession(session);
    notices.removeSession(session);
    delayingSessions.remove(session);
  }

  /**
   * Registers a change that a transaction has prepared or is about to prepare. The change stays in
   * progress until {@link #finished}.
   */
  void prepared(TransactionId transaction, InodeChange change) {
    prepared.merge(
        transaction,
        List.of(change),
        (before, one) -> Stream.concat(before.stream(), one.stream()).toList());
  }

  /** Ends and unregisters a change that the transaction did not prepare after all. */
  void notPrepared(TransactionId transaction, InodeChange change) {
    prepared.computeIfPresent(
        transaction,
        (id, changes) -> {
          if (changes.contains(change)) {
            change.end();
          }
          List<InodeChange> others = changes.stream().filter(one -> one != change).toList();
          return others.isEmpty() ? null : others;
        });
  }

  boolean isPrepared(TransactionId transaction) {
    return prepared.containsKey(transaction);
  }

  public Set<TransactionId> prepared() {
    Set<TransactionId> sorted = new TreeSet<>(TRANSACTION_ORDER);
    sorted.addAll(prepared.keySet());
    return sorted;
  }

  /** Ends the prepared changes of a transaction that has committed or aborted. */
  void finished(TransactionId transaction, boolean committed) {
    List<InodeChange> changes = prepared.remove(transaction);
    if (changes != null) {
      changes.forEach(change -> change.end(committed, 0));
    }
  }

  /** The free space on volumes. */
  public FreeBlockAllocator space() {
    return space;
  }

  /** Blocks whose quarantine has expired and that are being discarded. */
  public BlockDiscardDispatcher discards() {
    return discards;
  }

  public BackupHeldSpace backupSpace() {
    return backupSpace;
  }

  public ReuseRecordDispatcher reuse(int fileSystem) {
    ReuseRecordDispatcher known = reuse.get(fileSystem);
    return known != null
        ? known
        : reuse.computeIfAbsent(
            fileSystem, absent -> new ReuseRecordDispatcher(term, clock::nanoTime));
  }

  /** Returns the reply's fields on write intents, for a request that has been applied. */
  public MutateReply intentReply(MutateRequest request, Outcome outcome, MetadataRaftGroup group) {
    MutateReply reply = intents.onApplied(request, outcome);
    long inode = request.getIntentBasis().getInode();
    if (!request.getPutWriteIntent().getMayOverwrite() || inode <= 0 || !group.recordsReuse()) {
      return reply;
    }
    int fileSystem = request.getTarget().getFileSystem();
    return reply.toBuilder()
        .addAllUnrecordedVolumes(
            reuse(fileSystem)
                .unrecorded(
                    request.getPutWriteIntent(), new InodeId(inode), group.rows(), fileSystem))
        .build();
  }

  public WriteIntentIndex intents() {
    return intents;
  }

  public RecentAppends appends() {
    return appends;
  }

  public InlineUploadQueues uploads() {
    return uploads;
  }

  public CompactionBacklog compactions() {
    return compactions;
  }

  /**
   * Registers a slice that is about to be written and committed.
   *
   * @return false if too many slices are unresolved, in which case the caller must not write it
   */
  public boolean tryMarkUnsettled(long reservation) {
    return unsettledSlices.size() < UNSETTLED_MAX && unsettledSlices.add(reservation);
  }

  /** Unregisters a slice that has been committed or never will be. */
  public void markSettled(long reservation) {
    unsettledSlices.remove(reservation);
  }

  public boolean isUnsettled(long reservation) {
    return unsettledSlices.contains(reservation);
  }

  /**
   * Allocates the ID of a transaction that this leader drives. It is undecided until {@link
   * #decided}.
   */
  public TransactionId beginTransaction() {
    TransactionId id =
        TransactionId.newBuilder()
            .setHomeGroup(group.value())
            .setTerm(term)
            .setNumber(transactionNumbers.incrementAndGet())
            .build();
    undecided.add(id);
    return id;
  }

  /** Records that the transaction's decision is in the rows or will never be written. */
  public void decided(TransactionId id) {
    undecided.remove(id);
  }

  public boolean isUndecided(TransactionId id) {
    return undecided.contains(id);
  }

  /** Keeps new transactions out of the group until {@link #endDrain}. They back off and retry. */
  public void beginDrain() {
    drains.incrementAndGet();
  }

  public void endDrain() {
    drains.decrementAndGet();
  }

  public boolean isDraining() {
    return drains.get() > 0;
  }
}
