package io.curvefs.client.meta.table;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.id.InodeId;
import io.curvefs.id.InodeRanges;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.function.BiConsumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * A map from inodes to values that are stored encoded, in {@link PackedMap}s. Every read decodes a
 * new copy of the value. Thread-safe.
 */
public final class InodeMap<V> {
  private static final int STRIPE_BITS = 6;

  /** Inodes whose numbers differ only in these low bits are used together, and share a stripe. */
  private static final int ADJACENT_BITS = 8;

  private final PackedMap[] stripes = new PackedMap[1 << STRIPE_BITS];
  private final CacheSpace space;
  private final Function<V, byte[]> encoder;
  private final Function<byte[], V> decoder;
  private final @Nullable BiConsumer<byte[], byte[]> evicted;

  /** Computes a new value under a lock, so it must not use any table. */
  @FunctionalInterface
  public interface Update<V> {
    /** Returns the value to store, or null to change nothing. */
    @Nullable V apply(@Nullable V before);
  }

  /**
   * @param onRemoval receives each value that is evicted or removed, under a lock
   */
  public InodeMap(
      CacheSpace space,
      Function<V, byte[]> encoder,
      Function<byte[], V> decoder,
      @Nullable BiConsumer<InodeId, V> onRemoval) {
    this.space = space;
    this.encoder = encoder;
    this.decoder = decoder;
    this.evicted =
        onRemoval == null
            ? null
            : (key, value) ->
                onRemoval.accept(new InodeId(ByteBuffer.wrap(key).getLong()), decoder.apply(value));
    for (int i = 0; i < stripes.length; i++) {
      stripes[i] = new PackedMap(space);
    }
    space.addTable(this::evictIdle);
  }

  private PackedMap stripeOf(InodeId inode) {
    long hash = (inode.value() >>> ADJACENT_BITS) * 0x9E37_79B9_7F4A_7C15L; // Knuth 6.4
    return stripes[(int) (hash >>> (Long.SIZE - STRIPE_BITS))];
  }

  private static byte[] key(InodeId inode) {
    byte[] key = new byte[Long.BYTES];
    for (int i = 0; i < key.length; i++) {
      key[i] = (byte) (inode.value() >>> (Byte.SIZE * (key.length - 1 - i)));
    }
    return key;
  }

  /**
   * Returns a counter that rises whenever an inode's value is stored or removed, and with some
   * other values too. Takes no lock.
   */
  public long changeCount(InodeId inode) {
    return stripeOf(inode).changeCount();
  }

  public @Nullable V get(InodeId inode) {
    PackedMap stripe = stripeOf(inode);
    byte[] key = key(inode);
    byte[] value;
    synchronized (stripe) {
      value = stripe.get(key);
    }
    return value == null ? null : decoder.apply(value);
  }

  /**
   * Visits the values of a range of inodes under a lock, so the visitor must not use any table.
   *
   * @param first a multiple of {@link InodeRanges#SIZE}
   */
  public void scanRange(long first, BiConsumer<InodeId, V> visitor) {
    InodeId last = new InodeId(first + InodeRanges.SIZE - 1);
    PackedMap stripe = stripeOf(last);
    synchronized (stripe) {
      stripe.scan(
          Arrays.copyOf(key(last), Long.BYTES - 1),
          (key, value) -> {
            long inode = ByteBuffer.wrap(key).getLong();
            if (inode <= last.value()) {
              visitor.accept(new InodeId(inode), decoder.apply(value));
            }
            return inode < last.value();
          });
    }
  }

  /** Updates a value atomically. May evict others, so the caller must not hold a table's lock. */
  public void update(InodeId inode, Update<V> update) {
    space.admit(updateWithoutAdmission(inode, update), () -> remove(inode));
  }

  /**
   * Updates a value atomically and evicts nothing.
   *
   * @return the growth in bytes, which the caller passes to {@link CacheSpace#admit}
   */
  @CanIgnoreReturnValue
  public int updateWithoutAdmission(InodeId inode, Update<V> update) {
    PackedMap stripe = stripeOf(inode);
    byte[] key = key(inode);
    synchronized (stripe) {
      byte[] before = stripe.get(key);
      V after = update.apply(before == null ? null : decoder.apply(before));
      return after == null ? 0 : stripe.put(key, encoder.apply(after));
    }
  }

  public void remove(InodeId inode) {
    PackedMap stripe = stripeOf(inode);
    byte[] key = key(inode);
    synchronized (stripe) {
      byte[] value = stripe.remove(key);
      if (value != null && evicted != null) {
        evicted.accept(key, value);
      }
    }
  }

  public void clear() {
    for (PackedMap stripe : stripes) {
      synchronized (stripe) {
        stripe.clear(evicted);
      }
    }
  }

  private void evictIdle(long period) {
    for (PackedMap stripe : stripes) {
      synchronized (stripe) {
        stripe.evictIdle(period, evicted);
      }
    }
  }
}
