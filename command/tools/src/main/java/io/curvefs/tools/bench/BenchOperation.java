package io.curvefs.tools.bench;

import java.util.Locale;

/** The measured operations, in execution order. */
enum BenchOperation {
  BIG_WRITE("big file: write, fsync, close", true, false),
  BIG_READ_COLD("big file: read, cold", true, true),
  BIG_READ_WARM("big file: read again, warm", true, false),
  SMALL_CREATE("small files: create, write, close", false, false),
  SMALL_READ_COLD("small files: read, cold", false, true),
  SMALL_READ_WARM("small files: read again, warm", false, false),
  SMALL_STAT("small files: stat, cold", false, true),
  SMALL_DELETE("small files: delete", false, false);

  private final String title;
  private final boolean big;
  private final boolean cold;

  BenchOperation(String title, boolean big, boolean cold) {
    this.title = title;
    this.big = big;
    this.cold = cold;
  }

  String title() {
    return title;
  }

  /** Returns whether it uses the big file, whose rate is reported in bytes instead of files. */
  boolean big() {
    return big;
  }

  /** Returns whether caches are dropped first. */
  boolean cold() {
    return cold;
  }

  /** Returns the name used in JSON output. */
  String key() {
    return name().toLowerCase(Locale.ROOT);
  }
}
