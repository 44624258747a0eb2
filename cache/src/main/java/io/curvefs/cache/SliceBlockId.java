package io.curvefs.cache;

import io.curvefs.proto.BlockExtent;
import io.curvefs.proto.ImportedObject;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Identifies a block: up to 4 MiB of immutable file data.
 *
 * @param slice id of the slice that the block belongs to, 0 or more
 * @param index position of the block within its slice, 0 or more
 * @param length size of the whole block in bytes, 1 to {@link #BYTES_MAX}
 * @param origin the file that uses the block, and where its data comes from. Not part of the
 *     identity, because clones share blocks, and a slice id stands for one version of one object.
 *     Only the history and the version of {@link OnVolumes} are.
 */
public record SliceBlockId(long slice, int index, int length, @Nullable Origin origin)
    implements DiskCacheEntryId {
  /** Maximum block size: 4 MiB. */
  public static final int BYTES_MAX = 4 << 20;

  /** Where a file gets a block from. */
  public sealed interface Origin {
    long inode();
  }

  /** The file system's bucket. */
  public record InBucket(long inode) implements Origin {}

  /** A write on this host. */
  public record Written(long inode) implements Origin {}

  /**
   * Another host's write-back journal. A miss in all caches is a {@link NotCachedException}, and
   * never reaches the bucket.
   */
  public record InRemoteJournal(long inode) implements Origin {}

  /** The object of an imported slice. */
  public record Imported(long inode, ImportedObject object) implements Origin {}

  /** The file whose Raft group has a small block until it is uploaded. */
  public record OfInode(long inode) implements Origin {}

  /**
   * A range of a file on volumes, whose inode takes the place of the slice.
   *
   * @param history identifies the latest restore of the metadata, or is 0 if there was none; part
   *     of the block's identity, because a restore brings back versions whose data was overwritten
   * @param dataVersion 1 or more; part of the block's identity
   * @param extents those of its chunk that overlap the block. Without any, only the caches are
   *     asked
   */
  public record OnVolumes(long inode, long history, long dataVersion, List<BlockExtent> extents)
      implements Origin {}

  public SliceBlockId {
    if (slice < 0 || index < 0 || length < 1 || length > BYTES_MAX) {
      throw new IllegalArgumentException("not a block: " + slice + "_" + index + "_" + length);
    }
  }

  public SliceBlockId(long slice, int index, int length) {
    this(slice, index, length, null);
  }

  /** Returns the block at {@code index * BYTES_MAX} of a file on volumes. */
  public static SliceBlockId of(OnVolumes file, int index, int length) {
    return new SliceBlockId(file.inode, index, length, file);
  }

  /** Returns the data version of a file on volumes; 0 for a slice, which never changes. */
  public long dataVersion() {
    return origin instanceof OnVolumes file ? file.dataVersion : 0;
  }

  /** Returns the {@link OnVolumes#history} of a file on volumes; 0 for a slice. */
  public long history() {
    return origin instanceof OnVolumes file ? file.history : 0;
  }

  /** Whether a miss in all caches is a {@link NotCachedException}. */
  public boolean isCacheOnly() {
    return origin instanceof InRemoteJournal
        || (origin instanceof OnVolumes file && file.extents.isEmpty());
  }

  /** Returns the object of an imported slice; null for other slices. */
  public @Nullable ImportedObject imported() {
    return origin instanceof Imported source ? source.object : null;
  }

  /** Returns this id for a block that was just written to a file, whose inode is 0 if unknown. */
  public SliceBlockId writtenTo(long inode) {
    return new SliceBlockId(slice, index, length, new Written(inode));
  }

  @Override
  public long inode() {
    return origin == null ? 0 : origin.inode();
  }

  @Override
  public long bytes() {
    return length;
  }

  @Override
  public SliceBlockId asKey() {
    if (origin instanceof OnVolumes file) {
      return of(
          new OnVolumes(file.inode, file.history, file.dataVersion, List.of()), index, length);
    }
    return origin == null ? this : new SliceBlockId(slice, index, length);
  }

  @Override
  public boolean equals(Object other) {
    return other instanceof SliceBlockId that
        && slice == that.slice
        && index == that.index
        && length == that.length
        && dataVersion() == that.dataVersion()
        && history() == that.history();
  }

  @Override
  public int hashCode() {
    return (Long.hashCode(dataVersion() == 0 ? slice : mixedHash()) * 31 + index) * 31 + length;
  }

  /** A hash whose 64 bits are all well distributed, and the same on every host. */
  public long mixedHash() {
    long bits = slice * 0x9e3779b97f4a7c15L + ((long) index << 32 | length) + dataVersion();
    bits = (bits ^ (bits >>> 33)) * 0xff51afd7ed558ccdL;
    bits = (bits ^ (bits >>> 33)) * 0xc4ceb9fe1a85ec53L;
    return bits ^ (bits >>> 33);
  }

  /**
   * The block's name in file names and logs: {@code <slice>_<index>_<length>}, decimal, and on
   * volumes also {@code v<data version>} and, after a restore, {@code h<history>}.
   */
  @Override
  public String toString() {
    String name = slice + "_" + index + "_" + length;
    if (dataVersion() == 0) {
      return name;
    }
    return name + "v" + dataVersion() + (history() == 0 ? "" : "h" + history());
  }
}
