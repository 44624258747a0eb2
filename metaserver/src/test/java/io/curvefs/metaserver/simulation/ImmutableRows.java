package io.curvefs.metaserver.simulation;

import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.WriteSet;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Deque;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * One version of a replica's rows. It is a treap that shares its unchanged nodes with other
 * versions, so a snapshot costs nothing.
 */
final class ImmutableRows implements RowView {
  static final ImmutableRows EMPTY = new ImmutableRows(null);

  private final @Nullable Node root;

  private ImmutableRows(@Nullable Node root) {
    this.root = root;
  }

  /** A row and its subtree. The totals cover the subtree. */
  private static final class Node {
    final byte[] key;
    final byte[] value;
    final long priority;
    final long rowHash;
    final @Nullable Node left;
    final @Nullable Node right;
    final long totalHash;
    final long totalRows;
    final long totalBytes;

    Node(
        byte[] key,
        byte[] value,
        long priority,
        long rowHash,
        @Nullable Node left,
        @Nullable Node right) {
      this.key = key;
      this.value = value;
      this.priority = priority;
      this.rowHash = rowHash;
      this.left = left;
      this.right = right;
      totalHash =
          rowHash + (left == null ? 0 : left.totalHash) + (right == null ? 0 : right.totalHash);
      totalRows = 1 + (left == null ? 0 : left.totalRows) + (right == null ? 0 : right.totalRows);
      totalBytes =
          key.length
              + value.length
              + (left == null ? 0 : left.totalBytes)
              + (right == null ? 0 : right.totalBytes);
    }

    Node with(@Nullable Node newLeft, @Nullable Node newRight) {
      return new Node(key, value, priority, rowHash, newLeft, newRight);
    }

    Row row() {
      return new Row(key.clone(), value.clone());
    }
  }

  /** Returns a hash that is equal for versions with the same rows. */
  long hash() {
    return root == null ? 0 : root.totalHash;
  }

  long count() {
    return root == null ? 0 : root.totalRows;
  }

  long bytes() {
    return root == null ? 0 : root.totalBytes;
  }

  /** Returns the version after the changes. */
  ImmutableRows with(WriteSet changes) {
    ImmutableRows[] next = {this};
    changes.forEach(
        (key, value) -> next[0] = next[0].put(key, value),
        key -> next[0] = new ImmutableRows(remove(next[0].root, key)));
    return next[0];
  }

  private ImmutableRows put(byte[] key, byte[] value) {
    long priority = hash(0, key);
    return new ImmutableRows(
        insert(
            root,
            new Node(key.clone(), value.clone(), priority, hash(priority, value), null, null)));
  }

  private static long hash(long seed, byte[] bytes) {
    long hash = seed + bytes.length;
    for (byte next : bytes) {
      hash = (hash ^ next) * 0x100000001b3L;
    }
    hash = (hash ^ (hash >>> 32)) * 0x9e3779b97f4a7c15L;
    return hash ^ (hash >>> 29);
  }

  private static Node insert(@Nullable Node node, Node added) {
    if (node == null) {
      return added;
    }
    int order = Arrays.compareUnsigned(added.key, node.key);
    if (order == 0) {
      return added.with(node.left, node.right);
    }
    if (order < 0) {
      Node left = insert(node.left, added);
      return left.priority > node.priority
          ? left.with(left.left, node.with(left.right, node.right))
          : node.with(left, node.right);
    }
    Node right = insert(node.right, added);
    return right.priority > node.priority
        ? right.with(node.with(node.left, right.left), right.right)
        : node.with(node.left, right);
  }

  private static @Nullable Node remove(@Nullable Node node, byte[] key) {
    if (node == null) {
      return null;
    }
    int order = Arrays.compareUnsigned(key, node.key);
    if (order == 0) {
      return merge(node.left, node.right);
    }
    return order < 0
        ? node.with(remove(node.left, key), node.right)
        : node.with(node.left, remove(node.right, key));
  }

  private static @Nullable Node merge(@Nullable Node low, @Nullable Node high) {
    if (low == null || high == null) {
      return low == null ? high : low;
    }
    return low.priority > high.priority
        ? low.with(low.left, merge(low.right, high))
        : high.with(merge(low, high.left), high.right);
  }

  @Override
  public byte @Nullable [] get(byte[] key) {
    Node node = root;
    while (node != null) {
      int order = Arrays.compareUnsigned(key, node.key);
      if (order == 0) {
        return node.value.clone();
      }
      node = order < 0 ? node.left : node.right;
    }
    return null;
  }

  @Override
  public List<Row> scan(byte[] prefix, byte @Nullable [] after, int limit) {
    return scan(prefix, after, limit, Long.MAX_VALUE);
  }

  /** Also ends with the row whose key and value bring the total to {@code bytesMax}. */
  List<Row> scan(byte[] prefix, byte @Nullable [] after, int limit, long bytesMax) {
    Deque<Node> path = new ArrayDeque<>();
    for (Node node = root; node != null; ) {
      if (Arrays.compareUnsigned(node.key, prefix) >= 0
          && (after == null || Arrays.compareUnsigned(node.key, after) > 0)) {
        path.push(node);
        node = node.left;
      } else {
        node = node.right;
      }
    }
    List<Row> found = new ArrayList<>();
    long bytes = 0;
    while (found.size() < limit && !path.isEmpty()) {
      Node next = path.pop();
      if (!RowKeys.startsWith(next.key, prefix)) {
        break;
      }
      found.add(next.row());
      bytes += next.key.length + next.value.length;
      if (bytes >= bytesMax) {
        break;
      }
      for (Node node = next.right; node != null; node = node.left) {
        path.push(node);
      }
    }
    return found;
  }

  @Override
  public @Nullable Row lower(byte[] prefix, byte[] key) {
    Node best = null;
    for (Node node = root; node != null; ) {
      if (Arrays.compareUnsigned(node.key, key) < 0
          && (RowKeys.startsWith(node.key, prefix)
              || Arrays.compareUnsigned(node.key, prefix) < 0)) {
        best = node;
        node = node.right;
      } else {
        node = node.left;
      }
    }
    return best != null && RowKeys.startsWith(best.key, prefix) ? best.row() : null;
  }
}
