package io.curvefs.client.vfs;

import com.google.protobuf.ByteString;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import io.curvefs.id.InodeId;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * The part of a {@link DirectoryStream} that survives the worker: its handle, and the pages of its
 * last read. A listing therefore continues whatever the {@link DirectoryOffsetIndex} has evicted.
 * Not thread-safe.
 */
final class DirectoryStreamRecords {
  private final MountState state;
  private final Map<ListedPage, StateRecord> pages = new LinkedHashMap<>();

  /** The pages that a worker of release 0.8 or earlier has listed, with positions as offsets. */
  private final List<ListedPage> legacyPages = new ArrayList<>();

  private final List<StateRecord> legacyRecords = new ArrayList<>();

  private StateRecord open;
  private RecordKind kind;

  private DirectoryStreamRecords(MountState state, StateRecord open, RecordKind kind) {
    this.state = state;
    this.open = open;
    this.kind = kind;
  }

  static DirectoryStreamRecords add(
      MountState state, long handle, InodeId directory, InodeId parent) {
    RecordKind kind = RecordKind.DIRECTORY_HANDLE;
    return new DirectoryStreamRecords(
        state, state.add(kind, directory.value(), handle, parent.value()), kind);
  }

  /** Returns the directories that earlier workers left open. */
  static List<DirectoryStreamRecords> inherit(MountState state) {
    Map<Long, DirectoryStreamRecords> all = new HashMap<>();
    for (RecordKind kind : List.of(RecordKind.LISTING_HANDLE, RecordKind.DIRECTORY_HANDLE)) {
      for (StateRecord open : state.inherited(kind)) {
        DirectoryStreamRecords one = new DirectoryStreamRecords(state, open, kind);
        if (all.putIfAbsent(one.handle(), one) != null) {
          open.remove(); // the worker was killed while it replaced this record
        }
      }
    }
    for (StateRecord record : state.inherited(RecordKind.LISTING_PAGE)) {
      ByteBuffer in = contentOf(record);
      DirectoryStreamRecords owner = all.get(in.getLong());
      if (owner != null) {
        owner.pages.put(ListedPage.decode(in), record);
      }
    }
    Map<Long, Map<Long, StateRecord>> bounds = byHandle(state, RecordKind.DIRECTORY_PAGE);
    Map<Long, Map<Long, StateRecord>> hashes = byHandle(state, RecordKind.DIRECTORY_HASHES);
    all.forEach(
        (handle, one) ->
            one.inheritLegacy(
                bounds.getOrDefault(handle, Map.of()), hashes.getOrDefault(handle, Map.of())));
    return List.copyOf(all.values());
  }

  /** Returns legacy records by their handle, and sorted by the position of their first entry. */
  private static Map<Long, Map<Long, StateRecord>> byHandle(MountState state, RecordKind kind) {
    Map<Long, Map<Long, StateRecord>> found = new HashMap<>();
    for (StateRecord record : state.inherited(kind)) {
      ByteBuffer in = contentOf(record);
      found.computeIfAbsent(in.getLong(), handle -> new TreeMap<>()).put(in.getLong(), record);
    }
    return found;
  }

  /** Leaves the records unchanged, because their worker returns if this one fails to start. */
  private void inheritLegacy(Map<Long, StateRecord> bounds, Map<Long, StateRecord> hashes) {
    int keyBytes = 2 * Long.BYTES;
    ByteString after = ByteString.EMPTY;
    for (Map.Entry<Long, StateRecord> page : bounds.entrySet()) {
      ByteString last =
          ByteString.copyFrom(contentOf(page.getValue()).position(keyBytes + 2 * Integer.BYTES));
      StateRecord names = hashes.get(page.getKey());
      if (names != null) {
        long[] known = ListedPage.decodeHashes(contentOf(names).position(keyBytes));
        legacyPages.add(new ListedPage(directory(), page.getKey(), after, last, known));
      }
      after = last;
    }
    legacyRecords.addAll(hashes.values()); // first, so that a kill leaves none without its bounds
    legacyRecords.addAll(bounds.values());
  }

  private static ByteBuffer contentOf(StateRecord record) {
    return ByteBuffer.wrap(record.bytes()).order(ByteOrder.LITTLE_ENDIAN);
  }

  InodeId directory() {
    return new InodeId(open.get(0));
  }

  long handle() {
    return open.get(1);
  }

  InodeId parent() {
    return new InodeId(open.get(2));
  }

  /** Returns the page of the last read that contains an offset, or null. */
  @Nullable ListedPage find(long offset) {
    return ListedPage.lastWith(offset, List.copyOf(pages.keySet()));
  }

  /** Returns the page in which release 0.8 or earlier has assigned an offset, or null. */
  @Nullable ListedPage findLegacy(long offset) {
    return ListedPage.lastWith(offset, legacyPages);
  }

  /** Saves a page. Must precede the reply that contains its offsets. */
  void save(ListedPage page) {
    if (kind == RecordKind.DIRECTORY_HANDLE) {
      StateRecord unread = open;
      kind = RecordKind.LISTING_HANDLE;
      open = state.add(kind, directory().value(), handle(), parent().value());
      unread.remove();
    }
    pages.computeIfAbsent(
        page, absent -> state.addBytes(RecordKind.LISTING_PAGE, page.encode(handle())));
  }

  /** Saves a page, and removes the others. */
  void saveOnly(ListedPage page) {
    save(page);
    StateRecord kept = pages.remove(page);
    removePages();
    pages.put(page, kept);
  }

  private void removePages() {
    pages.values().forEach(StateRecord::remove);
    pages.clear();
  }

  void clear() {
    removePages();
    legacyRecords.forEach(StateRecord::remove);
    legacyRecords.clear();
    legacyPages.clear();
  }

  void remove() {
    clear();
    open.remove();
  }
}
