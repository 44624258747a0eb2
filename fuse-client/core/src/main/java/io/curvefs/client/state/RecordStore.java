package io.curvefs.client.state;

import io.curvefs.runtime.libc.NativeMemory;
import java.lang.invoke.VarHandle;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * An array of 128-byte slots in memory that outlives the process. Slot 0 is the header. Word 0 of
 * every other slot is its tag, which is 0 if the slot is free. The tag is written last, so a
 * process that is killed at any point leaves only complete records. Thread-safe.
 *
 * <p>A byte record is a slot with its length in word 1, followed by a chain of continuation slots.
 * Word 2 of each of them has the number of the next slot, and words 3 to 15 hold the bytes.
 */
final class RecordStore {
  static final int WORDS = 16;
  static final int SLOT_BYTES = WORDS * Long.BYTES;
  static final int CHUNK_BYTES = 256 << 10;

  /** Tag bits above the code of the {@link RecordKind}. */
  static final long NOTE = 1L << 32;

  static final long BYTES = 1L << 33;
  private static final long CONTINUATION = 1L << 34;

  private static final int CHUNK_SLOTS = CHUNK_BYTES / SLOT_BYTES;
  private static final int LENGTH = 1;
  private static final int NEXT = 2;
  private static final int DATA = 3;
  static final int DATA_BYTES = (WORDS - DATA) * Long.BYTES;

  private final IntFunction<ByteBuffer> chunkSource;

  /** Replaced under the lock. */
  private volatile List<ByteBuffer> chunks = List.of();

  /**
   * The address of each chunk; replaced under the lock. Every lookup adds a record, and without the
   * C2 compiler a word costs several calls through a {@link ByteBuffer}.
   */
  private volatile long[] addresses = {};

  /** A lock-free stack of the free slots. Nodes are never reused, which rules out ABA races. */
  private final AtomicReference<@Nullable FreeSlot> free = new AtomicReference<>();

  private record FreeSlot(int slot, @Nullable FreeSlot next) {}

  /**
   * Opens the store.
   *
   * @param chunkSource returns the direct buffer with a given number; zeros if it is new
   */
  RecordStore(IntFunction<ByteBuffer> chunkSource, int chunkCount) {
    this.chunkSource = chunkSource;
    for (int i = 0; i < Math.max(1, chunkCount); i++) {
      addChunk();
    }
  }

  private synchronized void addChunk() {
    List<ByteBuffer> grown = new ArrayList<>(chunks);
    grown.add(chunkSource.apply(grown.size()));
    chunks = grown;
    addresses = grown.stream().mapToLong(NativeMemory::address).toArray();
  }

  /**
   * Returns the slots of all records, and makes the others available. Call it once, before {@link
   * #add}.
   */
  synchronized List<Integer> recover() {
    int count = chunks.size() * CHUNK_SLOTS;
    List<Integer> records = new ArrayList<>();
    BitSet used = new BitSet(count);
    for (int slot = 1; slot < count; slot++) {
      long tag = get(slot, 0);
      if (tag != 0 && tag != CONTINUATION) {
        records.add(slot);
        for (int part = slot; part != 0; part = next(part)) {
          used.set(part);
        }
      }
    }
    for (int slot = count - 1; slot > 0; slot--) {
      if (!used.get(slot)) {
        release(slot);
      }
    }
    return records;
  }

  /** Returns the slots with a tag. It changes nothing, so another process may be using them. */
  synchronized IntStream slotsWith(long tag) {
    return IntStream.range(1, chunks.size() * CHUNK_SLOTS).filter(slot -> get(slot, 0) == tag);
  }

  private int next(int slot) {
    return (get(slot, 0) & (BYTES | CONTINUATION)) == 0 ? 0 : (int) get(slot, NEXT);
  }

  private int allocate() {
    while (true) {
      FreeSlot top = free.get();
      if (top == null) {
        growIfFull();
      } else if (free.compareAndSet(top, top.next)) {
        return top.slot;
      }
    }
  }

