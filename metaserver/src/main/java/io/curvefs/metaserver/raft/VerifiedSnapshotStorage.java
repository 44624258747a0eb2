package io.curvefs.metaserver.raft;

import com.alipay.sofa.jraft.entity.LocalFileMetaOutter.LocalFileMeta;
import com.alipay.sofa.jraft.entity.RaftOutter.SnapshotMeta;
import com.alipay.sofa.jraft.error.RaftError;
import com.alipay.sofa.jraft.option.NodeOptions;
import com.alipay.sofa.jraft.option.SnapshotCopierOptions;
import com.alipay.sofa.jraft.storage.snapshot.SnapshotCopier;
import com.alipay.sofa.jraft.storage.snapshot.SnapshotReader;
import com.alipay.sofa.jraft.storage.snapshot.SnapshotWriter;
import com.alipay.sofa.jraft.storage.snapshot.local.LocalSnapshotReader;
import com.alipay.sofa.jraft.storage.snapshot.local.LocalSnapshotStorage;
import com.alipay.sofa.jraft.storage.snapshot.local.LocalSnapshotWriter;
import com.alipay.sofa.jraft.util.Endpoint;
import com.alipay.sofa.jraft.util.Utils;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.metaserver.store.DamagedDataException;
import io.curvefs.proto.SnapshotTraffic;
import io.curvefs.runtime.io.LocalFiles;
import java.io.File;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * JRaft's snapshot storage, with verification at both ends of a copy. The receiver verifies a
 * snapshot before it replaces anything, so a bad copy costs only another attempt. The sender
 * verifies its snapshot while it is being copied, so that it does not send a damaged one again and
 * again. Thread-safe.
 */
final class VerifiedSnapshotStorage extends LocalSnapshotStorage {
  private static final Logger log = LoggerFactory.getLogger(VerifiedSnapshotStorage.class);

  private final NodeOptions options;
  private final Endpoint self;
  private final Executor background;
  private final Consumer<String> onDamage;
  private final AtomicBoolean isVerifyingForCopy = new AtomicBoolean();

  /** JRaft receives one snapshot at a time. */
  @GuardedBy("this")
  private @Nullable SnapshotCopier receiving;

  /** Null unless a snapshot is being received or verified. */
  private volatile @Nullable Writer incoming;

  /** The size of the snapshot that this replica has last begun to send. */
  private volatile long sentBytes;

  /**
   * @param onDamage gets the cause if this replica's own snapshot is damaged
   */
  VerifiedSnapshotStorage(
      NodeOptions options, Endpoint self, Executor background, Consumer<String> onDamage) {
    super(options.getSnapshotUri(), options.getSnapshotTempUri(), options.getRaftOptions());
    this.options = options;
    this.self = self;
    this.background = background;
    this.onDamage = onDamage;
  }

  /**
   * Verifies the current snapshot, if there is one.
   *
   * @param onRead see {@link SnapshotFiles#verify}
   */
  void verify(LongConsumer onRead) throws IOException {
    try (SnapshotReader reader = open()) { // which keeps the snapshot from being deleted
      if (reader != null) {
        new SnapshotFiles(Path.of(reader.getPath())).verify(onRead);
      }
    }
  }

  /** Describes the snapshots that are being copied from or to this replica. */
  SnapshotTraffic traffic() {
    SnapshotTraffic.Builder traffic = SnapshotTraffic.newBuilder().setSentBytes(sentBytes);
    Writer writer = incoming;
    if (writer != null) {
      traffic
          .setReceiving(true)
          .setReceivedBytes(
              writer.receivedBytes.accumulateAndGet(bytesIn(writer.getPath()), Math::max))
          .setVerifiedBytes(writer.verifiedBytes.get())
          .setMillis(Utils.monotonicMs() - writer.begunMillis);
    }
    return traffic.build();
  }

  private static long bytesIn(String snapshot) {
    File[] files = new SnapshotFiles(Path.of(snapshot)).rows().toFile().listFiles();
    return files == null ? 0 : Arrays.stream(files).mapToLong(File::length).sum();
  }

  @Override
  public @Nullable SnapshotReader open() {
    if (getLastSnapshotIndex() == 0) {
      return null;
    }
    SnapshotReader opened = super.open();
    SnapshotReader reader = opened == null ? null : new Reader(opened.getPath());
    if (reader == null || !reader.init(null)) {
      reportIfDamaged();
      return null;
    }
    return reader; // it takes over the reference that JRaft has counted for the other one
  }

