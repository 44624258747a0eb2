package io.curvefs.client.file.object;

import io.curvefs.proto.Extent;
import io.curvefs.proto.Timestamp;
import java.util.List;
import java.util.Map;

/**
 * Describes how the changes of other mounts affect a file's journaled blocks.
 *
 * @param version the data version up to which all changes are included
 * @param mtime the file's modification time
 * @param overwritten for each marked block that loses data, the changed ranges, as hole extents
 * @param abandoned the unmarked blocks that must be discarded, oldest first. All later writes are
 *     discarded with them
 * @param isContested whether unmarked blocks overlap a change that their mount had not seen
 * @param isLate whether the blocks were treated as late data, which conflicts with a change
 *     anywhere in the file
 */
public record LaterChanges(
    long version,
    Timestamp mtime,
    Map<JournalPosition, List<Extent>> overwritten,
    List<PendingBlock> abandoned,
    boolean isContested,
    boolean isLate) {}