  private synchronized void growIfFull() {
    if (free.get() == null) {
      int first = chunks.size() * CHUNK_SLOTS;
      addChunk();
      for (int slot = first + CHUNK_SLOTS - 1; slot >= first; slot--) {
        release(slot);
      }
    }
  }

  private void release(int slot) {
    set(slot, 0, 0);
    FreeSlot top;
    do {
      top = free.get();
    } while (!free.compareAndSet(top, new FreeSlot(slot, top)));
  }

  /** Adds a record and returns its slot. */
  int add(long tag, long[] words) {
    if (words.length >= WORDS) {
      throw new IllegalArgumentException("a record cannot have " + words.length + " words");
    }
    int slot = allocate();
    fill(slot, words);
    set(slot, 0, tag);
    return slot;
  }

  /** Writes all words after the tag; those not given are 0. */
  private void fill(int slot, long... words) {
    long address = address(slot, 1);
    for (int word = 0; word < WORDS - 1; word++, address += Long.BYTES) {
      NativeMemory.putLong(address, word < words.length ? words[word] : 0);
    }
  }

  /** Adds a byte record and returns its first slot. */
  int addBytes(long tag, byte[] bytes) {
    int next = 0;
    for (int part = Math.max(0, bytes.length - 1) / DATA_BYTES; part >= 0; part--) {
      int from = part * DATA_BYTES;
      int slot = allocate();
      fill(slot, part == 0 ? bytes.length : 0, next);
      chunk(slot).put(offset(slot, DATA), bytes, from, Math.min(DATA_BYTES, bytes.length - from));
      set(slot, 0, part == 0 ? tag | BYTES : CONTINUATION);
      next = slot;
    }
    return next;
  }

  byte[] bytes(int slot) {
    if ((get(slot, 0) & BYTES) == 0) {
      throw new IllegalStateException("slot " + slot + " is not a byte record");
    }
    byte[] bytes = new byte[(int) get(slot, LENGTH)];
    int part = slot;
    for (int from = 0; from < bytes.length; from += DATA_BYTES) {
      chunk(part).get(offset(part, DATA), bytes, from, Math.min(DATA_BYTES, bytes.length - from));
      part = next(part);
    }
    return bytes;
  }

  long[] partAddresses(int slot) {
    return IntStream.iterate(slot, part -> part != 0, this::next)
        .mapToLong(part -> address(part, DATA))
        .toArray();
  }

  void remove(int slot) {
    int part = slot;
    while (part != 0) {
      int next = next(part);
      release(part);
      part = next;
    }
  }

  long get(int slot, int word) {
    try {
      return NativeMemory.getLong(address(slot, word));
    } finally {
      Reference.reachabilityFence(this);
    }
  }

  /** Writes a word after all earlier writes of this thread, and before all later ones. */
  void set(int slot, int word, long value) {
    VarHandle.releaseFence();
    try {
      NativeMemory.putLong(address(slot, word), value);
    } finally {
      Reference.reachabilityFence(this);
    }
    VarHandle.releaseFence();
  }

  /** Returns a copy of the whole store, repeated until no other thread has changed it meanwhile. */
  byte[] toBytes() {
    byte[] image;
    do {
      image = copy();
    } while (!Arrays.equals(image, copy()));
    return image;
  }

  private synchronized byte[] copy() {
    byte[] image = new byte[chunks.size() * CHUNK_BYTES];
    for (int i = 0; i < chunks.size(); i++) {
      chunks.get(i).get(0, image, i * CHUNK_BYTES, CHUNK_BYTES);
    }
    return image;
  }

  private ByteBuffer chunk(int slot) {
    return chunks.get(slot / CHUNK_SLOTS);
  }

  private long address(int slot, int word) {
    if (slot < 0) {
      throw new IllegalStateException("the mount's state is corrupt: slot " + slot);
    }
    return addresses[slot / CHUNK_SLOTS] + offset(slot, word);
  }

  private static int offset(int slot, int word) {
    return slot % CHUNK_SLOTS * SLOT_BYTES + word * Long.BYTES;
  }
}
