package io.curvefs.client.meta.session;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.meta.session.FileLockRecord.HandleLock;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.posix.LockList;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.LockDelegation;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Restores the file locks of earlier workers, with their claims and fences, before anything can
 * change a file. Sends a request only for a file that was delegated, or whose lock change was in
 * flight. Thread-safe.
 *
 * <p>If a worker dies between a grant and its reply and the session then expires, the resent
 * request fails with EIO if another host has taken the lock.
 */
final class InheritedLocks {
  @GuardedBy("this")
  private final List<LockedFile> files = new ArrayList<>();

  /** Restores the locks. The outcome of every inherited mutation must be final. */
  synchronized void restore(MetaClient meta) throws ErrorCodeException {
    Map<InodeId, List<HeldFileLocks>> claimsByFile = new HashMap<>();
    meta.state().inherited(RecordKind.LOCK_CLAIM).stream()
        .map(HeldFileLocks::new)
        .sorted(Comparator.comparingInt(claim -> claim.first().value()))
        .forEach(
            claim -> claimsByFile.computeIfAbsent(claim.file(), f -> new ArrayList<>()).add(claim));
    Collection<FileLockRecord> records = FileLockRecord.inherit(meta.state());
    for (StateRecord delegation : meta.state().inherited(RecordKind.LOCK_DELEGATION)) {
      InodeId file = new InodeId(delegation.get(0));
      returnDelegation(meta, delegation, claimsByFile.getOrDefault(file, List.of()), records);
    }
    for (FileLockRecord saved : records) {
      List<HeldFileLocks> claims =
          new ArrayList<>(claimsByFile.getOrDefault(saved.inode(), List.of()));
      claimsByFile.remove(saved.inode());
      discardUnused(claims, saved);
      HandleLock pending = saved.pending();
      if (pending != null) {
        resolve(meta, saved, pending, claims);
        discardUnused(claims, saved);
      }
      if (!saved.held().isEmpty()) {
        meta.mutations().fence(saved.inode(), HeldFileLocks.fenceOf(saved.locks(), claims));
        claims.forEach(meta.reclaimer()::add);
        files.add(new LockedFile(claims, saved));
      }
    }
    claimsByFile.values().forEach(unused -> unused.forEach(HeldFileLocks::discard));
  }

  /** Afterwards the metaservers have the saved locks, as if there had been no delegation. */
  private static void returnDelegation(
      MetaClient meta,
      StateRecord delegation,
      List<HeldFileLocks> claims,
      Collection<FileLockRecord> records)
      throws ErrorCodeException {
    InodeId file = new InodeId(delegation.get(0));
    HeldFileLocks claim = claims.stream().filter(one -> !one.isLost()).findAny().orElse(null);
    LockDelegation.Builder returned = LockDelegation.newBuilder().setId(delegation.get(1));
    records.stream()
        .filter(saved -> saved.inode().equals(file))
        .flatMap(saved -> saved.locks().stream())
        .filter(lock -> claim != null && claim.includes(lock))
        .forEach(returned::addLocks);
    if (LockDelegationReturn.run(meta, file, claim, returned.build())) {
      delegation.remove();
    }
  }

  synchronized List<LockedFile> take() {
    List<LockedFile> taken = List.copyOf(files);
    files.clear();
    return taken;
  }

  private static void discardUnused(List<HeldFileLocks> claims, FileLockRecord saved) {
    for (HeldFileLocks claim : List.copyOf(claims)) {
      if (saved.locks().stream().noneMatch(claim::includes)) {
        claims.remove(claim);
        claim.discard();
      }
    }
  }

  /** The locks that the metaservers have for a session on one file. */
  private record SessionLocks(SessionId session, List<FileLock> locks) {
    /** Whether they already reflect a change. If they are lost, that holds for any unlock. */
    boolean reflect(FileLock change) {
      FileLock own = change.toBuilder().setSession(session.value()).build();
      return withoutPids(LockList.with(locks, own)).equals(withoutPids(locks));
    }

    private static Set<FileLock> withoutPids(List<FileLock> locks) {
      return locks.stream()
          .map(lock -> lock.toBuilder().clearPid().build())
          .collect(Collectors.toSet());
    }
  }

  /**
   * Adds a change that was in flight to the record if the metaservers have applied it. The resent
   * request cannot be relied on for that: it may be interrupted or fail with the worker.
   */
  private static void resolve(
      MetaClient meta, FileLockRecord saved, HandleLock pending, List<HeldFileLocks> claims)
      throws ErrorCodeException {
    FileLock change = pending.lock();
    SessionLocks current = fetch(meta, saved.inode(), claims);
    if (!current.reflect(change)) {
      saved.save(saved.held(), null);
      return;
    }
    List<FileLock> before = saved.locks();
    int claim =
        before.stream()
            .filter(lock -> haveSameOwner(lock, change))
            .map(FileLock::getSession)
            .findAny()
            .orElseGet(
                () -> liveClaim(meta, saved.inode(), current.session, claims).first().value());
    List<HandleLock> after = new ArrayList<>();
    for (FileLock lock : LockList.with(before, change.toBuilder().setSession(claim).build())) {
      after.add(
          haveSameOwner(lock, change)
              ? new HandleLock(lock, pending.handle())
              : saved.held().get(before.indexOf(lock)));
    }
    saved.save(after, null);
  }

  private static boolean haveSameOwner(FileLock one, FileLock other) {
    return one.getOwner() == other.getOwner() && one.getFlock() == other.getFlock();
  }

  private static HeldFileLocks liveClaim(
      MetaClient meta, InodeId file, SessionId session, List<HeldFileLocks> claims) {
    if (claims.isEmpty() || claims.get(claims.size() - 1).isLost()) {
      claims.add(new HeldFileLocks(meta.state(), file, session));
    }
    return claims.get(claims.size() - 1);
  }

  /** Fetches the current session's locks, after it has reclaimed those of an expired one. */
  private static SessionLocks fetch(MetaClient meta, InodeId file, List<HeldFileLocks> claims)
      throws ErrorCodeException {
    while (true) {
      SessionId session = meta.session();
      for (HeldFileLocks claim : claims) {
        meta.mutations().holds(claim, meta.mutations().deadline());
      }
      List<FileLock> all = meta.reads().locksOf(file);
      if (meta.space().isCurrent(session)) {
        return new SessionLocks(
            session, all.stream().filter(lock -> lock.getSession() == session.value()).toList());
      }
    }
  }
}
