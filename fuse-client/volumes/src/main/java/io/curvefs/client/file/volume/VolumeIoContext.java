package io.curvefs.client.file.volume;

import io.curvefs.client.file.DirtyMemoryLimiter;
import io.curvefs.client.file.FileDataListener;
import io.curvefs.client.state.MountState;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import java.util.concurrent.Executor;
import java.util.function.LongSupplier;

/**
 * The dependencies shared by all open files of a mount.
 *
 * @param pools finds the pool of reserved blocks for a file
 * @param clock gives file times
 * @param background runs asynchronous work
 * @param transfers runs device writes in parallel; these otherwise block only on a lease in doubt,
 *     or to renew a write intent or block mapping that expired in the queue
 * @param nanoTime the lease clock
 */
record VolumeIoContext(
    VolumeMetadataClient meta,
    VolumeDevices devices,
    WriteIntents intents,
    OverwriteAnnouncer announcer,
    SharedFiles sharedFiles,
    ServedFiles servedFiles,
    PoolLookup pools,
    BlockMapTtl freshness,
    DirtyMemoryLimiter buffer,
    FileDataListener listener,
    MountState state,
    Scheduler scheduler,
    WallClock clock,
    Executor background,
    Executor transfers,
    VolumeReadAheadCache readAhead,
    LongSupplier nanoTime) {

  @FunctionalInterface
  interface PoolLookup {
    ReservedBlockPool of(InodeId inode) throws ErrorCodeException;
  }
}
