package io.curvefs.client.state;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.Objects;

/**
 * One record of the {@link MountState}: a few 64-bit words, or bytes. Once it is removed, its words
 * read as 0 and ignore writes. Thread-safe.
 */
public final class StateRecord {
  /** The content of a byte record is stored in parts of this size. */
  public static final int PART_BYTES = RecordStore.DATA_BYTES;

  private final RecordStore store;

  /** The position in the slot of the record's word 0. */
  private final int firstWord;

  /** 0 once the record is removed. */
  @GuardedBy("this")
  private int slot;

  StateRecord(RecordStore store, int slot, int firstWord) {
    this.store = store;
    this.slot = slot;
    this.firstWord = firstWord;
  }

  public synchronized long get(int word) {
    return slot == 0 ? 0 : store.get(slot, position(word));
  }

  /** Changes one word atomically. */
  public synchronized void set(int word, long value) {
    if (slot != 0) {
      store.set(slot, position(word), value);
    }
  }

  private int position(int word) {
    return firstWord + Objects.checkIndex(word, RecordStore.WORDS - firstWord);
  }

  /** Returns the content of a record from {@link MountState#addBytes}; empty once it is removed. */
  public synchronized byte[] bytes() {
    return slot == 0 ? new byte[0] : store.bytes(slot);
  }

  /**
   * Returns the addresses of a byte record's parts, so that a system call can fill them. They are
   * valid until the record is removed.
   */
  public synchronized long[] partAddresses() {
    return store.partAddresses(slot);
  }

  /** Removes the record atomically. Idempotent. */
  public synchronized void remove() {
    store.remove(slot);
    slot = 0;
  }

  synchronized boolean isRemoved() {
    return slot == 0;
  }
}
