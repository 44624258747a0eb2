package io.curvefs.metaserver.store;

import com.google.protobuf.MessageLite;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * An overlay of changes that are not in the store yet; reads see them. Not thread-safe. {@link
 * #rollback} undoes a failed step back to the last {@link #mark}.
 */
public final class WriteSet implements RowView {
  private static final Comparator<byte[]> UNSIGNED = Arrays::compareUnsigned;

  /** Tombstone for a deleted row; compared by identity. */
  private static final byte[] DELETED = new byte[0];

  private final RowView base;

  /** The new value of each changed key. */
  private final NavigableMap<byte[], byte[]> changes = new TreeMap<>(UNSIGNED);

  /** The value in {@link #changes} before each change since the mark; null if there was none. */
  private final List<UndoRecord> undo = new ArrayList<>();

  @SuppressWarnings("ArrayRecordComponent") // never compared
  private record UndoRecord(byte[] key, byte @Nullable [] before) {}

  public WriteSet(RowView base) {
    this.base = base;
  }

  @Override
  public byte @Nullable [] get(byte[] key) {
    return resolve(key, changes.get(key));
  }

  private byte @Nullable [] resolve(byte[] key, byte @Nullable [] changed) {
    if (changed == null) {
      return base.get(key);
    }
    return changed == DELETED ? null : changed;
  }

  @Override
  public List<Row> scan(byte[] prefix, byte @Nullable [] after, int limit) {
    NavigableMap<byte[], byte[]> changed = changedUnder(prefix, after);
    if (changed.isEmpty()) {
      return base.scan(prefix, after, limit);
    }
    // Deletions hide stored rows, so fetch one extra row per change.
    List<Row> stored = base.scan(prefix, after, limit + changed.size());
    NavigableMap<byte[], byte[]> merged = new TreeMap<>(UNSIGNED);
    for (Row row : stored) {
      merged.put(row.key(), row.value());
    }
    byte[] lastStored =
        stored.size() == limit + changed.size() ? stored.get(stored.size() - 1).key() : null;
    changed.forEach(
        (key, value) -> {
          if (lastStored == null || UNSIGNED.compare(key, lastStored) <= 0) {
            if (value == DELETED) {
              merged.remove(key);
            } else {
              merged.put(key, value);
            }
          }
        });
    List<Row> rows = new ArrayList<>();
    for (Map.Entry<byte[], byte[]> row : merged.entrySet()) {
      if (rows.size() == limit) {
        break;
      }
      rows.add(new Row(row.getKey(), row.getValue()));
    }
    return rows;
  }

  @Override
  public @Nullable Row lower(byte[] prefix, byte[] key) {
    Row stored = base.lower(prefix, key);
    Map.Entry<byte[], byte[]> change = changes.lowerEntry(key);
    // Step backwards through the changes and the stored rows together, so that no deleted row below
    // the result is visited.
    while (change != null && RowKeys.startsWith(change.getKey(), prefix)) {
      int order = stored == null ? 1 : UNSIGNED.compare(change.getKey(), stored.key());
      if (order < 0) {
        return stored;
      }
      if (change.getValue() != DELETED) {
        return new Row(change.getKey(), change.getValue());
      }
      if (stored != null && order == 0) {
        stored = base.lower(prefix, stored.key());
      }
      change = changes.lowerEntry(change.getKey());
    }
    return stored;
  }

  private NavigableMap<byte[], byte[]> changedUnder(byte[] prefix, byte @Nullable [] after) {
    NavigableMap<byte[], byte[]> tail =
        after == null ? changes.tailMap(prefix, true) : changes.tailMap(after, false);
    NavigableMap<byte[], byte[]> under = new TreeMap<>(UNSIGNED);
    for (Map.Entry<byte[], byte[]> change : tail.entrySet()) {
      if (!RowKeys.startsWith(change.getKey(), prefix)) {
        break;
      }
      under.put(change.getKey(), change.getValue());
    }
    return under;
  }

  public void put(byte[] key, byte[] value) {
    undo.add(new UndoRecord(key, changes.put(key, value)));
  }

  public void put(byte[] key, MessageLite.Builder value) {
    put(key, value.build().toByteArray());
  }

  public void delete(byte[] key) {
    undo.add(new UndoRecord(key, changes.put(key, DELETED)));
  }

  /** Sets a savepoint: later rollbacks keep all changes made so far. */
  public void mark() {
    undo.clear();
  }

  /** Returns the matching keys that were put or deleted since the last {@link #mark}, once each. */
  public Iterable<byte[]> keysChangedSinceMark(Predicate<byte[]> filter) {
    Set<byte[]> keys = new TreeSet<>(UNSIGNED);
    for (UndoRecord change : undo) {
      if (filter.test(change.key)) {
        keys.add(change.key);
      }
    }
    return keys;
  }

  /** Returns the value that a key had at the last {@link #mark}, or null. */
  public byte @Nullable [] getAtMark(byte[] key) {
    for (UndoRecord change : undo) {
      if (Arrays.equals(change.key, key)) {
        return resolve(key, change.before);
      }
    }
    return get(key);
  }

  /** Undoes every change since the last {@link #mark}. */
  public void rollback() {
    for (int i = undo.size() - 1; i >= 0; i--) {
      UndoRecord change = undo.get(i);
      if (change.before == null) {
        changes.remove(change.key);
      } else {
        changes.put(change.key, change.before);
      }
    }
    undo.clear();
  }

  /** Visits every change in key order. */
  public <E extends Exception> void forEach(PutVisitor<E> put, DeleteVisitor<E> delete) throws E {
    for (Map.Entry<byte[], byte[]> change : changes.entrySet()) {
      if (change.getValue() == DELETED) {
        delete.accept(change.getKey());
      } else {
        put.accept(change.getKey(), change.getValue());
      }
    }
  }

  /** Receives a row's new value. */
  public interface PutVisitor<E extends Exception> {
    void accept(byte[] key, byte[] value) throws E;
  }

  /** Receives the key of a deleted row. */
  public interface DeleteVisitor<E extends Exception> {
    void accept(byte[] key) throws E;
  }
}
