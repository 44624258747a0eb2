package io.curvefs.runtime.concurrent;

import java.util.Iterator;
import java.util.List;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * Divides state by key into stripes, so that threads with different keys rarely share a lock.
 * Callers synchronize on a stripe, and never hold two stripes of one instance. Immutable.
 *
 * @param <S> the state of one stripe
 */
public final class Stripes<S> implements Iterable<S> {
  private static final int BITS = 6;
  public static final int COUNT = 1 << BITS;

  private final List<S> stripes;

  public Stripes(Supplier<S> newStripe) {
    this.stripes = Stream.generate(newStripe).limit(COUNT).toList();
  }

  /** Returns the stripe of a key. Equal keys have the same stripe. */
  public S of(Object key) {
    return stripes.get((key.hashCode() * 0x9E37_79B9) >>> (Integer.SIZE - BITS)); // Knuth 6.4
  }

  @Override
  public Iterator<S> iterator() {
    return stripes.iterator();
  }
}
