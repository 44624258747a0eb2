package io.curvefs.client.vfs;

import com.google.protobuf.ByteString;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import io.curvefs.client.vfs.DirectoryOffsetIndex.ListingPage;
import io.curvefs.id.InodeId;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * The part of a {@link DirectoryStream} that survives the worker: its handle, the bounds of all
 * pages, and the name hashes of some. Shared memory is never reclaimed, so between upgrades only
 * the pages of the last read keep their hashes here. Not thread-safe.
 */
final class DirectoryStreamRecords {
  /** The handle and the position of the page's first entry, with which both byte records start. */
  private static final int KEY_BYTES = 2 * Long.BYTES;

  private final MountState state;
  private final StateRecord open;
  private final List<StateRecord> pages = new ArrayList<>();

  /** By the position of the page's first entry. */
  private final Map<Long, StateRecord> hashes = new HashMap<>();

  private boolean removed;

  private DirectoryStreamRecords(MountState state, StateRecord open) {
    this.state = state;
    this.open = open;
  }

  static DirectoryStreamRecords add(
      MountState state, long handle, InodeId directory, InodeId parent) {
    return new DirectoryStreamRecords(
        state, state.add(RecordKind.DIRECTORY_HANDLE, directory.value(), handle, parent.value()));
  }

  /** Returns the directories that earlier workers left open. */
  static List<DirectoryStreamRecords> inherit(MountState state) {
    Map<Long, SortedMap<Long, StateRecord>> pages = byHandle(state, RecordKind.DIRECTORY_PAGE);
    Map<Long, SortedMap<Long, StateRecord>> hashes = byHandle(state, RecordKind.DIRECTORY_HASHES);
    List<DirectoryStreamRecords> all = new ArrayList<>();
    for (StateRecord open : state.inherited(RecordKind.DIRECTORY_HANDLE)) {
      DirectoryStreamRecords one = new DirectoryStreamRecords(state, open);
      one.pages.addAll(pages.getOrDefault(one.handle(), new TreeMap<>()).values());
      one.hashes.putAll(hashes.getOrDefault(one.handle(), new TreeMap<>()));
      all.add(one);
    }
    return all;
  }

  private static Map<Long, SortedMap<Long, StateRecord>> byHandle(
      MountState state, RecordKind kind) {
    Map<Long, SortedMap<Long, StateRecord>> found = new HashMap<>();
    for (StateRecord record : state.inherited(kind)) {
      ByteBuffer in = contentOf(record);
      found.computeIfAbsent(in.getLong(), handle -> new TreeMap<>()).put(in.getLong(), record);
    }
    return found;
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

  /** Adds the saved pages to an empty index. */
  void restore(DirectoryOffsetIndex index) {
    for (StateRecord page : pages) {
      ByteBuffer in = contentOf(page).position(KEY_BYTES);
      int count = in.getInt();
      boolean isLast = in.getInt() != 0;
      index.add(ByteString.copyFrom(in), count, hashesAt(index.end()), isLast);
    }
    StateRecord withoutPage = hashes.remove(index.end());
    if (withoutPage != null) {
      withoutPage.remove();
    }
  }

  private long @Nullable [] hashesAt(long number) {
    StateRecord record = hashes.get(number);
    if (record == null) {
      return null;
    }
    ByteBuffer in = contentOf(record).position(KEY_BYTES);
    long[] names = new long[in.remaining() / Long.BYTES];
    in.asLongBuffer().get(names);
    return names;
  }

  /** Saves the page that follows those saved so far. */
  void addPage(ListingPage page, boolean isLast) {
    saveHashes(page); // first: without them, a successor could miss entries
    byte[] content = new byte[KEY_BYTES + 2 * Integer.BYTES + page.last().size()];
    page.last().copyTo(putKey(content, page).putInt(page.count()).putInt(isLast ? 1 : 0));
    pages.add(state.addBytes(RecordKind.DIRECTORY_PAGE, content));
  }

  /** Saves the hashes of a page, if the index still has them. */
  void saveHashes(ListingPage page) {
    long[] names = page.hashes();
    if (names != null && !removed && !hashes.containsKey(page.number())) {
      byte[] content = new byte[KEY_BYTES + names.length * Long.BYTES];
      putKey(content, page).asLongBuffer().put(names);
      hashes.put(page.number(), state.addBytes(RecordKind.DIRECTORY_HASHES, content));
    }
  }

  private ByteBuffer putKey(byte[] content, ListingPage page) {
    return ByteBuffer.wrap(content)
        .order(ByteOrder.LITTLE_ENDIAN)
        .putLong(handle())
        .putLong(page.number());
  }

  /** Removes the hashes of all other pages. */
  void retainHashes(ListingPage page) {
    StateRecord kept = hashes.remove(page.number());
    removeHashes();
    if (kept != null) {
      hashes.put(page.number(), kept);
    }
  }

  private void removeHashes() {
    hashes.values().forEach(StateRecord::remove);
    hashes.clear();
  }

  /** Removes all pages, in an order that leaves a valid listing wherever the worker is killed. */
  void clear() {
    removeHashes();
    while (!pages.isEmpty()) {
      pages.remove(pages.size() - 1).remove();
    }
  }

  void remove() {
    removed = true;
    clear();
    open.remove();
  }
}
