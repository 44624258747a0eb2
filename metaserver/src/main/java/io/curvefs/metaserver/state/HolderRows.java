package io.curvefs.metaserver.state;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.Absence;
import io.curvefs.proto.AbsentHolder;
import io.curvefs.proto.ChangeHolders;
import io.curvefs.proto.ExpireSession;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReleaseHolder;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/**
 * The sessions that have removed files open. A file's row lists its <em>holders</em>, and the
 * tombstone of a session says whether it is <em>absent</em>: it has timed out, and its mount may
 * return. Invariant: an orphan with an absent holder is not reclaimed.
 */
public final class HolderRows {
  /** Bounds the work of a listing. */
  private static final int ORPHANS_MAX = 100_000;

  private HolderRows() {}

  /** Returns null unless a session is absent, and has not been released. */
  public static @Nullable Absence absence(RowView rows, int fileSystem, int session) {
    ExpireSession tombstone = rows.get(RowKeys.expiredSession(session), ExpireSession.parser());
    return tombstone != null
            && tombstone.hasAbsence()
            && !tombstone.getAbsence().getReleasedInList().contains(fileSystem)
        ? tombstone.getAbsence()
        : null;
  }

  /** Returns no holders for a file that does not exist. */
  public static List<Integer> holders(RowView rows, int fileSystem, InodeId id) {
    Inode file = new NamespaceRows(rows, fileSystem).inode(id);
    return file == null ? List.of() : file.getHoldersList();
  }

  public static boolean hasAbsentHolder(RowView rows, int fileSystem, InodeId id) {
    return holders(rows, fileSystem, id).stream()
        .anyMatch(session -> absence(rows, fileSystem, session) != null);
  }

  /** Returns the absent sessions that hold orphans. A file counts for each of its holders. */
  public static List<AbsentHolder> list(RowView rows, int fileSystem) {
    Map<Integer, AbsentHolder.Builder> found = new TreeMap<>();
    NamespaceRows namespace = new NamespaceRows(rows, fileSystem);
    for (RowView.Row row : rows.scan(RowKeys.orphans(fileSystem), null, ORPHANS_MAX)) {
      Inode file = namespace.inode(new InodeId(RowKeys.inodeOf(row.key())));
      if (file == null) {
        continue;
      }
      for (int session : file.getHoldersList()) {
        Absence absence = absence(rows, fileSystem, session);
        if (absence != null) {
          AbsentHolder.Builder holder =
              found.computeIfAbsent(
                  session, id -> AbsentHolder.newBuilder().setSession(id).setAbsence(absence));
          holder.setFiles(holder.getFiles() + 1).setBytes(holder.getBytes() + file.getAllocated());
        }
      }
    }
    return found.values().stream().map(AbsentHolder.Builder::build).toList();
  }

  /** Mounts do not use the holders, so the versions and times stay the same. */
  static void change(WriteSet rows, ChangeHolders change) {
    for (ChangeHolders.File one : change.getFilesList()) {
      Inode file = new NamespaceRows(rows, one.getFileSystem()).inode(new InodeId(one.getInode()));
      if (file != null) {
        Inode.Builder changed = file.toBuilder();
        change(changed, one.getAddedList(), one.getRemovedList());
        rows.put(RowKeys.inode(one.getFileSystem(), one.getInode()), changed);
      }
    }
  }

  static void change(Inode.Builder file, List<Integer> added, List<Integer> removed) {
    Set<Integer> holders = new TreeSet<>(file.getHoldersList());
    holders.addAll(added);
    removed.forEach(holders::remove);
    file.clearHolders().addAllHolders(holders);
  }

  static void release(WriteSet rows, ReleaseHolder release) {
    byte[] key = RowKeys.expiredSession(release.getSession());
    ExpireSession tombstone = rows.get(key, ExpireSession.parser());
    if (tombstone != null && absence(rows, release.getFileSystem(), release.getSession()) != null) {
      ExpireSession.Builder changed = tombstone.toBuilder();
      changed.getAbsenceBuilder().addReleasedIn(release.getFileSystem());
      rows.put(key, changed);
    }
  }

  /**
   * Returns the absence that a tombstone has after an entry. Only the first expiry begins one. The
   * coordinator's, which may come later, knows the host and whether the mount has closed the
   * session.
   */
  static @Nullable Absence afterExpiry(@Nullable ExpireSession tombstone, ExpireSession entry) {
    ExpireSession first = tombstone == null ? entry : tombstone;
    if (entry.getUnmounted() || !first.hasAbsence()) {
      return null;
    }
    String host = entry.getAbsence().getHost();
    return host.isEmpty()
        ? first.getAbsence()
        : first.getAbsence().toBuilder().setHost(host).build();
  }
}
