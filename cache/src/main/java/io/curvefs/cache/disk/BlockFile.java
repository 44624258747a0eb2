package io.curvefs.cache.disk;

import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import org.jspecify.annotations.Nullable;

/**
 * Where a block's bytes are, just opened.
 *
 * @param content has the content from {@code offset} on
 * @param tail see {@link BlockFormat}; null: it follows the content
 * @param plain whether the file is the block's own, and its content alone
 * @param direct whether reads bypass the page cache, and so must be aligned
 */
record BlockFile(
    FileChannel content, long offset, @Nullable ByteBuffer tail, boolean plain, boolean direct)
    implements Closeable {
  @Override
  public void close() throws IOException {
    content.close();
  }
}
