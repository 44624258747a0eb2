package io.curvefs.client.tree.writeback;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.caller.MountPoints.Access;
import io.curvefs.client.caller.TreeServices;
import io.curvefs.client.inspect.UncachedInodeReader;
import io.curvefs.client.job.MemoryAllowance;
import io.curvefs.client.meta.DirectorySettings;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.proto.WritebackMode;
import io.curvefs.proto.WritebackResult;
import io.curvefs.proto.WritebackSetting;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Set;

/** Lists, awaits or discards the pending uploads at or below a job's inode. Not thread-safe. */
public final class UploadsJob {
  public static final String FILES_CHECKED = "checked";

  /** While a job waits: the files that it has not seen uploaded, and the sum of their lengths. */
  public static final String FILES_LEFT = "files";

  public static final String BYTES_LEFT = "bytes";

  /** With the pauses, this bounds the load of a waiting job, however many files it awaits. */
  static final int FILES_PER_POLL = 32;

  private static final int INCLUDED_BYTES = 64 << 10;
  private static final Duration PAUSE_MIN = Duration.ofMillis(20);
  private static final Duration PAUSE_MAX = Duration.ofSeconds(1);

  private final TreeServices mount;
  private final TreeJobContext job;
  private final CallerTree tree;
  private final Deque<PendingUpload> awaited = new ArrayDeque<>();
  private UncachedInodeReader.ResultVisitor<PendingUpload> onLost = upload -> {};
  private boolean hasGivenUp;

  public UploadsJob(TreeServices mount, TreeJobContext job) {
    this.mount = mount;
    this.job = job;
    this.tree = new CallerTree(mount, job);
  }

  /** Reports the setting of a directory, and all pending files. */
  public void list(WritebackMode mode) throws IOException {
    PendingUploadScan scan = new PendingUploadScan(mount, job, Access.READ);
    NamespaceClient namespace = mount.namespace();
    if (namespace.freshAttributes(job.directory()).isDirectory()) {
      boolean enabled =
          DirectorySettings.usesWriteback(job.directory(), namespace::freshAttributes);
      job.sendResult(
          WritebackResult.newBuilder()
              .setSetting(WritebackSetting.newBuilder().setEnabled(enabled).setMode(mode))
              .build());
    }
    scan.run(this::report);
    scan.runOnRemoved(this::report);
  }

  /** Reports the caller's lost files. Reads no directory if the file system has none. */
  public void listOwnLosses() throws IOException {
    PendingUploadScan scan = new PendingUploadScan(mount, job, Access.READ);
    Set<Long> own =
        scan.lostMarks(file -> file.getNlink() > 0 && job.caller().owns(file.getUid())).keySet();
    if (!own.isEmpty()) {
      scan.run(
          upload -> {
            if (own.contains(upload.inode().getId())) {
              report(upload);
            }
          });
    }
  }

  /** Returns when the data that was pending is committed, or after reporting lost files. */
  public void await() throws IOException {
    PendingUploadScan scan = new PendingUploadScan(mount, job, Access.READ);
    onLost =
        upload -> {
          hasGivenUp = true;
          report(upload);
        };
    findAwaited(scan);
    job.reservation().shrinkMinimum(TreeJobContext.IDLE_BYTES);
    drain(scan);
  }

  /** Waits until each file that was pending is committed or lost, and returns the lost ones. */
  List<PendingUpload> awaitAll(PendingUploadScan scan) throws IOException {
    List<PendingUpload> lost = new ArrayList<>();
    onLost =
        upload -> {
          job.hold(upload.heapBytes());
          lost.add(upload);
        };
    MemoryAllowance memory = findAwaited(scan);
    drain(scan);
    memory.close();
    lost.forEach(upload -> job.release(upload.heapBytes()));
    return lost;
  }

  /** Returns the memory of the files that are left to wait for. */
  @CanIgnoreReturnValue
  private MemoryAllowance findAwaited(PendingUploadScan scan) throws IOException {
    MemoryAllowance memory = job.reservation().allowance(INCLUDED_BYTES);
    scan.run(
        upload -> {
          addAwaited(upload);
          if (!memory.tryAdd(upload.heapBytes())) {
            drain(scan); // before the search continues
            memory.close();
          }
        });
    return memory;
  }

  private void addAwaited(PendingUpload upload) throws IOException {
    if (upload.isLost()) {
      onLost.visit(upload);
    } else if (!hasGivenUp) {
      awaited.add(upload);
      count(upload, 1);
    }
  }

  private void count(PendingUpload upload, int sign) {
    job.count(FILES_LEFT, sign);
    job.count(BYTES_LEFT, sign * upload.length());
  }

  /** Polls the files in turn, and pauses unless most of a poll's files are done. */
  private void drain(PendingUploadScan scan) throws IOException {
    Duration pause = PAUSE_MIN;
    while (!awaited.isEmpty() && !hasGivenUp) {
      job.checkCancelled();
      List<PendingUpload> polled = new ArrayList<>();
      while (polled.size() < FILES_PER_POLL && !awaited.isEmpty()) {
        polled.add(awaited.remove());
      }
      List<PendingUpload> left = scan.refresh(polled);
      for (PendingUpload upload : left) {
        addAwaited(upload);
      }
      polled.forEach(upload -> count(upload, -1));
      if (left.size() * 2 > polled.size() && !hasGivenUp) {
        job.pause(pause);
        pause = pause.multipliedBy(2).compareTo(PAUSE_MAX) < 0 ? pause.multipliedBy(2) : PAUSE_MAX;
      }
    }
  }

  /**
   * Gives up the lost data of the files that the caller may write, and reports all pending files.
   */
  public void discard(boolean keepsNames) throws IOException {
    PendingUploadScan scan = new PendingUploadScan(mount, job, Access.WRITE);
    LostFileDiscarder discarder = new LostFileDiscarder(tree, keepsNames);
    scan.includeDiscarded(keepsNames);
    List<PendingUpload> hardLinks = new ArrayList<>();
    scan.run(
        upload -> {
          if (upload.inode().getNlink() > 1) {
            job.hold(upload.heapBytes());
            hardLinks.add(upload);
          } else {
            discarder.run(List.of(upload));
          }
        });
    discarder.run(hardLinks);
    scan.runOnRemoved(upload -> discarder.run(List.of(upload)));
  }

  private void report(PendingUpload upload) throws IOException {
    tree.send(tree.describe(upload));
  }
}
