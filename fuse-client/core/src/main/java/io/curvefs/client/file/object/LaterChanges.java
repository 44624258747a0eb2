package io.curvefs.client.file.object;

import io.curvefs.proto.Extent;
import io.curvefs.proto.Timestamp;
import java.util.List;
import java.util.Map;

/**
 * How the changes of other mounts affect a file's journaled blocks.
 *
 * @param version the data version up to which all changes are included
 * @param mtime the file's modification time
 * @param overwritten the ranges that marked blocks lose, as holes
 * @param abandoned the unmarked blocks that are given up, oldest first, with all later writes
 * @param isContested whether unmarked blocks overlap a change that their mount had not seen
 * @param isLate whether they were judged as late data, which yields to a change anywhere
 */
public record LaterChanges(
    long version,
    Timestamp mtime,
    Map<JournalPosition, List<Extent>> overwritten,
    List<PendingBlock> abandoned,
    boolean isContested,
    boolean isLate) {}
