package io.curvefs.metaserver.coordinator.session;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Session;
import io.curvefs.proto.VanishedMount;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.LongSupplier;
import java.util.function.ToLongFunction;
import java.util.stream.Collectors;

/**
 * The mounts that have not been mounted again since this server expired their sessions, or since
 * they reported a rollback of the metadata. Each stays for a day. Nothing depends on the list, so
 * it is kept only in memory. Thread-safe.
 */
final class VanishedMounts {
  static final int MOUNTS_MAX = 4096;
  private static final Duration KEPT = Duration.ofDays(1);

  private record MountPlace(int fileSystem, String host, String mountPoint) {
    static MountPlace of(Session session) {
      return new MountPlace(session.getFileSystem(), session.getHost(), session.getMountPoint());
    }
  }

  private record Expiry(long nanos, long expiredToken, boolean hasLostHistory) {}

  private final LongSupplier nanoTime;

  /** The oldest first. */
  @GuardedBy("this")
  private final Map<MountPlace, Expiry> expiredAt = new LinkedHashMap<>();

  VanishedMounts(LongSupplier nanoTime) {
    this.nanoTime = nanoTime;
  }

  /**
   * Records expired sessions, except those of commands and those whose place has a live one.
   *
   * @param expiredToken the id of a session's token if that has expired too, and else 0
   */
  synchronized void add(
      List<Session> expired, List<Session> live, ToLongFunction<Session> expiredToken) {
    for (Session session : expired) {
      put(session, new Expiry(nanoTime.getAsLong(), expiredToken.applyAsLong(session), false));
    }
    live.forEach(this::remove);
    trim();
  }

  /** Records a mount that has seen a later state of the metadata, and so opens no session. */
  synchronized void addLost(Session session) {
    put(session, new Expiry(nanoTime.getAsLong(), 0, true));
    trim();
  }

  @GuardedBy("this")
  private void put(Session session, Expiry expiry) {
    if (session.getMountPoint().startsWith("/")) {
      remove(session);
      expiredAt.put(MountPlace.of(session), expiry);
    }
  }

  @GuardedBy("this")
  private void trim() {
    while (expiredAt.size() > MOUNTS_MAX) {
      expiredAt.remove(expiredAt.keySet().iterator().next());
    }
  }

  /** Forgets the mount at the place of a session. */
  synchronized void remove(Session session) {
    expiredAt.remove(MountPlace.of(session));
  }

  /**
   * Returns those of some file systems, the latest first.
   *
   * @param live includes the sessions that another leader has opened meanwhile
   */
  synchronized List<VanishedMount> of(List<FileSystem> fileSystems, List<Session> live) {
    live.forEach(this::remove);
    long now = nanoTime.getAsLong();
    expiredAt.values().removeIf(at -> now - at.nanos >= KEPT.toNanos());
    Map<Integer, String> names =
        fileSystems.stream().collect(Collectors.toMap(FileSystem::getId, FileSystem::getName));
    List<VanishedMount> mounts = new ArrayList<>();
    expiredAt.forEach(
        (place, at) -> {
          String name = names.get(place.fileSystem);
          if (name != null) {
            mounts.add(
                VanishedMount.newBuilder()
                    .setFileSystem(name)
                    .setHost(place.host)
                    .setMountPoint(place.mountPoint)
                    .setAgeSeconds(Duration.ofNanos(now - at.nanos).toSeconds())
                    .setExpiredToken(at.expiredToken)
                    .setHasLostHistory(at.hasLostHistory)
                    .build());
          }
        });
    Collections.reverse(mounts);
    return mounts;
  }
}
