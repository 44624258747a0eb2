package io.curvefs.client.tree.writeback;

import com.google.protobuf.ByteString;
import io.curvefs.client.inspect.UncachedInodeReader;
import io.curvefs.client.meta.trash.TrashClient;
import io.curvefs.client.text.CheckpointNames;
import io.curvefs.client.trash.TrashPathFinder;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.Inode;
import io.curvefs.slice.PendingWrites;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Consumer;

/** Joins the entries of directories with those that the caller has removed. Not thread-safe. */
final class DirectoryHistory {
  static final long NEVER = Long.MAX_VALUE;

  private static final int ENTRY_BYTES = 1024;

  private final CallerTree tree;
  private final TrashPathFinder trash;
  private final long skewMillis;

  /** By inode. Includes the {@link InterruptedOverwrites}, which have no mark. */
  private final Map<Long, Long> lostSince = new HashMap<>();

  /**
   * The sums over an entry and its contents.
   *
   * @param removed how many of the entries are in the trash
   * @param files those that have data, or have lost it
   * @param empty the files without data
   * @param discarded the lost files that were given up, or the directories of such files
   * @param changedMillis the latest ctime of those with data
   * @param lostMillis the time of the oldest lost mark, or {@link #NEVER}
   */
  record Totals(
      long entries,
      long removed,
      long files,
      long empty,
      long discarded,
      long changedMillis,
      long lostMillis) {
    boolean isLost() {
      return lostMillis != NEVER;
    }

    Totals plus(Totals other) {
      return new Totals(
          entries + other.entries,
          removed + other.removed,
          files + other.files,
          empty + other.empty,
          discarded + other.discarded,
          Math.max(changedMillis, other.changedMillis),
          Math.min(lostMillis, other.lostMillis));
    }
  }

  DirectoryHistory(CallerTree tree, TrashPathFinder trash, List<PendingUpload> lost)
      throws IOException {
    this.skewMillis = new TrashClient(tree.mount().meta()).clockSkewMillis();
    lost.forEach(file -> lostSince.put(file.inode().getId(), file.lostMillis()));
    this.tree = tree;
    this.trash = trash;
  }

  CallerTree tree() {
    return tree;
  }

  /** Returns the time from which the trash has held all removals for these lost files. */
  long sinceMillis(List<PendingUpload> lost) {
    return earliest(lost.stream().mapToLong(PendingUpload::lostMillis).min().orElse(NEVER));
  }

  /** A removal follows its successor's mark within milliseconds, but on another server's clock. */
  long earliest(long markMillis) {
    return markMillis - skewMillis;
  }

  boolean isLost(Inode file) {
    return lostSince.containsKey(file.getId()) || PendingWrites.isDiscarded(file);
  }

  List<EntryVersion> removedAt(ByteString path) throws ErrorCodeException {
    return trash.at(path).stream().map(EntryVersion::of).toList();
  }

  /** Returns the last entry that was removed under each name of a directory since a time. */
  List<EntryVersion> removedFrom(EntryVersion directory, long sinceMillis) throws IOException {
    List<EntryVersion> removed = new ArrayList<>();
    trash.visitChildren(
        directory.inTrash(),
        same -> {
          EntryVersion last = EntryVersion.of(same.get(0));
          if (last.parent().equals(directory.id()) && last.removedMillis() >= sinceMillis) {
            tree.job().hold(ENTRY_BYTES);
            removed.add(last);
          }
        });
    return removed;
  }

  /** Returns the versions of each name, oldest first. They count towards the job's memory. */
  Map<String, List<EntryVersion>> versions(EntryVersion directory) throws IOException {
    Map<String, List<EntryVersion>> names = new TreeMap<>();
    Consumer<EntryVersion> add =
        entry -> {
          if (entry.parent().equals(directory.id())) {
            tree.job().hold(ENTRY_BYTES);
            names.computeIfAbsent(entry.name(), name -> new ArrayList<>()).add(entry);
          }
        };
    trash.visitChildren(
        directory.inTrash(), same -> same.stream().map(EntryVersion::of).forEach(add));
    names.values().forEach(Collections::reverse);
    if (!directory.isRemoved()) {
      tree.list(directory, add);
    }
    return names;
  }

  /**
   * Visits a checkpoint and its contents, parents first, including those removed since a time.
   *
   * @param isWhole also includes the data that was removed earlier, as its removal may have begun
   *     then
   */
  void visit(
      EntryVersion top,
      long sinceMillis,
      boolean isWhole,
      UncachedInodeReader.ResultVisitor<EntryVersion> visitor)
      throws IOException {
    visitor.visit(top);
    if (!top.isDirectory() || top.name().equals(CheckpointNames.LOST_DIRECTORY)) {
      return;
    }
    for (List<EntryVersion> same : versions(top).values()) {
      EntryVersion last = same.get(same.size() - 1);
      boolean isDue = last.removedMillis() >= sinceMillis || (isWhole && !last.isEmptyFile());
      if (!last.isRemoved() || (isDue && mayReturn(last.name()))) {
        visit(last, sinceMillis, isWhole, visitor);
      }
      tree.job().release((long) ENTRY_BYTES * same.size());
    }
  }

  static boolean mayReturn(String name) {
    return !CheckpointNames.isTransient(name) && !CheckpointNames.isTemporary(name);
  }

  Totals totals(EntryVersion top, long sinceMillis) throws IOException {
    Totals[] sum = {new Totals(0, 0, 0, 0, 0, 0, NEVER)};
    visit(top, sinceMillis, top.isRemoved(), entry -> sum[0] = sum[0].plus(totalsOfOne(entry)));
    return sum[0];
  }

  private Totals totalsOfOne(EntryVersion entry) {
    Inode inode = entry.inode();
    long removed = entry.isRemoved() ? 1 : 0;
    if (entry.name().equals(CheckpointNames.LOST_DIRECTORY)
        || (PendingWrites.isDiscarded(inode) && CheckpointNames.isLost(entry.name()))) {
      return new Totals(1, removed, 0, 0, 1, 0, NEVER);
    }
    long lost = PendingWrites.isDiscarded(inode) ? 0 : lostSince.getOrDefault(inode.getId(), NEVER);
    boolean hasData = inode.getAllocated() > 0 || inode.getPendingCount() > 0 || lost != NEVER;
    return hasData
        ? new Totals(1, removed, 1, 0, 0, entry.changedMillis(), lost)
        : new Totals(1, removed, 0, entry.isEmptyFile() ? 1 : 0, 0, 0, NEVER);
  }
}
