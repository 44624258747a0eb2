package io.curvefs.client.file;

import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Statistics of acknowledged writes that are not yet in the object store and visible to other
 * mounts.
 *
 * @param storedBytes the journal's size on disk
 * @param storedBytesMax its current size limit
 * @param oldest the age of the oldest block
 * @param throttled the number of closes and fsyncs delayed because uploads are lagging
 * @param failures the number of failed attempts
 * @param directory the journals' directories; see {@code JournalSet.name}
 * @param failure why the last upload failed, or otherwise the last commit of a file; null if none
 *     failed
 * @param damaged a message for each range that the journal's disk has lost
 */
public record WriteBackBacklogStats(
    int files,
    int blocks,
    long bytes,
    long storedBytes,
    long storedBytesMax,
    Duration oldest,
    long throttled,
    long failures,
    String directory,
    @Nullable String failure,
    List<String> damaged) {}