  private void reportIfDamaged() {
    try {
      SnapshotFiles newest = SnapshotFiles.newest(Path.of(options.getSnapshotUri(), ".."));
      if (newest == null) {
        throw new DamagedDataException(
            "the snapshot in " + options.getSnapshotUri() + " is missing");
      }
      newest.readDescription();
    } catch (IOException e) {
      report(e);
    }
  }

  private void report(IOException failure) {
    if (failure instanceof DamagedDataException) {
      onDamage.accept(String.valueOf(failure.getMessage()));
    } else {
      log.warn("cannot verify the snapshot in {}", options.getSnapshotUri(), failure);
    }
  }

  private final class Reader extends LocalSnapshotReader {
    private final AtomicBoolean isClosed = new AtomicBoolean();

    Reader(String path) {
      super(
          VerifiedSnapshotStorage.this,
          options.getSnapshotThrottle(),
          self,
          options.getRaftOptions(),
          path);
    }

    @Override
    public String generateURIForCopy() {
      if (isVerifyingForCopy.compareAndSet(false, true)) {
        background.execute(VerifiedSnapshotStorage.this::verifyForCopy);
      }
      sentBytes = bytesIn(getPath());
      return super.generateURIForCopy();
    }

    /** At startup, both the state machine and JRaft close the reader. */
    @Override
    public void close() throws IOException {
      if (isClosed.compareAndSet(false, true)) {
        super.close();
      }
    }
  }

  private void verifyForCopy() {
    try {
      verify(bytes -> {});
    } catch (IOException e) {
      report(e);
    } finally {
      isVerifyingForCopy.set(false);
    }
  }

  @Override
  public synchronized @Nullable SnapshotCopier startToCopyFrom(
      String uri, SnapshotCopierOptions how) {
    receiving = super.startToCopyFrom(uri, how);
    return receiving;
  }

  /** JRaft calls this for the replica's own snapshots. */
  @Override
  public @Nullable SnapshotWriter create() {
    return writer(super.create(true), null);
  }

  /** JRaft calls this for a snapshot that it receives. */
  @Override
  public synchronized @Nullable SnapshotWriter create(boolean fromEmpty) {
    incoming = writer(super.create(fromEmpty), receiving);
    return incoming;
  }

  private @Nullable Writer writer(
      @Nullable SnapshotWriter created, @Nullable SnapshotCopier copier) {
    Writer writer = created == null ? null : new Writer(created.getPath(), copier);
    return writer != null && writer.init(null) ? writer : null;
  }

  private final class Writer extends LocalSnapshotWriter {
    /** Null for the replica's own snapshot. */
    private final @Nullable SnapshotCopier copier;

    private final long begunMillis = Utils.monotonicMs();

    /** Does not fall when the finished directory is renamed. */
    private final AtomicLong receivedBytes = new AtomicLong();

    private final AtomicLong verifiedBytes = new AtomicLong();

    Writer(String path, @Nullable SnapshotCopier copier) {
      super(path, VerifiedSnapshotStorage.this, options.getRaftOptions());
      this.copier = copier;
    }

    @Override
    public boolean saveMeta(SnapshotMeta meta) {
      if (copier == null && removeFile(SnapshotFiles.CHECKSUM_HOLDER)) {
        Set<String> files = new HashSet<>(listFiles());
        files.add(SnapshotFiles.CHECKSUM_HOLDER);
        addFile(
            SnapshotFiles.CHECKSUM_HOLDER,
            LocalFileMeta.newBuilder().setChecksum(SnapshotFiles.checksum(meta, files)).build());
      }
      return super.saveMeta(meta);
    }

    /** Makes the snapshot the replica's current one, unless the writer has an error. */
    @Override
    public void close(boolean keepDataOnError) throws IOException {
      if (copier == null) {
        super.close(keepDataOnError);
        return;
      }
      try {
        if (isOk()) {
          verifyReceived();
        }
        super.close(keepDataOnError);
      } catch (IOException e) {
        log.warn("a received snapshot is rejected, and will be copied again: {}", e.getMessage());
        // Not EIO, which would stop this replica. Without any error, JRaft would load the previous
        // snapshot in place of this one.
        copier.setError(RaftError.EINTERNAL, "%s", e.getMessage());
        setError(RaftError.EINTERNAL, "%s", e.getMessage());
        super.close(keepDataOnError);
      } finally {
        incoming = null;
      }
    }

    private void verifyReceived() throws IOException {
      SnapshotFiles received = new SnapshotFiles(Path.of(getPath()));
      for (Path file : LocalFiles.list(received.rows())) {
        LocalFiles.force(file); // JRaft ignores the failure of its own fsync
      }
      LocalFiles.force(received.rows());
      received.verify(verifiedBytes::addAndGet);
    }
  }
}
