package io.curvefs.metaserver.rebuild;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.rebuild.GroupReconciler.LossListener;
import io.curvefs.metaserver.rebuild.RebuildReport.FileSystemRepairs;
import io.curvefs.metaserver.state.InodeNumbering;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.proto.ChangeLinks;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InsertDentry;
import io.curvefs.proto.InsertInode;
import io.curvefs.proto.Partition;
import io.curvefs.proto.Recount;
import io.curvefs.proto.RemoveDentry;
import io.curvefs.proto.Reparent;
import io.curvefs.runtime.time.WallClock;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Makes a tree of a file system whose groups have applied different parts of its history.
 *
 * <p>Afterwards every name refers to a linked inode, every link count is the number of names, and
 * every directory has one name and is reachable from the root. No inode is deleted: one without a
 * name gets one in a new directory below the root. A directory awaits a recount if one of its
 * entries is charged to the wrong quotas.
 */
final class NamespaceRepair {
  private static final long ROOT = InodeId.ROOT.value();
  private static final int PATHS_MAX = 100;
  private static final int CACHED_DIRECTORIES_MAX = 100_000;
  private static final int FOUND_DIRECTORY_MODE = 0700;

  /**
   * The first byte of the keys of names in the scratch rows. No table of {@link RowKeys} has it.
   */
  private static final byte NAMES = 0x02;

  /** The same for the names that are reported to the listener. */
  private static final byte REPORTED = 0x05;

  private final FileSystem fileSystem;
  private final int id;
  private final Map<Integer, RebuiltGroup> groups;
  private final ScratchRows scratch;
  private final WallClock clock;
  private final LongConsumer progress;
  private final FileLosses losses;
  private final @Nullable LossListener listener;
  private final ByteString foundName;
  private final List<Link> removed = new ArrayList<>();
  private long removedCount;
  private long foundCount;
  private long foundDirectory;
  private long rowsRead;

  /** The directory that {@link #isChargedAt} has read last. Neighbouring inodes often share it. */
  private Inode lastParent = Inode.getDefaultInstance();

  /** A directory entry. */
  private record Link(long child, long parent, FileType type, ByteString name) {
    byte[] encode(byte[] prefix) {
      return ByteBuffer.allocate(prefix.length + 2 * Long.BYTES + 1 + name.size())
          .put(prefix)
          .putLong(child)
          .putLong(parent)
          .put((byte) type.getNumber())
          .put(name.toByteArray())
          .array();
    }

    static Link decode(byte[] bytes, int offset) {
      ByteBuffer fields = ByteBuffer.wrap(bytes, offset, bytes.length - offset);
      return new Link(
          fields.getLong(),
          fields.getLong(),
          Objects.requireNonNull(FileType.forNumber(fields.get())),
          ByteString.copyFrom(fields));
    }
  }

  /**
   * Prepares the repair.
   *
   * @param groups all data groups, without unfinished transactions
   * @param progress receives the number of rows read so far
   * @param listener null unless a group is salvaged
   */
  NamespaceRepair(
      FileSystem fileSystem,
      Map<Integer, RebuiltGroup> groups,
      ScratchRows scratch,
      WallClock clock,
      LongConsumer progress,
      @Nullable LossListener listener) {
    this.listener = listener;
    this.losses = new FileLosses(fileSystem.getId(), scratch);
    this.fileSystem = fileSystem;
    this.id = fileSystem.getId();
    this.groups = groups;
    this.scratch = scratch;
    this.clock = clock;
    this.progress = progress;
    this.foundName = ByteString.copyFromUtf8("lost+found." + clock.now().getSeconds());
  }

  FileSystemRepairs run() {
    List<RebuiltGroup> used =
        new TreeSet<>(fileSystem.getPartitionGroupsList()).stream().map(this::group).toList();
    used.forEach(group -> group.rows().forEachRow(RowKeys.dentries(id), this::sortByInode));
    used.forEach(this::matchInodes);
    breakCycles();
    if (listener != null) {
      reportLosses(listener);
    }
    long[] marked = {0};
    used.forEach(group -> group.rows().forEachRow(RowKeys.pendingWrites(id), row -> marked[0]++));
    return new FileSystemRepairs(
        fileSystem.getName(),
        fileSystem.hasVolumeStorage(),
        removedCount,
        removed.stream().map(this::path).toList(),
        foundCount,
        foundCount == 0 ? "" : "/" + foundName.toStringUtf8(),
        marked[0]);
  }

  @SuppressWarnings("EnumOrdinal") // the scratch rows do not outlast the process
  private byte[] reportedNames(FileLoss loss) {
    return ByteBuffer.allocate(6).put(REPORTED).putInt(id).put((byte) loss.ordinal()).array();
  }

  /** Notes a name for {@link #reportLosses}, because its path is known only at the end. */
  private void report(Link link, FileLoss loss) {
    scratch.put(link.encode(reportedNames(loss)), new byte[0]);
  }

