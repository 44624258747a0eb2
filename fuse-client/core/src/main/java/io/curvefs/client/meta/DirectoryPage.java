package io.curvefs.client.meta;

import com.google.protobuf.ByteString;
import io.curvefs.proto.DirectoryEntry;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** One page of a directory. */
public record DirectoryPage(List<DirectoryEntry> entries, boolean last) {
  /** The name after which the next page starts, or null if there is no next page. */
  public @Nullable ByteString resumeAfter() {
    return last || entries.isEmpty() ? null : entries.get(entries.size() - 1).getName();
  }
}
