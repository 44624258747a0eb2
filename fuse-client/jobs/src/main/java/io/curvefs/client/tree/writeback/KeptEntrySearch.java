package io.curvefs.client.tree.writeback;

import static java.util.Comparator.comparing;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.text.CheckpointNames;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.trash.TrashPathFinder;
import io.curvefs.proto.FileType;
import io.curvefs.proto.KeptEntries;
import io.curvefs.proto.KeptEntry;
import io.curvefs.proto.ResumePlan;
import io.curvefs.slice.PendingWrites;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Finds the data that a user still has when a resume gives up, such as {@code model.pt.bak} beside
 * a lost {@code model.pt}. It changes nothing. Not thread-safe; call {@link #run} once.
 *
 * <p>Invariant: the result is empty only if the caller has no intact file below the directory or in
 * its trash, other than logs, code, pointers and the parts of lost saves. Names and sizes decide
 * only which of the entries is suggested in place of a lost one.
 */
final class KeptEntrySearch {
  static final int LISTED_MAX = 10;

  /** Limits the memory of the search, which must not make the job fail. */
  private static final int ENTRIES_MAX = 20_000;

  /**
   * An entry, with sums over the files that a restore of it would leave.
   *
   * @param children the versions of each name, newest first
   * @param hasRemoved whether the entry or any of those files is in the trash
   */
  private record Node(
      EntryVersion entry,
      List<List<Node>> children,
      long bytes,
      long modifiedMillis,
      boolean isLost,
      boolean hasRemoved) {}

  private final DirectoryHistory history;
  private final TrashPathFinder trash;
  private final Set<String> obstacles = new HashSet<>();

  /** The inodes that the plan moves aside and restores, by path. */
  private final Map<ByteString, ResumePlan.Change> changes = new HashMap<>();

  private final List<Node> kept = new ArrayList<>();

  /** The path of the lost entry that a kept one is suggested for, by the path of the kept one. */
  private final Map<String, ByteString> replacements = new HashMap<>();

  private int entries;

  /**
   * Creates a search.
   *
   * @param plan what a resume would do if it were allowed to leave no checkpoint
   * @param obstacles the paths of the lost entries for which the plan has no earlier version
   */
  KeptEntrySearch(
      DirectoryHistory history,
      TrashPathFinder trash,
      ResumePlan plan,
      List<ByteString> obstacles) {
    this.history = history;
    this.trash = trash;
    obstacles.forEach(path -> this.obstacles.add("/" + FileNameCodec.of(path)));
    plan.getChangesList().forEach(change -> changes.put(change.getPath(), change));
  }

  /** Returns an empty optional if the directory has too many entries to search. */
  Optional<KeptEntries> run() throws IOException {
    Node top = read(history.tree().top());
    if (entries > ENTRIES_MAX) {
      return Optional.empty();
    }
    boolean hasSuggestions = search(top) && replacements.size() <= LISTED_MAX;
    if (!hasSuggestions) {
      replacements.clear(); // replacing only some files of a save would mix two steps
    }
    kept.sort(
        comparing((Node node) -> replacements.containsKey(node.entry().path()))
            .thenComparingLong(Node::modifiedMillis)
            .reversed());
    KeptEntries.Builder result = KeptEntries.newBuilder().setCount(kept.size());
    kept.stream().limit(LISTED_MAX).map(this::describe).forEach(result::addEntries);
    return Optional.of(result.build());
  }

  private Node read(EntryVersion entry) throws IOException {
    if (!entry.isDirectory()) {
      boolean isLost = history.isLost(entry.inode());
      boolean hasData = entry.inode().getType() == FileType.REGULAR;
      long bytes = hasData ? PendingWrites.visibleLength(entry.inode()) : 0;
      return new Node(entry, List.of(), bytes, entry.modifiedMillis(), isLost, entry.isRemoved());
    }
    List<List<Node>> children = new ArrayList<>();
    for (List<EntryVersion> same : versions(entry).values()) {
      List<Node> nodes = new ArrayList<>();
      for (EntryVersion version : same) {
        nodes.add(read(version));
      }
      children.add(nodes);
    }
    List<Node> contents =
        children.stream()
            .map(same -> same.get(0))
            .filter(node -> !node.entry().name().equals(CheckpointNames.LOST_DIRECTORY))
            .toList();
    List<Node> data = contents.stream().filter(KeptEntrySearch::hasData).toList();
    return new Node(
        entry,
        children,
        data.stream().mapToLong(Node::bytes).sum(),
        data.stream().mapToLong(Node::modifiedMillis).max().orElse(0),
        data.stream().anyMatch(Node::isLost),
        entry.isRemoved() || data.stream().anyMatch(Node::hasRemoved));
  }

  /** Returns the versions of each name, newest first, or none if the caller may not list them. */
  private Map<String, List<EntryVersion>> versions(EntryVersion directory) throws IOException {
    Map<String, List<EntryVersion>> names = new TreeMap<>();
    CallerTree tree = history.tree();
    if (entries > ENTRIES_MAX
        || !tree.job().caller().may(directory.inode(), JobCaller.READ | JobCaller.SEARCH)) {
      return names;
    }
    Consumer<EntryVersion> add =
        entry -> {
          if (entry.parent().equals(directory.id()) && ++entries <= ENTRIES_MAX) {
            names.computeIfAbsent(entry.name(), name -> new ArrayList<>()).add(entry);
          }
        };
    if (!directory.isRemoved()) {
      tree.list(directory, add);
    }
    trash.visitChildren(
        directory.inTrash(), same -> same.stream().map(EntryVersion::of).forEach(add));
    return names;
  }

  private static boolean hasData(Node node) {
    String name = node.entry().name();
    return (node.bytes() > 0 || node.isLost())
        && !CheckpointNames.isUnrelated(name)
        && (node.entry().isDirectory() || !CheckpointNames.isPointer(name));
  }

  /**
   * Collects the kept entries below a directory.
   *
   * @return whether each obstacle below it has a suggestion
   */
  private boolean search(Node directory) {
    List<Node> intact = new ArrayList<>();
    List<Node> lost = new ArrayList<>();
    for (List<Node> same : directory.children()) {
      Node newest = same.get(0);
      int skipped = 0;
      if (obstacles.contains(newest.entry().path())) {
        if (hasData(newest)) {
          lost.add(newest);
        }
      } else if (isSearchedInside(newest)) {
        if (!search(newest)) {
          lost.add(newest);
        }
        skipped = 1;
      }
      same.stream().skip(skipped).filter(this::isIntact).findFirst().ifPresent(intact::add);
    }
    kept.addAll(intact);
    boolean hasSuggestions = true;
    for (Node each : lost) {
      Node best = bestReplacement(each, intact);
      if (best == null) {
        hasSuggestions = false;
      } else {
        intact.remove(best);
        replacements.keySet().removeIf(path -> path.startsWith(each.entry().path() + "/"));
        replacements.put(best.entry().path(), each.entry().relativePath());
      }
    }
    return hasSuggestions;
  }

  /** Whether a directory stays where it is, but is not complete as a whole. */
  private boolean isSearchedInside(Node node) {
    EntryVersion entry = node.entry();
    return entry.isDirectory()
        && !entry.isRemoved()
        && !isMovedAside(node)
        && (node.isLost() || (node.hasRemoved() && !isRestored(node)) || !hasData(node));
  }

  private boolean isIntact(Node node) {
    return hasData(node) && !node.isLost() && !isMovedAside(node);
  }

  private ResumePlan.Change changeOf(Node node) {
    return changes.getOrDefault(
        node.entry().relativePath(), ResumePlan.Change.getDefaultInstance());
  }

  private boolean isMovedAside(Node node) {
    return changeOf(node).getAside() == node.entry().inode().getId();
  }

  private boolean isRestored(Node node) {
    return changeOf(node).getRestored() == node.entry().inode().getId();
  }

  /**
   * Returns the newest sibling that is named like a backup of a lost entry. Failing that, it
   * returns one that the resume would restore or, for a name such as last.pt, a step. Any other
   * sibling may be another part of the lost save, or belong to another run.
   */
  private @Nullable Node bestReplacement(Node lost, List<Node> siblings) {
    String name = lost.entry().name();
    Predicate<Node> isBackup = node -> CheckpointNames.isBackupOf(node.entry().name(), name);
    Predicate<Node> isStep =
        node -> CheckpointNames.isLast(name) && CheckpointNames.isStep(node.entry().name());
    return siblings.stream()
        .filter(node -> node.entry().isDirectory() == lost.entry().isDirectory())
        .filter(
            isBackup.or(isStep.or(this::isRestored).and(node -> node.bytes() >= lost.bytes() / 2)))
        .max(comparing(isBackup::test).thenComparingLong(Node::modifiedMillis))
        .orElse(null);
  }

  private KeptEntry describe(Node node) {
    return KeptEntry.newBuilder()
        .setPath(node.entry().relativePath())
        .setInode(node.entry().inode().getId())
        .setDirectory(node.entry().isDirectory())
        .setBytes(node.bytes())
        .setModifiedMillis(node.modifiedMillis())
        .setRemoved(node.hasRemoved())
        .setRestoredByResume(isRestored(node))
        .setReplaces(replacements.getOrDefault(node.entry().path(), ByteString.EMPTY))
        .build();
  }
}
