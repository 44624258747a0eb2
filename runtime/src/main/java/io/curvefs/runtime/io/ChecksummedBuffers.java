package io.curvefs.runtime.io;

import java.nio.ByteBuffer;
import java.util.AbstractList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * An immutable list of buffers that carries the checksums of their content, so that the object
 * store and the disk cache share one pass over a block. The content must not change once they are
 * known. Copying it into a plain list only costs another pass. Thread-safe.
 */
public final class ChecksummedBuffers extends AbstractList<ByteBuffer> {
  private final List<ByteBuffer> buffers;
  private volatile @Nullable UnitChecksums known;

  public ChecksummedBuffers(List<ByteBuffer> buffers, @Nullable UnitChecksums known) {
    this.buffers = List.copyOf(buffers);
    this.known = known;
  }

  /** Like {@link List#copyOf}: returns the list itself if it is of this class. */
  public static ChecksummedBuffers copyOf(List<ByteBuffer> buffers) {
    return buffers instanceof ChecksummedBuffers same
        ? same
        : new ChecksummedBuffers(buffers, null);
  }

  /** Returns the checksums, computing them from the remaining bytes unless they are known. */
  public UnitChecksums checksums() {
    UnitChecksums checksums = known;
    if (checksums == null) {
      checksums = new UnitChecksums();
      buffers.forEach(checksums::update);
      known = checksums;
    }
    return checksums;
  }

  public @Nullable UnitChecksums knownChecksums() {
    return known;
  }

  /** Records the checksums that were computed while the buffers were filled. */
  public void setChecksums(UnitChecksums checksums) {
    known = checksums;
  }

  @Override
  public ByteBuffer get(int index) {
    return buffers.get(index);
  }

  @Override
  public int size() {
    return buffers.size();
  }
}
