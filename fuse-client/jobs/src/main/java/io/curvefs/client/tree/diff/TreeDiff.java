package io.curvefs.client.tree.diff;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.MountPoints;
import io.curvefs.client.caller.MountPoints.Access;
import io.curvefs.client.caller.TreeServices;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.bulk.BatchClient;
import io.curvefs.client.meta.bulk.DirectoryPager;
import io.curvefs.client.meta.namespace.SnapshotDirectoryRule;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.tree.TaskGroup;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.TreeJobException;
import io.curvefs.client.tree.snapshot.SnapshotLayout;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeContents;
import io.curvefs.proto.PathChange;
import io.curvefs.proto.SnapshotInfo;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Compares a snapshot with another tree by merging their sorted listings, with the caller's
 * permissions. Pages are compared in parallel, and memory depends only on the depth. Single use.
 */
public final class TreeDiff {
  /** No path within PATH_MAX is deeper. */
  private static final int DEPTH_MAX = 2048;

  private static final Comparator<ByteString> ORDER =
      ByteString.unsignedLexicographicalComparator();

  private final TreeServices mount;
  private final BatchClient batches;
  private final TreeJobContext job;
  private final InodeComparison comparison;
  private final Visitor visitor;

  /** What either tree lacks because it is a snapshot, and another mount covered the entry. */
  private SnapshotInfo omitted = SnapshotInfo.getDefaultInstance();

  /**
   * One path in both trees.
   *
   * @param parent null for the top
   * @param saved the inode in the snapshot
   * @param current the inode in the other tree
   * @param change MODIFIED also if the types differ
   */
  public record PathPair(
      @Nullable PathPair parent,
      ByteString name,
      @Nullable InodeContents saved,
      @Nullable InodeContents current,
      PathChange.Kind change) {
    public ByteString path() {
      return parent == null ? ByteString.EMPTY : parent.pathOf(name);
    }

    ByteString pathOf(ByteString entry) {
      return FileNameCodec.join(path(), entry);
    }

    public boolean isDirectoryInBoth() {
      return isDirectory(saved) && isDirectory(current);
    }
  }

  /** Called from several threads, for a directory before its entries. */
  public interface Visitor {
    void visit(PathPair pair) throws IOException;

    /** Receives a live entry that snapshots leave out. */
    default void excluded(PathPair pair) throws IOException {}

    /**
     * Receives an entry that is not compared, because another mount covers it or covered it when a
     * snapshot was taken.
     */
    default void covered(PathPair pair, String reason) throws IOException {}

    /** Whether to leave out the names that only the snapshot has. */
    default boolean ignoresRemoved() {
      return false;
    }

    /** Returns other attributes of a saved inode that also count as unchanged. */
    default Inode alternative(Inode saved, Inode current) {
      return saved;
    }
  }

  private record ListedName(ByteString name, @Nullable InodeId saved, @Nullable InodeId current) {}

  public TreeDiff(TreeServices mount, TreeJobContext job, Visitor visitor) {
    this.mount = mount;
    this.batches = mount.namespace().batches();
    this.job = job;
    this.comparison = new InodeComparison(mount.meta().reads(), job);
    this.visitor = visitor;
  }

  public static boolean isDirectory(@Nullable InodeContents contents) {
    return contents != null && contents.getInode().getType() == FileType.DIRECTORY;
  }

  /**
   * Visits every path of either tree. Reports directories that the caller cannot list as skipped.
   */
  public void run(InodeId snapshot, InodeId other) throws IOException {
    Map<InodeId, InodeContents> tops =
        read(List.of(new ListedName(ByteString.EMPTY, snapshot, other)));
    PathPair top = pair(null, ByteString.EMPTY, tops.get(snapshot), tops.get(other));
    if (!top.isDirectoryInBoth()) {
      throw new ErrorCodeException(ErrorCode.ENOTDIR);
    }
    omitted = infoOf(top.saved).toBuilder().mergeFrom(infoOf(top.current)).build();
    visitor.visit(top);
    compareEntries(top, 0);
  }

  private static SnapshotInfo infoOf(@Nullable InodeContents top) {
    return SnapshotLayout.infoOf(Objects.requireNonNull(top).getInode());
  }

  private void compareEntries(PathPair directory, int depth) throws IOException {
    if (depth > DEPTH_MAX) {
      throw new TreeJobException(directory.path(), ErrorCode.ENAMETOOLONG, "");
    }
    Listing saved = new Listing(directory.saved);
    Listing current = new Listing(directory.current);
    if (!saved.isPermitted() || !current.isPermitted()) {
      job.skip(directory.path(), ErrorCode.EACCES, "no permission to list the directory");
      return;
    }
    TaskGroup pages = job.newGroup();
    while (current.peek() != null || (!visitor.ignoresRemoved() && saved.peek() != null)) {
      List<ListedName> page = merge(saved, current);
      page.removeIf(listed -> listed.current == null && visitor.ignoresRemoved());
      pages.run(() -> comparePage(directory, page, depth));
    }
    pages.join();
  }

  private static List<ListedName> merge(Listing saved, Listing current) throws ErrorCodeException {
    List<ListedName> page = new ArrayList<>();
    while (page.size() < BatchClient.ENTRIES) {
      ByteString one = saved.peek();
      ByteString other = current.peek();
      ByteString name =
          one == null || (other != null && ORDER.compare(other, one) < 0) ? other : one;
      if (name == null) {
        break;
      }
      page.add(
          new ListedName(
              name,
              name.equals(one) ? saved.take() : null,
              name.equals(other) ? current.take() : null));
    }
    return page;
  }

