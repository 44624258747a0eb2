package io.curvefs.slice;

import com.google.protobuf.ByteString;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileType;
import io.curvefs.proto.ImportRecord;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ImportedContent;
import io.curvefs.proto.ImportedObject;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeOrBuilder;
import io.curvefs.proto.NewEntry;
import io.curvefs.proto.ReplacedImport;
import java.util.Optional;

/**
 * Describes an object of an import source as a file, and compares the two on a later import.
 *
 * <p>A clone has no import record, whereas a snapshot keeps it and a restore copies it back. If a
 * file in a snapshot has none, the restore derives one, provided that the extents are exactly one
 * whole object.
 */
public final class ImportedFiles {
  /** The largest object that can be imported: all of its chunk rows are written in one entry. */
  public static final long SIZE_MAX = 5L << 40;

  /** An upper bound for the bytes of a chunk row besides its object, key included. */
  private static final int ROW_OVERHEAD_BYTES = 64;

  /** How a file relates to the listed object whose key maps to its path. */
  public enum Status {
    UNCHANGED,
    /** The object is another version, and the file's data is as it was imported. */
    CHANGED_AT_SOURCE,
    /** The file was imported from this key and then written to, whatever the object is now. */
    CHANGED_LOCALLY,
    /** The file was not imported from this key. */
    OTHER_FILE
  }

  private ImportedFiles() {}

  /**
   * Describes a listed object.
   *
   * @param etag without quotes
   * @param versionId empty if there is none
   */
  public static ImportedObject object(
      ImportSource source, String fullKey, long size, String etag, String versionId) {
    if (!fullKey.startsWith(source.getPrefix())) {
      throw new IllegalArgumentException(
          "the key '" + fullKey + "' is not in " + ImportSources.url(source));
    }
    return ImportedObject.newBuilder()
        .setSource(source.getId())
        .setKey(fullKey.substring(source.getPrefix().length()))
        .setSize(size)
        .setEtag(etag)
        .setVersionId(versionId)
        .build();
  }

  /** Returns the record of a file that was just imported from the object. */
  public static ImportRecord record(ImportSource source, ImportedObject object) {
    return ImportRecord.newBuilder()
        .setKeyHash(
            IdentityHash.of(source.getStore().getBucket(), ImportSources.fullKey(source, object)))
        .setVersionHash(
            IdentityHash.of(
                ImportSources.normalizeEndpoint(source.getStore().getEndpoint()),
                Long.toString(object.getSize()),
                object.getEtag(),
                object.getVersionId()))
        .build();
  }

  /** Returns the number of consecutive slice ids that an object of this size needs. */
  public static int sliceCount(long size) {
    return ChunkLayout.chunkCount(size);
  }

  /**
   * Returns the batch entry that creates a file from an object.
   *
   * @param attributes the file's mode, owner, times and ACL; not modified
   * @param firstSlice the first of {@link #sliceCount} unused slice ids
   */
  public static NewEntry.Builder entry(
      ByteString name,
      Inode.Builder attributes,
      ImportSource source,
      ImportedObject object,
      long firstSlice) {
    Inode.Builder inode = attributes.clone().setType(FileType.REGULAR).setLength(object.getSize());
    inode.getExtrasBuilder().setImported(record(source, object));
    NewEntry.Builder entry = NewEntry.newBuilder().setName(name).setInode(inode);
    return object.getSize() == 0
        ? entry
        : entry.setImported(
            ImportedContent.newBuilder().setObject(object).setFirstSlice(firstSlice));
  }

  /** Returns the condition under which an entry replaces a file: that it is still as given. */
  public static ReplacedImport replaces(Inode existing) {
    return ReplacedImport.newBuilder()
        .setInode(existing.getId())
        .setRecord(existing.getExtras().getImported())
        .build();
  }

  /** Returns one chunk of a newly imported file. */
  public static Chunk chunk(ImportedContent content, int index) {
    ImportedObject object = content.getObject();
    long offset = (long) index * ChunkLayout.CHUNK_BYTES;
    int length = (int) Math.min(ChunkLayout.CHUNK_BYTES, object.getSize() - offset);
    return Chunk.newBuilder()
        .addExtents(
            Extent.newBuilder()
                .setLength(length)
                .setSlice(content.getFirstSlice() + index)
                .setSliceLength(length)
                .setImported(index == 0 ? object : object.toBuilder().setOffset(offset).build()))
        .build();
  }

  /**
   * The inverse of {@link #chunk}: returns the object, with offset 0, if the chunk has exactly the
   * bytes that the object has at the chunk's position.
   */
  public static Optional<ImportedObject> objectOf(IndexedChunk chunk) {
    long base = (long) chunk.getIndex() * ChunkLayout.CHUNK_BYTES;
    ImportedObject whole = null;
    int end = 0;
    for (Extent piece : VisibleExtents.of(chunk.getChunk().getExtentsList()).flattened()) {
      ImportedObject object = piece.getImported().toBuilder().clearOffset().build();
      if (!piece.hasImported()
          || piece.getChunkOffset() != end
          || piece.getImported().getOffset() + piece.getSliceOffset() != base + end
          || (whole != null && !whole.equals(object))) {
        return Optional.empty();
      }
      whole = object;
      end += piece.getLength();
    }
    return whole != null && end == Math.min(ChunkLayout.CHUNK_BYTES, whole.getSize() - base)
        ? Optional.of(whole)
        : Optional.empty();
  }

  /** Estimates the bytes that a metaserver writes for an entry, for sizing batches. */
  public static long storedBytes(NewEntry entry) {
    ImportedObject object = entry.getImported().getObject();
    return entry.getSerializedSize()
        + (long) sliceCount(object.getSize()) * (object.getSerializedSize() + ROW_OVERHEAD_BYTES);
  }

  /**
   * Compares a file with an object.
   *
   * @param listed the {@link #record} of the object as it is now
   */
  public static Status compare(Inode existing, ImportRecord listed) {
    ImportRecord record = existing.getExtras().getImported();
    if (!existing.getExtras().hasImported() || record.getKeyHash() != listed.getKeyHash()) {
      return Status.OTHER_FILE;
    }
    if (record.getModified()) {
      return Status.CHANGED_LOCALLY;
    }
    return record.getVersionHash() == listed.getVersionHash()
        ? Status.UNCHANGED
        : Status.CHANGED_AT_SOURCE;
  }

  /** Whether the file still has the record that a conditional change was based on. */
  public static boolean hasRecord(InodeOrBuilder inode, ImportRecord record) {
    return inode.getExtras().hasImported() && inode.getExtras().getImported().equals(record);
  }

  /** Whether the file was imported from this key, even if it was modified since. */
  public static boolean isImportOf(Inode inode, String bucket, String fullKey) {
    return inode.getExtras().hasImported()
        && inode.getExtras().getImported().getKeyHash() == IdentityHash.of(bucket, fullKey);
  }
}
