package io.curvefs.client.vfs;

import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import io.curvefs.id.InodeId;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * The part of a {@link DirectoryStream} that survives the worker: its handle, and the pages of its
 * last read. A listing therefore continues whatever the {@link DirectoryOffsetIndex} has evicted.
 * Not thread-safe.
 */
final class DirectoryStreamRecords {
  private final MountState state;
  private final Map<ListedPage, StateRecord> pages = new LinkedHashMap<>();

  private final StateRecord open;

  private DirectoryStreamRecords(MountState state, StateRecord open) {
    this.state = state;
    this.open = open;
  }

  static DirectoryStreamRecords add(
      MountState state, long handle, InodeId directory, InodeId parent) {
    return new DirectoryStreamRecords(
        state, state.add(RecordKind.LISTING_HANDLE, directory.value(), handle, parent.value()));
  }

  /** Returns the directories that earlier workers left open. */
  static List<DirectoryStreamRecords> inherit(MountState state) {
    Map<Long, DirectoryStreamRecords> all = new HashMap<>();
    for (RecordKind kind : List.of(RecordKind.LISTING_HANDLE, RecordKind.DIRECTORY_HANDLE)) {
      for (StateRecord open : state.inherited(kind)) {
        DirectoryStreamRecords one = new DirectoryStreamRecords(state, open);
        if (all.putIfAbsent(one.handle(), one) != null) {
          open.remove(); // a worker of 0.9 was killed while it replaced this record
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
    return List.copyOf(all.values());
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

  /** Saves a page. Must precede the reply that contains its offsets. */
  void save(ListedPage page) {
    pages.computeIfAbsent(
        page, absent -> state.addBytes(RecordKind.LISTING_PAGE, page.encode(handle())));
  }

  /** Saves a page, and removes the others. */
  void saveOnly(ListedPage page) {
    save(page);
    StateRecord kept = pages.remove(page);
    clear();
    pages.put(page, kept);
  }

  void clear() {
    pages.values().forEach(StateRecord::remove);
    pages.clear();
  }

  void remove() {
    clear();
    open.remove();
  }
}
