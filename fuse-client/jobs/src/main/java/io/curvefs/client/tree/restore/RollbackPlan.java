package io.curvefs.client.tree.restore;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.MountPoints;
import io.curvefs.client.caller.MountPoints.Access;
import io.curvefs.client.job.MemoryAllowance;
import io.curvefs.client.meta.namespace.SnapshotDirectoryRule;
import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.TreeJobException;
import io.curvefs.client.tree.clone.CloneTemplate;
import io.curvefs.client.tree.diff.TreeDiff;
import io.curvefs.client.tree.diff.TreeDiff.PathPair;
import io.curvefs.client.tree.snapshot.SnapshotLayout;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeContents;
import io.curvefs.proto.PathChange;
import io.curvefs.proto.QuotaUse;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * The changes that make a live tree equal to a snapshot. Rejects a rollback that the caller could
 * not complete, before anything is changed. Thread-safe.
 */
final class RollbackPlan implements TreeDiff.Visitor {
  /** Estimates of the heap that the plan needs, besides names. */
  private static final int ENTRY_BYTES = 128;

  private static final int PAIR_BYTES = 2048;
  private static final Duration QUOTA_TIMEOUT = Duration.ofSeconds(30);

  private final JobCaller caller;

  /** By path. */
  @GuardedBy("this")
  private final Map<ByteString, SkippedMount> skipped =
      new TreeMap<>(ByteString.unsignedLexicographicalComparator());

  @GuardedBy("this")
  private final Map<Long, DirectoryChanges> directories = new HashMap<>();

  /** By inode in the snapshot, until all its names were seen. */
  @GuardedBy("this")
  private final Map<Long, LinkedNames> linked = new HashMap<>();

  /** The live files with several names that stay, each for one file of the snapshot. */
  @GuardedBy("this")
  private final Set<Long> keptFiles = new HashSet<>();

  /** By directory with a quota. */
  @GuardedBy("this")
  private final Map<Long, Growth> growth = new HashMap<>();

  private final MemoryAllowance memory;

  /**
   * A name to restore, replace or remove, with everything below it.
   *
   * @param saved null if the snapshot lacks the name
   */
  record EntryChange(ByteString name, @Nullable Dentry saved) {}

  /** A directory that keeps its inode, and whose entries or attributes change. */
  record DirectoryChanges(
      ByteString path,
      InodeContents saved,
      InodeContents current,
      boolean attributesDiffer,
      List<EntryChange> entries) {
    InodeId id() {
      return new InodeId(current.getInode().getId());
    }
  }

  /**
   * A present or former mount point that the rollback leaves alone.
   *
   * @param isIncomplete whether the tree may therefore differ from what the snapshot has
   */
  private record SkippedMount(String reason, boolean isIncomplete) {}

  /** The names of a file in the snapshot. They stay only if all lead to one unchanged live file. */
  private static final class LinkedNames {
    final List<PathPair> undecided = new ArrayList<>();
    long liveFile;
    int seen;
    boolean isReplaced;
  }

  /** Each name of a file counts for an equal share of it. */
  private static final class Growth {
    double bytes;
    double inodes;
  }

  RollbackPlan(JobCaller caller, MemoryAllowance memory) {
    this.caller = caller.withOwnerOverride();
    this.memory = memory;
  }

  synchronized List<DirectoryChanges> directories() {
    return directories.values().stream()
        .filter(directory -> directory.attributesDiffer || !directory.entries.isEmpty())
        .toList();
  }

  @Override
  public synchronized void visit(PathPair pair) throws IOException {
    InodeContents saved = pair.saved();
    boolean differs = pair.change() != PathChange.Kind.UNCHANGED;
    if (pair.isDirectoryInBoth()) {
      if (differs && !skipsMount(pair, Access.WRITE)) {
        if (!caller.owns(inode(pair.current()).getUid())) {
          throw new TreeJobException(
              pair.path(),
              ErrorCode.EPERM,
              "only its owner or root can restore the attributes of this directory");
        }
        changesOf(pair);
      }
    } else if (saved != null && (hasLinks(inode(saved)) || hasLinks(inode(pair.current())))) {
      visitLinked(pair, saved.getInode(), differs);
    } else if (differs) {
      change(pair);
    }
  }

