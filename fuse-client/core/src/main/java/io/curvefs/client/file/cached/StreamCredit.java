package io.curvefs.client.file.cached;

import io.curvefs.cache.readahead.StreamPredictor;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Predicts from the other files of a mount: streams earn a credit that each guess spends, and a
 * header cancels it. Thread-safe.
 *
 * <p>Until the first header, and again after a stream, a run that begins with a large read may
 * overdraw the credit, so that the first streams of a mount do not wait.
 */
final class StreamCredit implements StreamPredictor {
  /** Bounds the wrong guesses for files that stay open. */
  static final int BLOCKS_MAX = 128;

  private final AtomicInteger blocks = new AtomicInteger();

  @Override
  public boolean presumesStream(boolean beganLarge) {
    int floor = beganLarge ? -BLOCKS_MAX : 0;
    return blocks.getAndUpdate(left -> left > floor ? left - 1 : left) > floor;
  }

  /** Earns more than the stream has spent, so that the number of concurrent streams can grow. */
  @Override
  public void onStream() {
    blocks.updateAndGet(left -> Math.min(BLOCKS_MAX, Math.max(0, left) + 2));
  }

  @Override
  public void onHeader() {
    blocks.set(-BLOCKS_MAX);
  }
}
