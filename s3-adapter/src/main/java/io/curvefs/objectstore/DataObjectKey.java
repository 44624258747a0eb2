package io.curvefs.objectstore;

/**
 * The fields of a data object's key.
 *
 * @param fsUuid the file system's UUID in canonical lower-case form
 * @param sliceId 0 or more
 * @param blockIndex the block's index within the slice, 0 or more
 * @param blockLength the object's size in bytes, at least 1
 */
public record DataObjectKey(String fsUuid, long sliceId, int blockIndex, int blockLength) {

  public DataObjectKey {
    ObjectKeys.requireUuid(fsUuid);
    if (sliceId < 0 || blockIndex < 0 || blockLength < 1) {
      throw new IllegalArgumentException(
          "invalid block: slice " + sliceId + ", index " + blockIndex + ", length " + blockLength);
    }
  }
}