  /** Otherwise every run would replace the files whose owner the caller cannot restore. */
  @Override
  public Inode alternative(Inode saved, Inode current) {
    InodeContents source = InodeContents.newBuilder().setInode(saved).build();
    return CloneTemplate.of(ByteString.EMPTY, source, caller, current.getGid()).entry().getInode();
  }

  @Override
  public synchronized void covered(PathPair pair, String reason) throws TreeJobException {
    boolean hasSavedContents =
        pair.saved() != null
            && (inode(pair.saved()).getEntries() > 0 || !TreeDiff.isDirectory(pair.saved()));
    skip(pair, new SkippedMount(reason, hasSavedContents));
  }

  /** Whether a mount denies an access to an entry, or writes below it. Records that mount. */
  @GuardedBy("this")
  private boolean skipsMount(PathPair pair, Access needed) throws TreeJobException {
    PathPair parent = pair.parent();
    if (parent == null || caller.mountPoints().isEmpty()) {
      return false;
    }
    if (parent.current() != null
        && caller
            .mountPoints()
            .denies(new InodeId(inode(parent.current()).getId()), pair.name(), needed)) {
      skip(pair, new SkippedMount(MountPoints.REASON, true));
      return true;
    }
    return skipsMount(parent, Access.WRITE);
  }

  @GuardedBy("this")
  private void skip(PathPair pair, SkippedMount mount) throws TreeJobException {
    if (pair.current() != null && !Objects.requireNonNull(pair.parent()).isDirectoryInBoth()) {
      throw new TreeJobException(
          pair.path(),
          ErrorCode.EBUSY,
          mount.reason + ", and the rollback would remove its parent: move that out of the tree");
    }
    skipped.put(pair.path(), mount);
  }

  /**
   * Reports the mount points that stay as they are.
   *
   * @param source the tree's name in the job's directory
   */
  synchronized void reportSkipped(TreeJobContext job, ByteString source) {
    skipped.forEach(
        (path, mount) -> {
          if (mount.isIncomplete) {
            job.count(RestoreCounts.MOUNT_POINTS, 1);
            job.skip(path, ErrorCode.EXDEV, "not rolled back: " + mount.reason);
          } else {
            job.notice(FileNameCodec.join(source, path), mount.reason);
          }
        });
  }

  /** Nested snapshots stay, with their snapshot directory even if that is new. */
  @Override
  public synchronized void excluded(PathPair pair) throws IOException {
    PathPair parent = Objects.requireNonNull(pair.parent());
    if (pair.saved() == null && parent.isDirectoryInBoth()) {
      return;
    }
    Inode live = inode(pair.current());
    // An empty snapshot directory is removed with its parent. Snapshots of 0.4 have empty copies.
    if (SnapshotDirectoryRule.matchesName(pair.name())
        && !live.getExtras().hasSnapshot()
        && (live.getEntries() == 0 || pair.isDirectoryInBoth())) {
      return;
    }
    PathPair above = parent.parent();
    if (parent.saved() != null
        || above == null
        || !above.isDirectoryInBoth()
        || !parent.name().toStringUtf8().endsWith(SnapshotLayout.SUFFIX)) {
      throw new TreeJobException(
          pair.path(),
          ErrorCode.EBUSY,
          "the rollback would remove this snapshot or unfinished restore: delete it, or move its parent out of the tree");
    }
    changesOf(above).entries.removeIf(entry -> entry.name.equals(parent.name()));
  }

  private static Inode inode(@Nullable InodeContents contents) {
    return contents == null ? Inode.getDefaultInstance() : contents.getInode();
  }

  private static int names(Inode inode) {
    return inode.getType() == FileType.DIRECTORY ? 1 : inode.getNlink();
  }

  private static boolean hasLinks(Inode inode) {
    return names(inode) > 1;
  }

  @GuardedBy("this")
  private void visitLinked(PathPair pair, Inode saved, boolean differs) throws IOException {
    LinkedNames file = linked.computeIfAbsent(saved.getId(), id -> new LinkedNames());
    long live = inode(pair.current()).getId();
    if (file.seen++ == 0 && !differs && keptFiles.add(live)) {
      file.liveFile = live;
      reserve(ENTRY_BYTES);
    }
    file.isReplaced |= differs || live != file.liveFile;
    file.undecided.add(pair);
    reserve(PAIR_BYTES);
    boolean isLast = file.seen == names(saved);
    if (file.isReplaced) {
      for (PathPair name : file.undecided) {
        change(name);
      }
    }
    if (file.isReplaced || isLast) {
      memory.remove((long) PAIR_BYTES * file.undecided.size());
      file.undecided.clear();
    }
    if (isLast) {
      linked.remove(saved.getId());
    }
  }

