package io.curvefs.client.file.cached;

import io.curvefs.cache.BlockCache;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.LongSupplier;

/** The read-ahead state that all files of a mount share. Thread-safe. */
public final class MountReadAhead {
  final BlockCache cache;
  final LongSupplier nanoTime;
  final AtomicInteger streamedFiles = new AtomicInteger();
  final ColumnarFiles columnar = new ColumnarFiles();
  final StreamCredit credit = new StreamCredit();

  public MountReadAhead(BlockCache cache, LongSupplier nanoTime) {
    this.cache = cache;
    this.nanoTime = nanoTime;
  }
}
