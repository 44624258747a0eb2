package io.curvefs.client.warmup;

import com.google.protobuf.ByteString;
import io.curvefs.client.control.warmup.PathLines;
import io.curvefs.client.control.warmup.WarmupJobKind;
import io.curvefs.client.control.warmup.WarmupJobRequest;
import io.curvefs.client.control.warmup.WarmupJobStatus;
import io.curvefs.client.control.warmup.WarmupPathListReader;
import io.curvefs.client.control.warmup.WarmupTierSelection;
import io.curvefs.client.warmup.WarmupJobs.Upload;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.io.TextLines;
import java.io.IOException;
import java.io.InputStream;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.Deque;
import java.util.List;
import java.util.Locale;
import java.util.Optional;

/**
 * The warmup xattr interface of the original CurveFS. Setting {@link #OP} on a file or directory
 * starts or cancels a warmup. The value has one field per line: add or cancel; single or list; the
 * path; disk or kvclient; the mount point; the root. A list is a file in the mount with one path
 * under the mount point per line. Reading {@link #OP} returns the progress of that inode's latest
 * job; {@link #LIST} reports all jobs that the caller may see. Thread-safe.
 */
public final class WarmupXattrs {
  public static final String PREFIX = "curvefs.warmup.";

  /** An alias of {@link #PREFIX} for which the kernel requires no permission on the inode. */
  private static final String SYSTEM_PREFIX = "system." + PREFIX;

  /** Available on every inode. */
  public static final String OP = "curvefs.warmup.op";

  public static final String LIST = "curvefs.warmup.op.list";

  private static final int LIST_BYTES_MAX = 60 << 10;
  private static final int UPLOAD_PIECE_BYTES = 256 << 10;
  private static final ByteString NUL = ByteString.copyFrom(new byte[1]);

  private final WarmupJobs jobs;
  private final ByteString mountPoint;
  private final MountFileReader reader;

  /** Reads files of the mount without going through the kernel. */
  @FunctionalInterface
  public interface MountFileReader {
    /**
     * Streams a file's entire content to a consumer.
     *
     * @throws ErrorCodeException EINVAL if it is not a regular file
     */
    void read(InodeId file, ContentConsumer consumer) throws IOException;

    /** Receives the content, which it can read until it returns. */
    @FunctionalInterface
    interface ContentConsumer {
      void take(InputStream content) throws IOException;
    }
  }

  public WarmupXattrs(WarmupJobs jobs, String mountPoint, MountFileReader reader) {
    this.jobs = jobs;
    this.mountPoint = ByteString.copyFromUtf8(mountPoint);
    this.reader = reader;
  }

  /** Replaces the alias of {@link #PREFIX}, and leaves other names as they are. */
  public static String canonicalName(String name) {
    return name.startsWith(SYSTEM_PREFIX) ? PREFIX + name.substring(SYSTEM_PREFIX.length()) : name;
  }

  /** Returns the progress of the inode's latest job. */
  public ByteString get(WarmupCaller caller, InodeId inode) throws ErrorCodeException {
    WarmupJobStatus job =
        latestOf(caller, inode).orElseThrow(() -> new ErrorCodeException(ErrorCode.ENODATA));
    return ByteString.copyFromUtf8(progress(job));
  }

  /** Returns the latest job requested through an inode, preferably one of the caller's. */
  private Optional<WarmupJobStatus> latestOf(WarmupCaller caller, InodeId inode) {
    return jobs.all().stream()
        .filter(job -> job.origin() == inode.value())
        .max(Comparator.comparing(caller::seesDetailsOf).thenComparingInt(job -> job.status().id()))
        .flatMap(caller::view);
  }

  private static String progress(WarmupJobStatus job) {
    String failures =
        job.filesFailed() == 0
            ? ""
            : ", " + job.filesFailed() + " of " + job.filesEnded() + " failed";
    return switch (job.state()) {
      case DONE -> "finished" + failures;
      case REFUSED, CANCELLED, BROKEN ->
          job.state().name().toLowerCase(Locale.ROOT)
              + (job.message().isEmpty() ? "" : ": " + job.message());
      case WAITING, COUNTING, RUNNING, RETRYING -> job.filesEndedOfTotal() + "/" + job.filesTotal();
    };
  }

  /**
   * Returns one line per job with its id, title and progress. If that is too long for an xattr,
   * jobs are omitted, the oldest finished ones first, and their number is reported.
   */
  public ByteString list(WarmupCaller caller) {
    List<WarmupJobStatus> warmups =
        new ArrayList<>(
            jobs.all().stream()
                .flatMap(job -> caller.view(job).stream())
                .filter(job -> job.request().kind() == WarmupJobKind.ADD)
                .toList());
    Deque<WarmupJobStatus> ended =
        new ArrayDeque<>(warmups.stream().filter(job -> job.state().isEnd()).toList());
    int all = warmups.size();
    int finished = ended.size();
    ByteString text = text(warmups);
    while (text.size() > LIST_BYTES_MAX) {
      warmups.remove(ended.isEmpty() ? warmups.get(0) : ended.remove());
      text = text(warmups);
    }
    int left = all - warmups.size();
    return left == 0
        ? text
        : ByteString.copyFromUtf8(
                "... and "
                    + left
                    + (left > finished ? " more" : " that have ended")
                    + ": 'curvefs warmup list' has all\n")
            .concat(text);
  }

