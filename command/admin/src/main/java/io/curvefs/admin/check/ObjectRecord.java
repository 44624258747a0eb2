package io.curvefs.admin.check;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.CodedOutputStream;
import io.curvefs.admin.sort.ExternalSort;
import io.curvefs.admin.sort.SortSpace;
import io.curvefs.admin.sort.SpillCodec;
import io.curvefs.objectstore.DataObjectKey;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.slice.ReferencedObjectSet;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

/**
 * An object's entry in a listing, or a reference to the object. Sorting these records joins the
 * bucket with the metadata.
 *
 * @param length the length in the object's key
 * @param value of an entry, the object's length in the bucket; of a reference, its inode or 0
 * @param chunk the index of the chunk in that inode
 */
record ObjectRecord(long slice, int block, int length, Kind kind, long value, int chunk) {
  /** Where the object was seen. */
  enum Kind {
    LISTED,
    /** Listed, and below the minimum age of a leaked object. */
    LISTED_YOUNG,
    /** Listed in an archive storage class. Only a read tells whether it has been restored. */
    LISTED_IN_ARCHIVE,
    IN_GARBAGE,
    IN_CHUNK,
    IN_SHARED_CHUNK
  }

  static ObjectRecord listed(DataObjectKey key, Kind kind, long bytes) {
    return new ObjectRecord(key.sliceId(), key.blockIndex(), key.blockLength(), kind, bytes, 0);
  }

  /** Adds a reference to each of some objects. */
  static void addReferences(
      ExternalSort<ObjectRecord> into,
      ReferencedObjectSet objects,
      Kind kind,
      long inode,
      int chunk)
      throws IOException {
    List<ObjectRecord> references = new ArrayList<>();
    objects.forEach(
        (slice, block, length) ->
            references.add(new ObjectRecord(slice, block, length, kind, inode, chunk)));
    for (ObjectRecord reference : references) {
      into.add(reference);
    }
  }

  /**
   * Returns a sort in which the records of an object are adjacent, with its entries first. Slices
   * are in the order of their keys.
   */
  static ExternalSort<ObjectRecord> newSort(SortSpace space) {
    return new ExternalSort<>(space, ObjectRecord::compare, new Codec());
  }

  boolean isReference() {
    return switch (kind) {
      case LISTED, LISTED_YOUNG, LISTED_IN_ARCHIVE -> false;
      case IN_GARBAGE, IN_CHUNK, IN_SHARED_CHUNK -> true;
    };
  }

  boolean isSameObject(ObjectRecord other) {
    return slice == other.slice && block == other.block && length == other.length;
  }

  DataObjectKey key(String fsUuid) {
    return new DataObjectKey(fsUuid, slice, block, length);
  }

  private static int compare(ObjectRecord a, ObjectRecord b) {
    if (a.slice != b.slice) {
      int byDirectory =
          Integer.compare(ObjectKeys.directory(a.slice), ObjectKeys.directory(b.slice));
      return byDirectory != 0 ? byDirectory : Long.compare(a.slice, b.slice);
    }
    if (a.block != b.block) {
      return Integer.compare(a.block, b.block);
    }
    if (a.length != b.length) {
      return Integer.compare(a.length, b.length);
    }
    if (a.isReference() != b.isReference()) {
      return a.isReference() ? 1 : -1;
    }
    return a.value != b.value ? Long.compare(a.value, b.value) : Integer.compare(a.chunk, b.chunk);
  }

  private static final class Codec implements SpillCodec<ObjectRecord> {
    private static final Kind[] KINDS = Kind.values();

    @Override
    @SuppressWarnings("EnumOrdinal") // the ordinal does not outlive the process
    public void write(ObjectRecord record, CodedOutputStream out) throws IOException {
      out.writeUInt64NoTag(record.slice);
      out.writeUInt32NoTag(record.block * KINDS.length + record.kind.ordinal());
      out.writeUInt32NoTag(record.length);
      out.writeUInt64NoTag(record.value);
      out.writeUInt32NoTag(record.chunk);
    }

    @Override
    public ObjectRecord read(CodedInputStream in) throws IOException {
      long slice = in.readUInt64();
      int blockAndKind = in.readUInt32();
      return new ObjectRecord(
          slice,
          blockAndKind / KINDS.length,
          in.readUInt32(),
          KINDS[blockAndKind % KINDS.length],
          in.readUInt64(),
          in.readUInt32());
    }

    @Override
    public int heapBytes(ObjectRecord record) {
      return 64;
    }
  }
}
