package io.curvefs.client.vfs;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.client.file.IoAction;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.lease.KernelNameTracker;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Collections;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongSupplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Assigns the node ids by which the kernel knows inodes.
 *
 * <p>Linux keeps one dentry for each directory node. A lookup that finds the node under another
 * parent must move that dentry. It fails with ESTALE if any rename between directories is in
 * progress, including its own, and with ELOOP if the two directories have swapped ancestry.
 *
 * <p>Invariant: a node is returned only under the parent node where the kernel has it. A directory
 * that another host has moved therefore gets a further node, whose id is the inode id with an
 * <i>alias number</i> in the upper bits. Its earlier nodes stay valid for the processes that use
 * them. Thread-safe; a lookup of a known directory takes no lock.
 *
 * <p>Invalidating the old dentry instead would need a lock that a rename of that directory may
 * hold. Returning the old node first would let the kernel move working directories along, but it
 * does not report whether that succeeded. If the kernel still has a directory that the table has
 * evicted, and another host moves it, {@code rename} fails with ESTALE until a {@code stat} of the
 * new path.
 */
public final class KernelNodes {
  /** The node of the mount's root, whichever directory that is. */
  public static final long ROOT = 1;

  /** Beyond this number of nodes, the directories that were not used recently are forgotten. */
  static final int NODES_MAX = 1 << 17;

  /** Leaves room for 2^18 partitions. */
  private static final int ALIAS_SHIFT = InodeId.PARTITION_SHIFT + 18;

  private static final int ALIASES = 1 << (Long.SIZE - ALIAS_SHIFT);

  /** The hash of a node whose name is unknown or now denotes another inode. */
  private static final long NO_NAME = 0;

  /** The parent of a removed directory's node, which no lookup matches. */
  private static final long NO_PARENT = 0;

  /** Added to a pin's deadline, so that parallel lookups in one directory rarely write it. */
  private static final long PIN_STEP_NANOS = 10_000_000;

  // The words of a DIRECTORY_NODE record.
  private static final int ID = 0;
  private static final int PARENT = 1;
  private static final int NAME_HASH = 2;

  private final MountState state;
  private final InodeId root;
  private final int nodesMax;
  private final LongSupplier nanoTime;

  /** Both maps are changed under the lock. The lists are immutable, newest first. */
  private final Map<InodeId, List<Node>> byInode = new ConcurrentHashMap<>();

  private final Map<Location, Node> byLocation = new ConcurrentHashMap<>();

  @GuardedBy("this")
  private int size;

  /** The number of nodes whose alias number is not 0. */
  @GuardedBy("this")
  private int aliased;

  /** The position of the CLOCK eviction. */
  @GuardedBy("this")
  private Iterator<List<Node>> clockHand = Collections.emptyIterator();

  private record Location(long parent, long nameHash) {
    /** Hashes the name with FNV-1a. */
    static Location of(long parent, ByteString name) {
      long hash = 0xcbf2_9ce4_8422_2325L;
      for (int i = 0; i < name.size(); i++) {
        hash = (hash ^ (name.byteAt(i) & 0xff)) * 0x100_0000_01b3L;
      }
      return new Location(parent, hash);
    }

    /** Written out, like {@link InodeId#equals}, because every lookup uses them. */
    @Override
    public boolean equals(@Nullable Object other) {
      return other instanceof Location that && that.parent == parent && that.nameHash == nameHash;
    }

    @Override
    public int hashCode() {
      return Long.hashCode(parent * 0x9E37_79B9_7F4A_7C15L + nameHash);
    }
  }

  private final class Node {
    final long id;
    final StateRecord record;
    volatile Location location;
    volatile boolean isUsed = true;

    /** Until when the kernel may resolve names in this node from its cache. */
    final AtomicLong pinnedUntil = new AtomicLong(nanoTime.getAsLong());

    Node(StateRecord record) {
      this.id = record.get(ID);
      this.record = record;
      this.location = new Location(record.get(PARENT), record.get(NAME_HASH));
    }

