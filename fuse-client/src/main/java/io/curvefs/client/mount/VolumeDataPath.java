package io.curvefs.client.mount;

import io.curvefs.client.file.DirtyMemoryLimiter;
import io.curvefs.client.file.FileDataListener;
import io.curvefs.client.file.FileIoProvider;
import io.curvefs.client.file.volume.HostIdentity;
import io.curvefs.client.file.volume.RegisteredVolumeOpener;
import io.curvefs.client.file.volume.VolumeFileIoProvider;
import io.curvefs.client.file.volume.VolumeMeters;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.mount.options.MemoryBudget;
import io.curvefs.client.mount.options.MountOptions;
import io.curvefs.client.mount.options.WritebackOptions;
import io.curvefs.client.state.MountState;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.space.device.UnusableDeviceException;
import io.micrometer.core.instrument.MeterRegistry;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/** The data path for files stored on volumes, which are read and written in place. Thread-safe. */
final class VolumeDataPath implements DataPath {
  private static final long RETRY_MILLIS = 500;

  private final RegisteredVolumeOpener volumes;
  private final VolumeMeters meters = new VolumeMeters();
  private final VolumeFileIoProvider contents;
  private final MountCaches caches;

  /**
   * Opens the data path to the file system's volumes.
   *
   * @throws IOException with a one-line message that names the unusable volume and the fix
   */
  VolumeDataPath(
      NamespaceClient namespace,
      MetaClient meta,
      MountOptions options,
      MemoryBudget budget,
      DirtyMemoryLimiter writeBuffer,
      FileDataListener listener)
      throws IOException {
    if (options.passthrough()) {
      throw new IOException(
          "option passthrough requires S3 storage: files of '"
              + meta.fileSystem().getName()
              + "' are on volumes; mount without it");
    }
    if (options.writeback().enabled()) {
      throw new IOException(
          "option "
              + WritebackOptions.optionOf(options.writeback().mode())
              + " requires S3 storage: the volumes of file system '"
              + meta.fileSystem().getName()
              + "' are written directly; mount without it");
    }
    this.volumes = new RegisteredVolumeOpener(meta);
    this.contents =
        new VolumeFileIoProvider(
            namespace,
            meta,
            volumes,
            HostIdentity.local(),
            writeBuffer,
            COMMIT_AGE,
            listener,
            meters);
    boolean opened = false;
    try {
      // A successor that gave up would end the mount.
      boolean mustWait = meta.state().origin() != MountState.Origin.MOUNT && !options.readOnly();
      Deadline deadline =
          Deadline.in(mustWait ? options.meta().operationMax() : options.startMax());
      for (int number : volumes.numbers()) {
        openVolume(number, deadline, options.readOnly());
      }
      contents.startMaintenance(options.readOnly());
      this.caches =
          new MountCaches(
              namespace, meta, options, budget, writeBuffer.pool(), contents.blockLoader());
      contents.readThrough(caches.blocks(), caches::areEnabled);
      opened = true;
    } finally {
      if (!opened) {
        contents.close();
      }
    }
  }

  /**
   * Opens a volume. A read-only mount continues without an unavailable volume, and the failure is
   * logged. A writable mount fails, because it would lose writes to files on that volume.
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

  /**
   * Retries until the deadline, because a storage server that boots together with this host may
   * become available a little later.
   */
  private void openWithin(int number, Deadline deadline) throws IOException {
    while (true) {
      try {
        contents.openVolume(number);
        return;
      } catch (UnusableDeviceException e) {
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
  public List<String> warnings() {
    return caches.warnings();
  }

  @Override
  public String location() {
    return String.join(",", volumes.uris());
  }

  @Override
  public FileIoProvider fileIoProvider() {
    return contents;
  }

  @Override
  public Optional<String> waitCause() {
    return contents.waitCause();
  }

  @Override
  public MountCaches caches() {
    return caches;
  }

  @Override
  public void drop(boolean memoryOnly) throws IOException {
    contents.forgetCached();
    caches.drop(memoryOnly);
  }

  @Override
  public void register(MeterRegistry registry) {
    meters.register(registry, contents);
    caches.register(new MountMetricsRegistrar(registry));
  }

  @Override
  public void close() {
    caches.close();
    contents.close();
  }
}
