package io.curvefs.simulation.namespace;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Quota;
import io.curvefs.proto.SetAttributes;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.namespace.Kernel.RenameMode;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Hosts race to move the same files and directories into each other, and to set and remove their
 * quotas. Each rename has a new target name, so the final name of an inode determines the chain of
 * renames that were applied. That chain must contain every acknowledged rename and no refused one,
 * no inode may be lost in a cycle, and the quotas must add up.
 */
public final class MoveWorkload extends NamespaceWorkload {
  private static final Quota QUOTA = Quota.newBuilder().setInodesMax(1000).build();

  private final List<Item> items = new ArrayList<>();
  private final List<InodeId> directories = new ArrayList<>();

  /**
   * A fixed subdirectory of each directory that moves. Two moves into each other's subdirectory
   * lock no common row, so only the rename lock prevents the cycle.
   */
  private final Map<InodeId, InodeId> subdirectories = new HashMap<>();

  /** An inode and all attempts to give it a name, starting with its creation. */
  private record Item(InodeId id, List<Move> moves) {}

  private static final class Move {
    final @Nullable Move source;
    final Entry target;
    Outcome outcome = Outcome.UNKNOWN;

    Move(@Nullable Move source, Entry target) {
      this.source = source;
      this.target = target;
    }

    @Override
    public String toString() {
      return (source == null ? "" : source.target) + " -> " + target + " " + outcome;
    }
  }

  public MoveWorkload(Scenario scenario) {
    super(scenario, "moves", 2);
  }

  @Override
  void populate() throws ErrorCodeException {
    directories.add(root);
    for (int i = 0; i < 7; i++) {
      FileType type = i < 4 ? FileType.DIRECTORY : FileType.REGULAR;
      Move creation = new Move(null, newEntry(root));
      InodeId id = observer.create(creation.target, type);
      creation.outcome = Outcome.ACKNOWLEDGED;
      items.add(new Item(id, new ArrayList<>(List.of(creation))));
      if (type == FileType.DIRECTORY) {
        subdirectories.put(id, observer.create(newEntry(id), type));
        directories.addAll(List.of(id, subdirectories.get(id)));
      } else {
        observer
            .namespace()
            .setAttributes(SetAttributes.newBuilder().setInode(id.value()).setLength(1L << i));
      }
    }
  }

  @Override
  void step(Kernel kernel) {
    if (simulation.chance(0.15)) {
      InodeId directory = pick(directories);
      Quota quota = simulation.chance(0.7) ? QUOTA : null;
      attempt("quota", directory, () -> new QuotaClient(kernel.meta()).set(directory, quota));
      return;
    }
    Item item = pick(items);
    Item other = pick(items);
    if (subdirectories.containsKey(item.id) && subdirectories.containsKey(other.id)) {
      Kernel rival = pick(kernels());
      start(rival, () -> move(rival, other, subdirectories.get(item.id)));
      move(kernel, item, subdirectories.get(other.id));
    } else {
      move(kernel, item, simulation.chance(0.5) ? root : pick(directories));
    }
  }

  private void move(Kernel kernel, Item item, InodeId parent) {
    Move source = pick(possiblyLatest(item));
    Move move = new Move(source, newEntry(parent));
    item.moves.add(move);
    if (simulation.chance(0.5)) {
      attempt("lookup", source.target, () -> kernel.lookup(source.target));
    }
    RenameMode mode = simulation.chance(0.5) ? RenameMode.REPLACE : RenameMode.NO_REPLACE;
    move.outcome =
        attempt(
            "rename",
            source.target + " to " + move.target,
            () -> kernel.rename(source.target, move.target, mode),
            ErrorCode.ENOENT,
            ErrorCode.EINVAL);
  }

  /** Returns the latest acknowledged move, and the unknown ones that may have followed it. */
  private static List<Move> possiblyLatest(Item item) {
    List<Move> candidates = new ArrayList<>();
    for (Move move : item.moves) {
      if (move.outcome == Outcome.ACKNOWLEDGED) {
        candidates.clear();
        candidates.add(move);
      } else if (move.outcome == Outcome.UNKNOWN && candidates.contains(move.source)) {
        candidates.add(move);
      }
    }
    return candidates;
  }

  @Override
  void checkFinalState() throws Exception {
    Subtree tree = Subtree.read(observer, root);
    tree.checkFileLinks();
    assertThat(tree.nodes().stream().map(node -> node.attributes().id()))
        .as("the inodes that can be reached")
        .filteredOn(id -> !subdirectories.containsValue(id))
        .containsExactlyInAnyOrderElementsOf(items.stream().map(Item::id).toList());
    items.forEach(item -> checkMoves(item, tree.inodesByEntry()));
    for (InodeId directory : directories) {
      if (observer.namespace().freshAttributes(directory).extras().hasQuota()) {
        Subtree.checkQuota(scenario, directory);
      }
    }
  }

  private static void checkMoves(Item item, Map<Entry, InodeId> found) {
    List<Move> last =
        item.moves.stream().filter(move -> item.id.equals(found.get(move.target))).toList();
    assertThat(last).as("the final name of %s", item.id).hasSize(1);
    List<Move> applied =
        Stream.iterate(last.get(0), Objects::nonNull, move -> move.source).toList();
    assertThat(applied)
        .as("the applied renames of %s", item.id)
        .noneMatch(move -> move.outcome == Outcome.REFUSED)
        .containsAll(
            item.moves.stream().filter(move -> move.outcome == Outcome.ACKNOWLEDGED).toList());
  }
}
