package io.curvefs.client.mount;

import io.curvefs.cache.LastingTiers;
import io.curvefs.client.content.ContentListener;
import io.curvefs.client.content.Contents;
import io.curvefs.client.content.WriteBuffer;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.client.volume.KnownVolumes;
import io.curvefs.client.volume.VolumeContents;
import io.curvefs.client.volume.VolumeMeters;
import io.curvefs.rpc.Deadline;
import io.curvefs.space.device.DeviceRefusedException;
import io.curvefs.time.WallClock;
import io.micrometer.core.instrument.MeterRegistry;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/** Bytes on volumes, read and written in place. Thread-safe. */
final class VolumeDataPath implements DataPath {
  private static final long RETRY_MILLIS = 500;

  private final KnownVolumes volumes;
  private final VolumeMeters meters = new VolumeMeters();
  private final VolumeContents contents;

  /**
   * Opens the way to the file system's volumes.
   *
   * @throws IOException one line that names the volume that cannot be used, and the remedy
   */
  VolumeDataPath(
      NamespaceClient namespace,
      MountOptions options,
      WriteBuffer writeBuffer,
      ContentListener listener)
      throws IOException {
    if (options.passthrough()) {
      throw new IOException(
          "option passthrough requires S3 storage: files of '"
              + namespace.meta().fileSystem().getName()
              + "' are on volumes and have no disk cache");
    }
    if (options.writeback().enabled()) {
      throw new IOException(
          "option writeback requires S3 storage: the volumes of file system '"
              + namespace.meta().fileSystem().getName()
              + "' are written directly; mount without it");
    }
    this.volumes = new KnownVolumes(namespace.meta());
    this.contents =
        new VolumeContents(
            namespace,
            options.readOnly() ? volumes : volumes.forWriting(),
            writeBuffer,
            WallClock.SYSTEM,
            COMMIT_AGE,
            listener,
            meters);
    boolean opened = false;
    try {
      Deadline deadline = Deadline.in(options.startMax());
      for (int number : volumes.numbers()) {
        openVolume(number, deadline, options.readOnly());
      }
      contents.beginUpkeep();
      opened = true;
    } finally {
      if (!opened) {
        close();
      }
    }
  }

  /**
   * Opens a volume. Who reads can do without, and finds it in the log; who writes would lose what
   * he writes to files that lie there.
   */
  private void openVolume(int number, Deadline deadline, boolean readOnly) throws IOException {
    try {
      openWithin(number, deadline);
    } catch (IOException e) {
      if (!readOnly) {
        throw new IOException(
            e.getMessage() + " To read the data on other volumes, mount with -o ro.", e);
      }
    }
  }

  /** Whoever boots together with this host may be there a little later. */
  private void openWithin(int number, Deadline deadline) throws IOException {
    while (true) {
      try {
        contents.openVolume(number);
        return;
      } catch (DeviceRefusedException e) {
        throw e;
      } catch (IOException e) {
        if (deadline.hasPassed()) {
          throw e;
        }
      }
      try {
        TimeUnit.MILLISECONDS.sleep(RETRY_MILLIS);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new InterruptedIOException("interrupted while waiting for volume " + number);
      }
    }
  }

  @Override
  public String place() {
    return String.join(",", volumes.uris());
  }

  @Override
  public Contents contents() {
    return contents;
  }

  @Override
  public @Nullable LastingTiers tiers() {
    return null;
  }

  /** Nothing is cached here but where blocks are. */
  @Override
  public void drop(boolean memoryOnly) {
    contents.forgetCached();
  }

  @Override
  public void register(MeterRegistry registry) {
    meters.register(registry, contents);
  }

  @Override
  public void close() {
    contents.close();
  }
}
