package io.curvefs.client.file.volume;

import io.curvefs.proto.BlockExtent;
import java.util.List;

/**
 * Counts a file's fragments on its volumes. A fragment ends where the file's next block is not
 * physically adjacent; holes do not end a fragment. Not thread-safe.
 */
public final class FragmentCounter {
  private long nextAddress;
  private long count;
  private long blocks;

  /** Adds the next blocks in file order. */
  public void add(long address, int number) {
    if (address != nextAddress) {
      count++;
    }
    nextAddress = address + number;
    blocks += number;
  }

  /** Like {@link #add(long, int)}, for extents in file order. */
  public void add(List<BlockExtent> extents) {
    extents.forEach(extent -> add(extent.getAddress(), extent.getCount()));
  }

  public long count() {
    return count;
  }

  public long blocks() {
    return blocks;
  }
}