  private void comparePage(PathPair directory, List<ListedName> page, int depth)
      throws IOException {
    Map<InodeId, InodeContents> inodes = read(page);
    boolean isLive =
        directory.current != null && !directory.current.getInode().getExtras().hasSnapshot();
    TaskGroup subdirectories = job.newGroup();
    for (ListedName listed : page) {
      String reason = whyCovered(directory, listed);
      if (reason != null) {
        visitor.covered(
            new PathPair(
                directory,
                listed.name,
                inodes.get(listed.saved),
                inodes.get(listed.current),
                PathChange.Kind.UNCHANGED),
            reason);
        continue;
      }
      PathPair pair =
          pair(directory, listed.name, inodes.get(listed.saved), inodes.get(listed.current));
      if (isLive && pair.current != null && isExcluded(directory, pair, pair.current)) {
        visitor.excluded(pair);
      } else if (pair.saved != null || pair.current != null) {
        visitor.visit(pair);
        if (isDirectory(pair.saved) || isDirectory(pair.current)) {
          subdirectories.run(() -> compareEntries(pair, depth + 1));
        }
      }
    }
    job.count(SnapshotDiffJob.COMPARED, page.size());
    subdirectories.join();
  }

  private @Nullable String whyCovered(PathPair directory, ListedName listed) {
    if (covers(directory.current, listed.name) || covers(directory.saved, listed.name)) {
      return MountPoints.REASON;
    }
    boolean isOmitted =
        omitted.getOmittedCount() > 0
            && (omitted.getOmittedList().contains(directory.pathOf(listed.name))
                || (listed.current != null
                    && omitted.getOmittedDirectoriesList().contains(listed.current.value())));
    return isOmitted ? SnapshotLayout.OMITTED : null;
  }

  private boolean covers(@Nullable InodeContents directory, ByteString name) {
    return directory != null
        && job.caller()
            .mountPoints()
            .denies(new InodeId(directory.getInode().getId()), name, Access.READ);
  }

  /** A snapshot directory is compared only if the snapshot has contents under its name. */
  private boolean isExcluded(PathPair directory, PathPair pair, InodeContents live)
      throws ErrorCodeException {
    boolean hasSavedContents =
        pair.saved != null && (!isDirectory(pair.saved) || pair.saved.getInode().getEntries() > 0);
    return SnapshotLayout.isExcluded(pair.name, live.getInode(), holdsSnapshot(directory, live))
        || (!hasSavedContents
            && SnapshotDirectoryRule.matches(batches, pair.name, Attributes.of(live.getInode())));
  }

  /** Whether a live entry contains the snapshot being compared, as in the root of a mount. */
  private static boolean holdsSnapshot(PathPair directory, InodeContents entry) {
    return directory.saved != null
        && directory.saved.getInode().getParent() == entry.getInode().getId();
  }

  /** Reads the inodes that still have a name. */
  private Map<InodeId, InodeContents> read(List<ListedName> page) throws IOException {
    Set<InodeId> ids = new HashSet<>();
    for (ListedName listed : page) {
      if (listed.saved != null) {
        ids.add(listed.saved);
      }
      if (listed.current != null) {
        mount.drain(listed.current);
        ids.add(listed.current);
      }
    }
    Map<InodeId, InodeContents> inodes = new HashMap<>();
    for (InodeContents found : batches.contents(ids, true)) {
      if (found.getInode().getNlink() > 0) {
        inodes.put(new InodeId(found.getInode().getId()), found);
      }
    }
    return inodes;
  }

  private PathPair pair(
      @Nullable PathPair parent,
      ByteString name,
      @Nullable InodeContents saved,
      @Nullable InodeContents current)
      throws ErrorCodeException {
    PathChange.Kind change;
    if (saved == null) {
      change = PathChange.Kind.ADDED;
    } else if (current == null) {
      change = PathChange.Kind.REMOVED;
    } else if (saved.getInode().getType() != current.getInode().getType()) {
      change = PathChange.Kind.MODIFIED;
    } else {
      change = comparison.compare(saved, current, visitor::alternative);
    }
    return new PathPair(parent, name, saved, current, change);
  }

  /** The entries of a directory in order. Anything else, or a deleted directory, has none. */
  private final class Listing {
    private static final int PAGE = 1024;

    private final Inode directory;
    private final DirectoryPager.Entries entries;

    Listing(@Nullable InodeContents contents) {
      Inode inode = contents == null ? Inode.getDefaultInstance() : contents.getInode();
      directory = inode;
      entries =
          DirectoryPager.endingIfRemoved(
                  after ->
                      inode.getEntries() == 0
                          ? DirectoryPager.END
                          : batches.names(new InodeId(inode.getId()), after, PAGE))
              .entries();
    }

    boolean isPermitted() {
      return directory.getEntries() == 0
          || job.caller().may(directory, JobCaller.READ | JobCaller.SEARCH);
    }

    /** Returns the next name, or null at the end. */
    @Nullable ByteString peek() throws ErrorCodeException {
      DirectoryEntry next = entries.peek();
      return next == null ? null : next.getName();
    }

    InodeId take() throws ErrorCodeException {
      return new InodeId(Objects.requireNonNull(entries.poll()).getDentry().getChild());
    }
  }
}
