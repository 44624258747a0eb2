package io.curvefs.metaserver.group;

import io.curvefs.id.GroupId;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.partition.ChangedInodes;
import io.curvefs.metaserver.partition.Slots;
import io.curvefs.metaserver.session.LeaseTable;
import io.curvefs.metaserver.session.OpenTable;
import io.curvefs.metaserver.space.FreeSpace;
import io.curvefs.metaserver.store.Keys;
import io.curvefs.metaserver.store.View;
import io.curvefs.proto.PreparedTransaction;
import io.curvefs.proto.TransactionId;
import io.curvefs.time.WallClock;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** What the leader of one term knows beyond the rows. Gone with the term. Thread-safe. */
public final class Leadership {
  private static final Logger log = LoggerFactory.getLogger(Leadership.class);
  private static final int SESSIONS_MAX = 1_000_000;
  private static final int TOUCHED_MAX = 10_000;
  private static final int UNSETTLED_MAX = 100;

  private final GroupId group;
  private final long term;
  private final int era = WallClock.SYSTEM.idSeconds();
  private final InodeAllocator inodes;
  private final OpenTable opens;
  private final LeaseTable leases;

  /** Changes of inodes that transactions hold ready. */
  private final Map<TransactionId, List<LeaseTable.Change>> prepared = new ConcurrentHashMap<>();

  private final FreeSpace space;
  private final DiscardOffers discards = new DiscardOffers(System::nanoTime);
  private final AtomicLong transactionNumbers = new AtomicLong();

  /** Chunks that were written to lately and may have become worth compacting. */
  private final Set<TouchedChunk> touched = ConcurrentHashMap.newKeySet();

  /** A chunk of a file in one of the group's file systems. */
  public record TouchedChunk(int fileSystem, InodeId inode, int index) {}

  /**
   * Log indexes that reserved slices which may yet come into use: garbage rows of these numbers
   * must not be collected in this term. In a later one their fate is in the rows.
   */
  private final Set<Long> unsettledSlices = ConcurrentHashMap.newKeySet();

  /** Transactions whose fate this leader has still to decide. */
  private final Set<TransactionId> undecided = ConcurrentHashMap.newKeySet();

  /**
   * @param mayHaveLeases whether a session may have one of an earlier leader
   */
  Leadership(GroupId group, long term, View rows, Predicate<SessionId> mayHaveLeases) {
    this.group = group;
    this.term = term;
    this.inodes = new InodeAllocator(rows);
    this.space = new FreeSpace(rows);
    List<SessionId> sessions =
        rows.scan(Keys.sessions(), null, SESSIONS_MAX).stream()
            .map(row -> Keys.numberOf(row.key()))
            .filter(session -> Slots.isAdmitted(rows, session))
            .map(SessionId::new)
            .toList();
    this.opens = new OpenTable(sessions);
    this.leases =
        new LeaseTable(
            term, sessions.stream().filter(mayHaveLeases).toList(), System::nanoTime, this::silent);
    for (View.Row row : rows.scan(Keys.prepared(), null, Integer.MAX_VALUE)) {
      PreparedTransaction part = View.parse(row.value(), PreparedTransaction.parser());
      prepared(
          part.getId(),
          leases.begin(part.getFileSystem(), ChangedInodes.of(part.getEffectsList())));
    }
  }

  public long term() {
    return term;
  }

  /** See {@code Mutation.era}. */
  public int era() {
    return era;
  }

  public InodeAllocator inodes() {
    return inodes;
  }

  public OpenTable opens() {
    return opens;
  }

  private void silent(SessionId session) {
    log.warn("group {}: writes were delayed by unresponsive session {}", group, session);
    opens.doubt(session);
  }

  public LeaseTable leases() {
    return leases;
  }

  /** The session is over: it holds nothing open, and relies on nothing. */
  public void forget(SessionId session) {
    leases.forget(session); // first: it may cast doubt on what is open
    opens.forget(session);
  }

  /** A transaction holds a change ready, or is about to; it goes on until {@link #finished}. */
  void prepared(TransactionId transaction, LeaseTable.Change change) {
    prepared.merge(
        transaction,
        List.of(change),
        (before, one) -> Stream.concat(before.stream(), one.stream()).toList());
  }

  /** The transaction does not hold that change ready after all. */
  void notPrepared(TransactionId transaction, LeaseTable.Change change) {
    prepared.computeIfPresent(
        transaction,
        (id, changes) -> {
          if (changes.contains(change)) {
            change.end();
          }
          List<LeaseTable.Change> others = changes.stream().filter(one -> one != change).toList();
          return others.isEmpty() ? null : others;
        });
  }

  boolean isPrepared(TransactionId transaction) {
    return prepared.containsKey(transaction);
  }

  /** Transactions that hold something ready in this group. */
  public Set<TransactionId> prepared() {
    return Set.copyOf(prepared.keySet());
  }

  /** A transaction has carried out what it held ready, or let go of it. */
  void finished(TransactionId transaction, boolean committed) {
    List<LeaseTable.Change> changes = prepared.remove(transaction);
    if (changes != null) {
      changes.forEach(change -> change.endTransaction(committed));
    }
  }

  /** The free space on volumes. */
  public FreeSpace space() {
    return space;
  }

  /** Blocks that have rested and are being discarded. */
  public DiscardOffers discards() {
    return discards;
  }

  /** Remembers a chunk that got extents added; forgets it when too many are remembered already. */
  public void touch(TouchedChunk chunk) {
    if (touched.size() < TOUCHED_MAX) {
      touched.add(chunk);
    }
  }

  /** The chunks touched since the last call. */
  public List<TouchedChunk> takeTouched() {
    List<TouchedChunk> taken = new ArrayList<>(touched);
    taken.forEach(touched::remove);
    Collections.shuffle(taken); // who takes more than can be done puts the same ones back
    return taken;
  }

  /**
   * A slice is going to be written and used.
   *
   * @return false when the fate of too many is open: leave it be
   */
  public boolean unsettled(long reservation) {
    return unsettledSlices.size() < UNSETTLED_MAX && unsettledSlices.add(reservation);
  }

  /** The slice is in use by now, or it never will be. */
  public void settled(long reservation) {
    unsettledSlices.remove(reservation);
  }

  public boolean isUnsettled(long reservation) {
    return unsettledSlices.contains(reservation);
  }

  /** Names a transaction that this leader drives; undecided until {@link #decided}. */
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

  /** The transaction's decision is in the rows, or there will never be one. */
  public void decided(TransactionId id) {
    undecided.remove(id);
  }

  public boolean isUndecided(TransactionId id) {
    return undecided.contains(id);
  }
}
