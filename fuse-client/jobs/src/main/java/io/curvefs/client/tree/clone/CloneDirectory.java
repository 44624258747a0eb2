package io.curvefs.client.tree.clone;

import com.google.protobuf.ByteString;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.id.InodeId;
import org.jspecify.annotations.Nullable;

/**
 * A directory that a clone job fills.
 *
 * @param path relative to the tree; null for the existing directory into which a single file is
 *     cloned
 * @param resumed whether an earlier run created it, so that it may have entries
 */
public record CloneDirectory(InodeId id, @Nullable ByteString path, boolean resumed) {

  /** Returns the path of an entry, relative to the tree. */
  public ByteString pathOf(ByteString name) {
    return path == null ? ByteString.EMPTY : FileNameCodec.join(path, name);
  }
}