    int alias() {
      return (int) (id >>> ALIAS_SHIFT);
    }
  }

  KernelNodes(MountState state, InodeId root, int nodesMax, LongSupplier nanoTime) {
    this.nanoTime = nanoTime;
    this.state = state;
    this.root = root;
    this.nodesMax = nodesMax;
    for (StateRecord record : state.inherited(RecordKind.DIRECTORY_NODE)) {
      Node node = new Node(record);
      node.pinnedUntil.set(nanoTime.getAsLong() + KernelNameTracker.LIFETIME_NANOS);
      add(node);
    }
  }

  public InodeId inodeOf(long node) {
    return node == ROOT ? root : new InodeId(node & ((1L << ALIAS_SHIFT) - 1));
  }

  /** Returns all nodes that the kernel may have for an inode, the newest first. */
  public long[] nodesOf(InodeId inode) {
    List<Node> nodes = byInode.get(inode);
    if (nodes == null) {
      return new long[] {inode.equals(root) ? ROOT : inode.value()};
    }
    return nodes.stream().mapToLong(node -> node.id).toArray();
  }

  boolean isDirectory(long node) {
    return node == ROOT || byInode.containsKey(inodeOf(node));
  }

  /** Returns the node id for a directory entry that the kernel is about to get. */
  public long assign(long parent, ByteString name, Attributes child) {
    return assign(parent, name, child.id(), child.isDirectory());
  }

  long assign(long parent, ByteString name, InodeId child, boolean isDirectory) {
    Location location = Location.of(parent, name);
    Node known = byLocation.get(location);
    if (known != null && inodeOf(known.id).equals(child)) {
      if (!known.isUsed) {
        known.isUsed = true;
      }
      return known.id;
    }
    if (isDirectory) {
      return assignDirectory(location, child);
    }
    if (known != null) {
      vacate(location);
    }
    return child.value();
  }

  private synchronized long assignDirectory(Location location, InodeId directory) {
    List<Node> nodes = byInode.getOrDefault(directory, List.of());
    BitSet taken = new BitSet();
    for (Node node : nodes) {
      if (node.location.parent == location.parent) {
        move(node, location);
        return node.id;
      }
      taken.set(node.alias());
    }
    int alias = taken.nextClearBit(0);
    long id =
        alias < ALIASES
            ? directory.value() | ((long) alias << ALIAS_SHIFT)
            : nodes.get(nodes.size() - 1).id;
    put(id, location);
    return id;
  }

  /**
   * Returns the node id for "..". The kernel asks for it when it has resolved a file handle, and
   * then expects to find the same node in that parent.
   */
  public synchronized long assignParent(long node, InodeId parent) {
    if (parent.equals(inodeOf(node))) {
      return node;
    }
    long parentNode = nodesOf(parent)[0];
    for (Node other : byInode.getOrDefault(inodeOf(node), List.of())) {
      if (other.location.parent == parentNode) {
        vacate(other.location);
      }
    }
    put(node, new Location(parentNode, NO_NAME));
    return parentNode;
  }

  /**
   * Runs a rename that the kernel has requested, and moves the nodes as the kernel will.
   *
   * @param isExchange whether the target gets the name of the source
   */
  public void rename(
      long parent,
      ByteString name,
      long newParent,
      ByteString newName,
      boolean isExchange,
      IoAction change)
      throws IOException {
    Location from = Location.of(parent, name);
    Location to = Location.of(newParent, newName);
    // Read first, because a concurrent lookup may see the result before the change returns.
    Node source = byLocation.get(from);
    Node target = byLocation.get(to);
    change.run();
    if (source != null) {
      put(source.id, to);
    }
    if (target != null && isExchange) {
      put(target.id, from);
    }
  }

