package io.curvefs.client.meta.lease;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import org.jspecify.annotations.Nullable;

/** Identifies a directory entry. */
public record EntryName(InodeId parent, ByteString name) {
  /** Written out, like {@link InodeId#equals}, because each lookup needs it. */
  @Override
  public boolean equals(@Nullable Object other) {
    return other instanceof EntryName entry
        && entry.parent.equals(parent)
        && entry.name.equals(name);
  }

  @Override
  public int hashCode() {
    return 31 * parent.hashCode() + name.hashCode();
  }
}