  private static ByteString text(List<WarmupJobStatus> warmups) {
    StringBuilder text = new StringBuilder();
    for (WarmupJobStatus job : warmups) {
      String title = job.request().title().replace('\n', ' ');
      text.append(job.id() + " " + title + " " + progress(job) + "\n");
    }
    return ByteString.copyFromUtf8(text.toString());
  }

  /**
   * Adds or cancels a job.
   *
   * @param inode the inode on which the attribute is set
   */
  public void set(WarmupCaller caller, InodeId inode, ByteString value) throws IOException {
    List<ByteString> fields = lines(value);
    String operation = field(fields, 0);
    if (operation.equals("cancel")) {
      jobs.cancel(
          latestOf(caller, inode).orElseThrow(() -> new ErrorCodeException(ErrorCode.ENOENT)).id(),
          caller.uid());
      return;
    }
    if (!operation.equals("add") || fields.size() < 3) {
      throw invalid(
          "the first line must be add or cancel, followed by single or list, and the path");
    }
    WarmupTierSelection storage =
        switch (fields.size() > 3 ? field(fields, 3) : "disk") {
          case "disk" -> WarmupTierSelection.DISK;
          case "kvclient", "mem", "memcached" -> WarmupTierSelection.MEMCACHED;
          default -> throw invalid("the fourth line must be disk or kvclient");
        };
    ByteString mounted =
        fields.size() > 4 && fields.get(4).startsWith(WarmupPathResolver.ROOT)
            ? fields.get(4)
            : mountPoint;
    WarmupOwner owner = caller.asOwner();
    try (Upload upload = jobs.newUpload(owner, 0)) {
      switch (field(fields, 1)) {
        case "single" -> upload.append(toListEntry(fields.get(2), mounted, true).concat(NUL));
        case "list" -> uploadList(owner, inode, upload, mounted);
        default -> throw invalid("the second line must be single or list");
      }
      WarmupJobRequest request =
          WarmupJobRequest.of(WarmupJobKind.ADD, fields.get(2).toStringUtf8(), storage);
      jobs.add(fields.size() > 3 ? request : request.withDefaultTiers(), upload, inode);
    }
  }

  private void uploadList(WarmupOwner owner, InodeId list, Upload upload, ByteString mounted)
      throws IOException {
    jobs.requireReadable(owner, list); // the job's failures would reveal its lines
    try {
      reader.read(
          list, content -> uploadLines(new PathLines("the list", content), upload, mounted));
    } catch (TextLines.InvalidTextException e) {
      throw invalid(String.valueOf(e.getMessage()));
    }
  }

  private static void uploadLines(PathLines lines, Upload upload, ByteString mounted)
      throws IOException {
    ByteString paths = ByteString.EMPTY;
    for (ByteString line = lines.next(); line != null; line = lines.next()) {
      paths = paths.concat(toListEntry(line, mounted, false)).concat(NUL);
      if (paths.size() > UPLOAD_PIECE_BYTES) {
        upload.append(paths);
        paths = ByteString.EMPTY;
      }
    }
    upload.append(paths);
  }

  /**
   * Converts a path to the format of {@link WarmupPathListReader}, without the NUL.
   *
   * @param relative whether a path outside the mount point is taken as relative to the file
   *     system's root
   */
  private static ByteString toListEntry(ByteString path, ByteString mounted, boolean relative) {
    ByteString root = WarmupPathResolver.ROOT;
    ByteString entry;
    if (path.equals(mounted)) {
      entry = root;
    } else if (path.startsWith(mounted.concat(root))) {
      entry = path.substring(mounted.size());
    } else if (relative) {
      entry = path.startsWith(root) ? path : root.concat(path);
    } else {
      entry = ByteString.copyFromUtf8(String.valueOf(WarmupPathListReader.OUTSIDE)).concat(path);
    }
    return entry;
  }

  private static List<ByteString> lines(ByteString text) {
    List<ByteString> lines = new ArrayList<>();
    int from = 0;
    for (int i = 0; i <= text.size(); i++) {
      if (i == text.size() || text.byteAt(i) == '\n') {
        if (i > from || i < text.size()) {
          lines.add(text.substring(from, i));
        }
        from = i + 1;
      }
    }
    return lines;
  }

  private static String field(List<ByteString> fields, int index) {
    return index < fields.size() ? fields.get(index).toStringUtf8().strip() : "";
  }

  private static ErrorCodeException invalid(String what) {
    return new ErrorCodeException(ErrorCode.EINVAL, what);
  }
}
