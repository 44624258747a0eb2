package io.curvefs.client.warmup;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Locale;
import java.util.UUID;

/**
 * The warmup xattr interface of the original CurveFS. Setting {@link #OP} on a file or directory
 * starts or cancels a warmup. The value has one field per line: add or cancel; single or list; the
 * path; disk or kvclient; the mount point; the root. A list is a file in the mount with one path
 * under the mount point per line. Reading {@link #OP} returns the progress of that inode's latest
 * job; {@link #LIST} reports all jobs. Thread-safe.
 */
public final class WarmupXattrs {
  /** Available on every inode. */
  public static final String OP = "curvefs.warmup.op";

  public static final String LIST = "curvefs.warmup.op.list";

  private static final int LIST_BYTES_MAX = 60 << 10;
  private static final int LINE_BYTES_MAX = 64 << 10;

  private final WarmupJobScheduler jobs;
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
    void read(InodeId file, ContentConsumer part) throws IOException;

    /** Receives successive parts of the content. */
    @FunctionalInterface
    interface ContentConsumer {
      void take(ByteString bytes) throws IOException;
    }
  }

  public WarmupXattrs(WarmupJobScheduler jobs, String mountPoint, MountFileReader reader) {
    this.jobs = jobs;
    this.mountPoint = ByteString.copyFromUtf8(mountPoint);
    this.reader = reader;
  }

  /** Returns the progress of the inode's latest job. */
  public ByteString get(InodeId inode) throws ErrorCodeException {
    WarmupJobStatus job =
        jobs.latestOf(inode).orElseThrow(() -> new ErrorCodeException(ErrorCode.ENODATA));
    return ByteString.copyFromUtf8(progress(job));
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
   * finished jobs are omitted, oldest first, and their number is reported.
   */
  public ByteString list() {
    List<WarmupJobStatus> warmups =
        new ArrayList<>(
            jobs.list().stream().filter(job -> job.request().kind() == WarmupJobKind.ADD).toList());
    Deque<WarmupJobStatus> ended =
        new ArrayDeque<>(warmups.stream().filter(job -> job.state().isEnd()).toList());
    int all = warmups.size();
    ByteString text = text(warmups);
    while (text.size() > LIST_BYTES_MAX && !ended.isEmpty()) {
      warmups.remove(ended.remove());
      text = text(warmups);
    }
    int left = all - warmups.size();
    return left == 0
        ? text
        : ByteString.copyFromUtf8(
                "... and " + left + " that have ended: 'curvefs warmup list' has all\n")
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
  public void set(InodeId inode, ByteString value) throws IOException {
    List<ByteString> fields = lines(value);
    String operation = field(fields, 0);
    if (operation.equals("cancel")) {
      jobs.cancel(
          jobs.latestOf(inode).orElseThrow(() -> new ErrorCodeException(ErrorCode.ENOENT)).id());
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
    String token = UUID.randomUUID().toString().replace("-", "");
    switch (field(fields, 1)) {
      case "single" -> jobs.upload(token, toListEntry(fields.get(2), mounted, true));
      case "list" -> upload(inode, token, mounted);
      default -> throw invalid("the second line must be single or list");
    }
    jobs.add(
        WarmupJobRequest.of(WarmupJobKind.ADD, fields.get(2).toStringUtf8(), storage),
        token,
        inode);
  }

  private void upload(InodeId list, String token, ByteString mounted) throws IOException {
    try {
      uploadList(list, token, mounted);
    } catch (IOException | RuntimeException | Error e) {
      jobs.discardUpload(token);
      throw e;
    }
  }

  private void uploadList(InodeId list, String token, ByteString mounted) throws IOException {
    jobs.upload(token, ByteString.EMPTY);
    ByteString[] rest = {ByteString.EMPTY};
    reader.read(
        list,
        bytes -> {
          ByteString text = rest[0].concat(bytes);
          int end = text.toString(StandardCharsets.ISO_8859_1).lastIndexOf('\n') + 1;
          rest[0] = text.substring(end);
          if (rest[0].size() > LINE_BYTES_MAX) {
            throw invalid("a list must have one path per line");
          }
          uploadLines(lines(text.substring(0, end)), token, mounted);
        });
    uploadLines(lines(rest[0]), token, mounted);
  }

  private void uploadLines(List<ByteString> lines, String token, ByteString mounted)
      throws IOException {
    ByteString paths = ByteString.EMPTY;
    for (ByteString line : lines) {
      if (!line.isEmpty()) {
        paths = paths.concat(toListEntry(line, mounted, false));
      }
    }
    jobs.upload(token, paths);
  }

  /**
   * Converts a path to the format of {@link WarmupPathListReader}.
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
    return entry.concat(ByteString.copyFrom(new byte[1]));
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