  /**
   * Retires the node of a directory that this mount has removed. The kernel treats that node as
   * dead while any process uses it, so the directory needs another one if it returns from the
   * trash.
   */
  public synchronized void onRemoved(long parent, ByteString name) {
    Node node = byLocation.get(Location.of(parent, name));
    if (node != null) {
      move(node, new Location(NO_PARENT, NO_NAME));
      node.isUsed = false;
    }
  }

  /** Records that the kernel may be about to cache a name in a directory node. */
  void onPin(long directory) {
    Node node = find(directory);
    if (node != null) {
      long deadline = nanoTime.getAsLong() + KernelNameTracker.LIFETIME_NANOS;
      if (deadline - node.pinnedUntil.get() > 0) {
        node.pinnedUntil.accumulateAndGet(
            deadline + PIN_STEP_NANOS, (one, other) -> one - other > 0 ? one : other);
      }
    }
  }

  /** Returns how long the kernel may still have cached names in the directory's other nodes. */
  long nanosPinnedInOtherNodes(long directory) {
    long left = 0;
    for (Node node : byInode.getOrDefault(inodeOf(directory), List.of())) {
      if (node.id != directory) {
        left = Math.max(left, node.pinnedUntil.get() - nanoTime.getAsLong());
      }
    }
    return left;
  }

  private @Nullable Node find(long id) {
    for (Node node : byInode.getOrDefault(inodeOf(id), List.of())) {
      if (node.id == id) {
        return node;
      }
    }
    return null;
  }

  private synchronized void put(long id, Location location) {
    Node node = find(id);
    if (node != null) {
      move(node, location);
      return;
    }
    while (size >= nodesMax) {
      advanceClock();
    }
    vacate(location);
    add(new Node(state.add(RecordKind.DIRECTORY_NODE, id, location.parent, location.nameHash)));
  }

  private synchronized void add(Node node) {
    size++;
    if (node.alias() != 0) {
      aliased++;
    }
    index(node);
  }

  private synchronized void move(Node node, Location location) {
    byLocation.remove(node.location, node);
    vacate(location);
    node.location = location;
    node.record.set(PARENT, location.parent);
    node.record.set(NAME_HASH, location.nameHash);
    node.isUsed = true;
    index(node);
  }

  /** Makes a node the newest of its directory, and the one at its location. */
  private synchronized void index(Node node) {
    InodeId directory = inodeOf(node.id);
    List<Node> others = new ArrayList<>(byInode.getOrDefault(directory, List.of()));
    others.remove(node);
    byInode.put(directory, List.copyOf(Stream.concat(Stream.of(node), others.stream()).toList()));
    if (node.location.nameHash != NO_NAME) {
      byLocation.put(node.location, node);
    }
  }

  /** Takes the name from the node at a location. The kernel may still have it in that parent. */
  private synchronized void vacate(Location location) {
    Node node = byLocation.remove(location);
    if (node != null) {
      node.location = new Location(location.parent, NO_NAME);
      node.record.set(NAME_HASH, NO_NAME);
    }
  }

  /**
   * Forgets the next directory unless it was used since the previous pass. A forgotten directory
   * gets alias number 0 at its next lookup. If it had another, the kernel drops its dentry, and
   * getcwd fails below it. Such directories are therefore kept while they fill at most half of the
   * table, counting two nodes for each alias.
   */
  private synchronized void advanceClock() {
    if (!clockHand.hasNext()) {
      clockHand = byInode.values().iterator();
    }
    List<Node> nodes = clockHand.next();
    if (nodes.stream().anyMatch(node -> node.isUsed)) {
      nodes.forEach(node -> node.isUsed = false);
    } else if (aliased > nodesMax / 4 || nodes.stream().allMatch(node -> node.alias() == 0)) {
      forget(inodeOf(nodes.get(0).id));
    }
  }

  private synchronized void forget(InodeId directory) {
    for (Node node : byInode.getOrDefault(directory, List.of())) {
      byLocation.remove(node.location, node);
      node.record.remove();
      size--;
      if (node.alias() != 0) {
        aliased--;
      }
    }
    byInode.remove(directory);
  }
}
