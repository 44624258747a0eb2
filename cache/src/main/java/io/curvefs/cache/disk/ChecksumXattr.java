package io.curvefs.cache.disk;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;

import io.curvefs.cache.SliceBlockId;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.UserDefinedFileAttributeView;
import java.util.UUID;

/**
 * Stores the tail of a short block in an extended attribute of its file, see {@link
 * CachedBlockFileFormat}.
 */
final class ChecksumXattr {
  private ChecksumXattr() {}

  private static UserDefinedFileAttributeView attributes(Path file) {
    return Files.getFileAttributeView(file, UserDefinedFileAttributeView.class, NOFOLLOW_LINKS);
  }

  /**
   * Writes the attribute; returns false if the file system does not support xattrs or has no space
   * for it.
   */
  static boolean write(Path file, SliceBlockId id, ByteBuffer tail) {
    try {
      attributes(file)
          .write(CachedBlockFileFormat.ATTRIBUTE, CachedBlockFileFormat.attribute(id, tail));
      return true;
    } catch (IOException | UnsupportedOperationException e) {
      return false;
    }
  }

  /**
   * Reads the tail.
   *
   * @throws CorruptBlockException if the attribute is missing or belongs to another block
   */
  static ByteBuffer read(Path file, UUID namespace, SliceBlockId id) throws IOException {
    UserDefinedFileAttributeView attributes = attributes(file);
    ByteBuffer attribute = ByteBuffer.allocate(CachedBlockFileFormat.attributeBytes(id));
    try {
      attributes.read(CachedBlockFileFormat.ATTRIBUTE, attribute);
    } catch (IOException e) {
      if (attributes.list().contains(CachedBlockFileFormat.ATTRIBUTE)
          && attributes.size(CachedBlockFileFormat.ATTRIBUTE) == attribute.capacity()) {
        throw e; // the attribute is valid, so the disk is failing
      }
    }
    return CachedBlockFileFormat.tailOf(namespace, id, attribute.flip());
  }
}
