package io.curvefs.client.meta;

import com.google.protobuf.ByteString;
import io.curvefs.proto.DirectoryEntry;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * One page of a directory.
 *
 * @param leased has an element for each entry if the page was served under leases, and else none
 */
public record DirectoryPage(List<DirectoryEntry> entries, boolean last, List<LeasedEntry> leased) {
  public DirectoryPage(List<DirectoryEntry> entries, boolean last) {
    this(entries, last, List.of());
  }

  public @Nullable LeasedEntry leasedAt(int index) {
    return leased.isEmpty() ? null : leased.get(index);
  }

  /** The name after which the next page starts, or null if there is no next page. */
  public @Nullable ByteString resumeAfter() {
    return last || entries.isEmpty() ? null : entries.get(entries.size() - 1).getName();
  }
}