  private void reportLosses(LossListener to) {
    losses.get(ROOT).forEach(loss -> to.onLoss(fileSystem.getName(), "/", loss));
    for (FileLoss loss : FileLoss.values()) {
      byte[] prefix = reportedNames(loss);
      scratch
          .view()
          .forEachRow(
              prefix,
              row ->
                  to.onLoss(
                      fileSystem.getName(), path(Link.decode(row.key(), prefix.length)), loss));
    }
  }

  private RebuiltGroup group(int group) {
    return Objects.requireNonNull(groups.get(group));
  }

  private RebuiltGroup groupOf(long inode) {
    return group(fileSystem.getPartitionGroups(new InodeId(inode).partition()));
  }

  /** Returns the prefix of the names of a group's inodes in the scratch rows. */
  private byte[] namesIn(RebuiltGroup group) {
    return ByteBuffer.allocate(9).put(NAMES).putInt(id).putInt(group.id()).array();
  }

  private void sortByInode(Row row) {
    progress.accept(++rowsRead);
    Dentry dentry = row.parse(Dentry.parser());
    Link link =
        new Link(
            dentry.getChild(),
            RowKeys.inodeOf(row.key()),
            dentry.getType(),
            ByteString.copyFrom(RowKeys.nameOf(row.key())));
    if (new InodeId(link.child).partition() < fileSystem.getPartitionGroupsCount()) {
      scratch.put(link.encode(namesIn(groupOf(link.child))), new byte[0]);
    } else {
      discard(link);
    }
  }

  /** Reads the names of a group's inodes in the order of those inodes. */
  private final class LinkCursor {
    private final byte[] prefix;
    private final Deque<Row> page = new ArrayDeque<>();

    LinkCursor(byte[] prefix) {
      this.prefix = prefix;
      page.addAll(scratch.view().scan(prefix, null, RowView.ROWS_PER_PAGE));
    }

    /** Returns the names of an inode, and discards those of the missing inodes before it. */
    List<Link> advanceTo(long inode) {
      List<Link> links = new ArrayList<>();
      while (!page.isEmpty()) {
        Link link = Link.decode(page.element().key(), prefix.length);
        if (link.child > inode) {
          break;
        }
        byte[] key = page.remove().key();
        if (page.isEmpty()) {
          page.addAll(scratch.view().scan(prefix, key, RowView.ROWS_PER_PAGE));
        }
        if (link.child == inode) {
          links.add(link);
        } else {
          discard(link);
        }
      }
      return links;
    }
  }

  private void matchInodes(RebuiltGroup group) {
    LinkCursor names = new LinkCursor(namesIn(group));
    group
        .rows()
        .forEachRow(
            RowKeys.inodes(id),
            row -> {
              progress.accept(++rowsRead);
              Inode inode = row.parse(Inode.parser());
              match(inode, names.advanceTo(inode.getId()));
            });
    names.advanceTo(Long.MAX_VALUE).forEach(this::discard);
  }

  private void match(Inode inode, List<Link> candidates) {
    List<Link> links = new ArrayList<>();
    for (Link link : candidates) {
      if (inode.getNlink() > 0 && link.type == inode.getType() && inode.getId() != foundDirectory) {
        links.add(link);
      } else {
        discard(link);
      }
    }
    if (inode.getNlink() == 0 || inode.getId() == ROOT || inode.getId() == foundDirectory) {
      return;
    }
    List<FileLoss> lost = listener == null ? List.of() : losses.get(inode.getId());
    boolean isIncomplete = lost.contains(FileLoss.INCOMPLETE);
    if (links.isEmpty()) {
      links.add(addToFound(inode.getId(), inode.getType(), isIncomplete ? ".incomplete" : ""));
      lost.forEach(loss -> report(links.get(0), loss));
    } else {
      lost.forEach(loss -> links.forEach(link -> report(link, loss)));
      if (isIncomplete) {
        links.forEach(this::removeName);
        links.clear();
        links.add(addToFound(inode.getId(), inode.getType(), ".incomplete"));
      }
    }
    if (inode.getType() == FileType.DIRECTORY) {
      Link kept =
          links.stream()
              .filter(link -> link.parent == inode.getParent())
              .findFirst()
              .orElse(links.get(0));
      links.stream().filter(link -> !link.equals(kept)).forEach(this::discard);
      links.retainAll(List.of(kept));
      setName(kept, inode.getParent());
    } else if (links.size() != inode.getNlink()) {
      groupOf(inode.getId())
          .apply(
              id,
              Effect.newBuilder()
                  .setChangeLinks(
                      ChangeLinks.newBuilder()
                          .setInode(inode.getId())
                          .setDelta(links.size() - inode.getNlink())));
    }
    if (links.stream().noneMatch(link -> isChargedAt(inode, link.parent))) {
      recountQuotas(links.get(0).parent);
    }
  }

