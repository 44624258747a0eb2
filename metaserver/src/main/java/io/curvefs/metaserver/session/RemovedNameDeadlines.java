package io.curvefs.metaserver.session;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.session.KernelNameDeadlines.Deadlines;
import io.curvefs.proto.Effect;
import io.curvefs.proto.InsertDentry;
import io.curvefs.proto.InsertEntries;
import io.curvefs.proto.NewEntry;
import io.curvefs.proto.RemoveDentry;
import io.curvefs.proto.ReplaceDentry;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Tracks, for one leader term, the names that a session removes or replaces while its own kernel
 * has them pinned. That kernel resolves such a name until it gets the reply, and a later change to
 * the name no longer involves the former inode, so {@link KernelNameDeadlines} does not delay it.
 *
 * <p>Invariant: once a session's removal of a name is applied, no other session changes that name
 * before the pin has expired. The removal's request carries the deadline, which is recorded before
 * it is proposed, so this depends neither on a lease nor on the session's survival. A new leader
 * proposes nothing before the sessions have reported what is left of their deadlines, or their
 * leases have expired. Thread-safe.
 */
public final class RemovedNameDeadlines {
  /** The child of a name that does not exist. */
  private static final long NO_CHILD = 0;

  private final LongSupplier nanoTime;
  private final Consumer<SessionId> onDelay;

  /** Each session's last removal of a name. The names are in the order of their last removal. */
  @GuardedBy("this")
  private final Map<Name, List<Removal>> byName = new LinkedHashMap<>();

  /** For the removals that earlier leaders may have applied. */
  @GuardedBy("this")
  private final Deadlines anyName;

  private record Name(int fileSystem, long parent, ByteString name) {}

  private record Removal(int session, long child, long deadline) {}

  /** A name that an effect changes, and the child that it has before that change. */
  private record NameChange(Name name, long child) {}

  /**
   * @param onDelay told of a session for whose pin a change must wait; must not block
   */
  public RemovedNameDeadlines(LongSupplier nanoTime, Consumer<SessionId> onDelay) {
    this.onDelay = onDelay;
    this.nanoTime = nanoTime;
    this.anyName = new Deadlines(nanoTime.getAsLong());
  }

  /**
   * Records the names that effects remove or replace. Call it before they are proposed.
   *
   * @param millis how long the session's kernel may still resolve those names
   */
  public void add(SessionId session, int fileSystem, List<Effect> effects, int millis) {
    if (millis <= 0) {
      return;
    }
    synchronized (this) {
      long now = nanoTime.getAsLong();
      for (NameChange change : changesOf(fileSystem, effects)) {
        if (change.child != NO_CHILD) {
          add(
              change.name,
              new Removal(session.value(), change.child, now + KernelNameDeadlines.nanos(millis)));
        }
      }
      dropExpired(now);
    }
  }

  @GuardedBy("this")
  private void add(Name name, Removal removal) {
    List<Removal> removals = new ArrayList<>(1);
    long now = nanoTime.getAsLong();
    for (Removal earlier : Objects.requireNonNullElse(byName.remove(name), List.<Removal>of())) {
      if (earlier.session != removal.session && earlier.deadline - now > 0) {
        removals.add(earlier);
      }
    }
    removals.add(removal);
    byName.put(name, removals);
  }

  /** Records a report to a new leader, which does not know what the session has removed. */
  public synchronized void addForAllNames(SessionId session, int millis) {
    anyName.add(session.value(), nanoTime.getAsLong() + KernelNameDeadlines.nanos(millis));
  }

  /**
   * Returns how long effects must wait before they are proposed. Effects that still expect the
   * former child compete with its removal and do not wait here, so two removals never wait for each
   * other.
   *
   * @param changer the requesting session; null if unknown
   */
  public synchronized long nanosLeft(
      int fileSystem, List<Effect> effects, @Nullable SessionId changer) {
    int session = changer == null ? 0 : changer.value();
    long now = nanoTime.getAsLong();
    long ofAnyName = Math.max(0, anyName.except(session) - now);
    dropExpired(now);
    if (ofAnyName == 0 && byName.isEmpty()) {
      return 0;
    }
    long left = 0;
    for (NameChange change : changesOf(fileSystem, effects)) {
      left = Math.max(left, ofAnyName);
      for (Removal removal : byName.getOrDefault(change.name, List.of())) {
        if (removal.session != session
            && removal.child != change.child
            && removal.deadline - now > 0) {
          onDelay.accept(new SessionId(removal.session));
          left = Math.max(left, removal.deadline - now);
        }
      }
    }
    return left;
  }

  @GuardedBy("this")
  private void dropExpired(long now) {
    Iterator<List<Removal>> oldest = byName.values().iterator();
    while (oldest.hasNext() && oldest.next().stream().allMatch(each -> each.deadline - now <= 0)) {
      oldest.remove();
    }
  }

  private static List<NameChange> changesOf(int fileSystem, List<Effect> effects) {
    List<NameChange> changes = new ArrayList<>();
    for (Effect effect : effects) {
      if (effect.hasRemoveDentry()) {
        RemoveDentry remove = effect.getRemoveDentry();
        changes.add(
            new NameChange(
                new Name(fileSystem, remove.getParent(), remove.getName()), remove.getChild()));
      } else if (effect.hasReplaceDentry()) {
        ReplaceDentry replace = effect.getReplaceDentry();
        changes.add(
            new NameChange(
                new Name(fileSystem, replace.getParent(), replace.getName()),
                replace.getOldChild()));
      } else if (effect.hasInsertDentry()) {
        InsertDentry insert = effect.getInsertDentry();
        changes.add(
            new NameChange(new Name(fileSystem, insert.getParent(), insert.getName()), NO_CHILD));
      } else if (effect.hasInsertEntries()) {
        InsertEntries insert = effect.getInsertEntries();
        for (NewEntry entry : insert.getEntriesList()) {
          changes.add(
              new NameChange(new Name(fileSystem, insert.getParent(), entry.getName()), NO_CHILD));
        }
      }
    }
    return changes;
  }
}
