package io.curvefs.client.quota;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.LongConsumer;

/**
 * One walk through a tree: what each quota in it should count, and which inodes name other quotas
 * than those above them. A file with several names counts once, and rightly at any of them. For one
 * thread.
 */
final class TreeCensus {
  private static final ByteString SLASH = ByteString.copyFromUtf8("/");

  private final NamespaceClient namespace;
  private final LongConsumer progress;
  private final Deque<Place> waiting = new ArrayDeque<>();
  private final Map<InodeId, Linked> linked = new HashMap<>();
  private final Map<InodeId, Sum> sums = new LinkedHashMap<>();
  private final Map<InodeId, Strays> strays = new LinkedHashMap<>();
  private long names;

  /** What lies below a directory with a quota. */
  record Sum(ByteString path, long bytes, long inodes) {}

  /** How many inodes of a directory name the wrong quotas. */
  record Strays(ByteString path, long count) {}

  /** A directory, and the quotas that what it has is to count for. */
  private record Place(InodeId directory, ByteString path, List<Long> trees) {}

  /** A file with several names, of which so many were seen; it is to count at that place. */
  private record Linked(Attributes file, Place place, int names) {}

  /**
   * @param progress is told how many names were seen
   */
  TreeCensus(NamespaceClient namespace, LongConsumer progress) {
    this.namespace = namespace;
    this.progress = progress;
  }

  /** The quotas above the top are taken as it names them. */
  void walk(InodeId top, ByteString path) throws RefusedException {
    Attributes directory = namespace.attributes(top);
    List<Long> above = new ArrayList<>(directory.extras().getTreesList());
    above.remove(Long.valueOf(top.value()));
    enter(directory, path, above);
    while (!waiting.isEmpty()) {
      list(waiting.pop());
    }

    for (Linked one : linked.values()) {
      List<Long> own = one.file.extras().getTreesList();
      if (one.names < one.file.nlink()) {
        add(one.file, own); // it may count at a name outside of this tree
      } else {
        count(one.file, one.place, one.place.trees);
      }
    }
  }

  private List<Long> enter(Attributes directory, ByteString path, List<Long> above) {
    List<Long> trees = new ArrayList<>(above);
    if (directory.extras().hasQuota()) {
      trees.add(directory.id().value());
      sums.put(directory.id(), new Sum(path, 0, 0));
    }
    waiting.push(new Place(directory.id(), path, trees));
    return trees;
  }

  private void list(Place place) throws RefusedException {
    ByteString after = ByteString.EMPTY;
    NamespaceClient.WholePage page;
    do {
      try {
        page = namespace.listWhole(place.directory, after);
      } catch (RefusedException e) {
        if (e.refusal() == Refusal.ENOENT) {
          return; // removed meanwhile
        }
        throw e;
      }
      for (NamespaceClient.WholeEntry entry : page.entries()) {
        after = entry.name();
        Attributes child = entry.attributes();
        if (child != null) {
          visit(place, entry.name(), child);
        }
      }
      names += page.entries().size();
      progress.accept(names);
    } while (!page.last() && !page.entries().isEmpty());
  }

  private void visit(Place place, ByteString name, Attributes child) {
    if (child.isDirectory()) {
      count(child, place, enter(child, place.path.concat(SLASH).concat(name), place.trees));
    } else if (child.nlink() < 2) {
      count(child, place, place.trees);
    } else {
      boolean countsHere = child.extras().getTreesList().equals(place.trees);
      linked.merge(
          child.id(),
          new Linked(child, place, 1),
          (seen, again) -> new Linked(child, countsHere ? place : seen.place, seen.names + 1));
    }
  }

  private void count(Attributes inode, Place place, List<Long> rightTrees) {
    add(inode, place.trees);
    if (!inode.extras().getTreesList().equals(rightTrees)) {
      strays.merge(
          place.directory,
          new Strays(place.path, 1),
          (some, one) -> new Strays(some.path, some.count + 1));
    }
  }

  private void add(Attributes inode, List<Long> trees) {
    for (long tree : trees) {
      sums.computeIfPresent(
          new InodeId(tree),
          (id, sum) -> new Sum(sum.path, sum.bytes + inode.charge(), sum.inodes + 1));
    }
  }

  Map<InodeId, Sum> sums() {
    return sums;
  }

  Map<InodeId, Strays> strays() {
    return strays;
  }

  long names() {
    return names;
  }
}