  @GuardedBy("this")
  private void change(PathPair pair) throws IOException {
    if (skipsMount(pair, Access.ALL)) {
      return;
    }
    PathPair parent = Objects.requireNonNull(pair.parent());
    requirePermitted(pair, parent);
    PathPair kept = parent;
    while (!kept.isDirectoryInBoth()) {
      kept = Objects.requireNonNull(kept.parent());
    }
    for (long quota : inode(kept.current()).getExtras().getTreesList()) {
      Growth sum = growth.computeIfAbsent(quota, id -> new Growth());
      add(sum, pair.saved(), 1);
      add(sum, pair.current(), -1);
    }
    if (parent.isDirectoryInBoth()) {
      reserve(ENTRY_BYTES + pair.name().size());
      Inode saved = inode(pair.saved());
      Dentry dentry = Dentry.newBuilder().setChild(saved.getId()).setType(saved.getType()).build();
      changesOf(parent)
          .entries
          .add(new EntryChange(pair.name(), pair.saved() == null ? null : dentry));
    }
  }

  private void requirePermitted(PathPair pair, PathPair parent) throws TreeJobException {

    int owner = pair.current() == null ? caller.uid() : inode(pair.current()).getUid();
    if (TreeDiff.isDirectory(parent.current())
        && !caller.mayUnlink(inode(parent.current()), owner)) {
      throw new TreeJobException(
          pair.path(),
          ErrorCode.EACCES,
          "no permission to change this entry: run the command as the owner of its directory, or as root");
    }
  }

  private static void add(Growth sum, @Nullable InodeContents contents, double sign) {
    if (contents != null) {
      Inode inode = contents.getInode();
      double share = sign / names(inode);
      sum.inodes += share;
      sum.bytes += inode.getType() == FileType.REGULAR ? share * (double) inode.getLength() : 0;
    }
  }

  @GuardedBy("this")
  @CanIgnoreReturnValue
  private DirectoryChanges changesOf(PathPair directory) throws ErrorCodeException {
    InodeContents current = Objects.requireNonNull(directory.current());
    DirectoryChanges changes = directories.get(current.getInode().getId());
    if (changes == null) {
      reserve(PAIR_BYTES);
      changes =
          new DirectoryChanges(
              directory.path(),
              Objects.requireNonNull(directory.saved()),
              current,
              directory.change() != PathChange.Kind.UNCHANGED,
              new ArrayList<>());
      directories.put(current.getInode().getId(), changes);
    }
    return changes;
  }

  @GuardedBy("this")
  private void reserve(int bytes) throws ErrorCodeException {
    if (!memory.tryAddToPlan(bytes)) {
      throw new ErrorCodeException(
          ErrorCode.E2BIG,
          "too many changes or hard links for the memory that this mount has for you: restore to a new directory, or mount with a larger -Xmx in CURVEFS_JAVA_FLAGS");
    }
  }

  /** Fails if the completed rollback would grow a tree beyond its quota. */
  synchronized void requireQuotas(QuotaClient quotas) throws ErrorCodeException {
    if (growth.isEmpty()) {
      return;
    }
    Map<InodeId, QuotaUse> uses = quotas.count(growth.keySet(), QUOTA_TIMEOUT).uses();
    for (Map.Entry<Long, Growth> tree : growth.entrySet()) {
      QuotaUse use = uses.getOrDefault(new InodeId(tree.getKey()), QuotaUse.getDefaultInstance());
      requireRoom(use.getBytes(), tree.getValue().bytes, use.getQuota().getBytesMax(), "bytes");
      requireRoom(use.getInodes(), tree.getValue().inodes, use.getQuota().getInodesMax(), "inodes");
    }
  }

  private static void requireRoom(long used, double more, long max, String unit)
      throws ErrorCodeException {
    long needed = used + Math.round(more);
    if (max > 0 && needed > Math.max(used, max)) {
      throw new ErrorCodeException(
          ErrorCode.EDQUOT,
          "the rollback needs %d %s in a tree with a quota of %d: raise it with 'curvefs quota set'"
              .formatted(needed, unit, max));
    }
  }
}
