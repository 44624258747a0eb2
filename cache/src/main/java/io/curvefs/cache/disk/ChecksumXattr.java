package io.curvefs.cache.disk;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;

import io.curvefs.cache.BlockId;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.UserDefinedFileAttributeView;
import java.util.UUID;

/**
 * Stores the tail of a short block in an extended attribute of its file, see {@link BlockFormat}.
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
  static boolean write(Path file, BlockId id, ByteBuffer tail) {
    try {
      attributes(file).write(BlockFormat.ATTRIBUTE, BlockFormat.attribute(id, tail));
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
  static ByteBuffer read(Path file, UUID namespace, BlockId id) throws IOException {
    UserDefinedFileAttributeView attributes = attributes(file);
    ByteBuffer attribute = ByteBuffer.allocate(BlockFormat.attributeBytes(id));
    try {
      attributes.read(BlockFormat.ATTRIBUTE, attribute);
    } catch (IOException e) {
      if (attributes.list().contains(BlockFormat.ATTRIBUTE)
          && attributes.size(BlockFormat.ATTRIBUTE) == attribute.capacity()) {
        throw e; // the attribute is valid, so the disk is failing
      }
    }
    return BlockFormat.tailOf(namespace, id, attribute.flip());
  }
}
