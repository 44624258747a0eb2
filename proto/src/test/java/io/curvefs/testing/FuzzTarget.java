package io.curvefs.testing;

import static org.assertj.core.api.Assertions.assertThat;

import com.sun.management.ThreadMXBean;
import java.lang.management.ManagementFactory;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Checks that a parser gives a result or its documented error for any input, in bounded memory.
 * JUnit runs a target on its seeds, and {@code bin/fuzz} on mutations of them, with a time limit.
 * The name of a subclass ends in {@code FuzzTest}, and its own tests replay what the fuzzer found.
 */
public abstract class FuzzTarget {
  private static final long ALLOCATED_BYTES_MAX = 128L << 20;
  private static final ThreadMXBean THREADS = (ThreadMXBean) ManagementFactory.getThreadMXBean();

  /** For the target's files. Successive inputs share it. */
  @TempDir protected Path directory;

  /** Returns valid inputs. */
  protected abstract List<byte[]> seeds() throws Exception;

  /** Returns true for a result and false for a documented error. Any exception is a finding. */
  protected abstract boolean parse(byte[] input) throws Exception;

  /** Parses a copy of a small input, and fails if that allocates much heap. */
  protected final boolean accepts(byte[] input) throws Exception {
    long before = THREADS.getCurrentThreadAllocatedBytes();
    boolean accepted = parse(input.clone());
    if (THREADS.getCurrentThreadAllocatedBytes() - before > ALLOCATED_BYTES_MAX) {
      // measure again, because the first run may have loaded and instrumented classes
      before = THREADS.getCurrentThreadAllocatedBytes();
      parse(input.clone());
      assertThat(THREADS.getCurrentThreadAllocatedBytes() - before)
          .as("allocated bytes")
          .isLessThan(ALLOCATED_BYTES_MAX);
    }
    return accepted;
  }

  @Test
  protected final void every_seed_is_accepted() throws Exception {
    List<byte[]> seeds = seeds();
    assertThat(seeds).isNotEmpty();
    for (int i = 0; i < seeds.size(); i++) {
      assertThat(accepts(seeds.get(i))).as("seed %d", i).isTrue();
    }
  }
}
