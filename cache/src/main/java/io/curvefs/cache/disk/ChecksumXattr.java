package io.curvefs.cache.disk;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;

import io.curvefs.cache.SliceBlockId;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.UserDefinedFileAttributeView;
import java.util.UUID;

/**
 * Stores the tail of a short block in an extended attribute of its file, see {@link
 * CachedBlockFileFormat}.
 */
final class ChecksumXattr {
  private static final byte[] NAME =
      ("user." + CachedBlockFileFormat.ATTRIBUTE + "\0").getBytes(StandardCharsets.US_ASCII);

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
  static ByteBuffer read(ReadOnlyFile file, UUID namespace, SliceBlockId id) throws IOException {
    ByteBuffer attribute = file.attribute(NAME, CachedBlockFileFormat.attributeBytes(id));
    return CachedBlockFileFormat.tailOf(namespace, id, attribute);
  }
}