  /** Whether an inode counts for the quotas of a directory, its own, and no others. */
  private boolean isChargedAt(Inode inode, long parent) {
    if (lastParent.getId() != parent) {
      lastParent =
          Objects.requireNonNull(
              groupOf(parent).rows().get(RowKeys.inode(id, parent), Inode.parser()));
    }
    List<Long> trees = new ArrayList<>(lastParent.getExtras().getTreesList());
    if (inode.getExtras().hasQuota()) {
      trees.add(inode.getId());
    }
    return trees.equals(inode.getExtras().getTreesList());
  }

  /** Records a directory's only name, and corrects its parent. */
  private void setName(Link link, long oldParent) {
    scratch.put(RowKeys.inode(id, link.child), link.encode(new byte[0]));
    if (link.parent != oldParent) {
      groupOf(link.child)
          .apply(
              id,
              Effect.newBuilder()
                  .setReparent(
                      Reparent.newBuilder()
                          .setInode(link.child)
                          .setOldParent(oldParent)
                          .setParent(link.parent)));
    }
  }

  private Link nameOf(long directory) {
    return Link.decode(Objects.requireNonNull(scratch.view().get(RowKeys.inode(id, directory))), 0);
  }

  /** Halves of two directory moves can make directories each other's ancestors. */
  private void breakCycles() {
    Set<Long> reachable = new HashSet<>();
    scratch
        .view()
        .forEachRow(
            RowKeys.inodes(id),
            row -> {
              progress.accept(++rowsRead);
              Set<Long> walked = new HashSet<>();
              long at = RowKeys.inodeOf(row.key());
              while (at != ROOT && !reachable.contains(at)) {
                Link link = nameOf(at);
                if (!walked.add(at)) {
                  removeName(link);
                  setName(addToFound(at, FileType.DIRECTORY, ""), link.parent);
                  break;
                }
                at = link.parent;
              }
              if (reachable.size() > CACHED_DIRECTORIES_MAX) {
                reachable.clear();
              }
              reachable.addAll(walked);
            });
  }

  private void discard(Link link) {
    removeName(link);
    if (listener != null) {
      report(link, FileLoss.LOST);
    }
    if (removedCount++ < PATHS_MAX) {
      removed.add(link);
    }
  }

  private void removeName(Link link) {
    groupOf(link.parent)
        .apply(
            id,
            Effect.newBuilder()
                .setRemoveDentry(
                    RemoveDentry.newBuilder()
                        .setParent(link.parent)
                        .setName(link.name)
                        .setChild(link.child)
                        .setType(link.type)));
  }

  private void insertName(Link link) {
    groupOf(link.parent)
        .apply(
            id,
            Effect.newBuilder()
                .setInsertDentry(
                    InsertDentry.newBuilder()
                        .setParent(link.parent)
                        .setName(link.name)
                        .setChild(link.child)
                        .setType(link.type)));
  }

  private Link addToFound(long inode, FileType type, String suffix) {
    if (foundCount++ == 0) {
      createFoundDirectory();
    }
    Link link =
        new Link(inode, foundDirectory, type, ByteString.copyFromUtf8("#" + inode + suffix));
    insertName(link);
    return link;
  }

  /** Only root may enter it, because the directories that protected its entries are unknown. */
  private void createFoundDirectory() {
    RebuiltGroup group = groupOf(ROOT);
    byte[] partition = RowKeys.partition(id, InodeId.ROOT.partition());
    foundDirectory =
        InodeNumbering.next(
            Objects.requireNonNull(group.rows().get(partition, Partition.parser())),
            /* hasEarlierHistory= */ true,
            clock.idSeconds());
    Inode.Builder directory = newDirectory(foundDirectory, FOUND_DIRECTORY_MODE, clock);
    group.apply(
        id, Effect.newBuilder().setInsertInode(InsertInode.newBuilder().setInode(directory)));
    Link link = new Link(foundDirectory, ROOT, FileType.DIRECTORY, foundName);
    insertName(link);
    setName(link, ROOT);
    recountQuotas(foundDirectory);
  }

  /** Returns an empty directory of root, as a child of the root directory. */
  static Inode.Builder newDirectory(long inode, int mode, WallClock clock) {
    return Inode.newBuilder()
        .setId(inode)
        .setType(FileType.DIRECTORY)
        .setMode(mode)
        .setNlink(2)
        .setAtime(clock.now())
        .setMtime(clock.now())
        .setCtime(clock.now())
        .setParent(ROOT)
        .setGeneration(clock.idSeconds())
        .setVersion(1);
  }

  private void recountQuotas(long directory) {
    RebuiltGroup group = groupOf(directory);
    if (group.rows().get(RowKeys.recount(id, directory)) == null) {
      group.apply(id, Effect.newBuilder().setRecount(Recount.newBuilder().setDirectory(directory)));
    }
  }

  private String path(Link link) {
    StringBuilder path = new StringBuilder();
    for (Link at = link; ; at = nameOf(at.parent)) {
      path.insert(0, "/" + at.name.toStringUtf8());
      if (at.parent == ROOT) {
        return path.toString();
      }
    }
  }
}
