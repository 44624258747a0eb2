package io.curvefs.client.warmup;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.protobuf.ByteString;
import io.curvefs.client.control.warmup.WarmupJobRequest;
import io.curvefs.client.control.warmup.WarmupJobState;
import io.curvefs.client.control.warmup.WarmupJobStatus;
import io.curvefs.client.control.warmup.WarmupProtocol;
import io.curvefs.client.control.warmup.WarmupProtocol.AddResponse;
import io.curvefs.client.control.warmup.WarmupProtocol.ResultPage;
import io.curvefs.client.control.warmup.WarmupSubtree;
import io.curvefs.client.text.ProcFiles;
import io.curvefs.client.warmup.WarmupJobs.ResultPageSource;
import io.curvefs.client.warmup.WarmupJobs.Upload;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.MountJob;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.function.IntSupplier;
import org.jspecify.annotations.Nullable;

/** The mount's side of the {@link WarmupProtocol} protocol. Thread-safe. */
public final class WarmupControlHandler {
  private static final int RESPONSES_MAX = 256;

  /** The 64 KiB xattr limit, minus a margin for the kernel. */
  private static final int JOBS_BYTES_MAX = 63 << 10;

  private final WarmupJobs jobs;
  private final Cache<Upload, AddResponse> responses =
      Caffeine.newBuilder().maximumSize(RESPONSES_MAX).build();

  /** The request of each list being uploaded, parsed from the bytes before its first NUL. */
  private final Cache<Upload, WarmupJobRequest> requests =
      Caffeine.newBuilder().maximumSize(RESPONSES_MAX).build();

  private final Cache<Upload, ByteString> heads =
      Caffeine.newBuilder().maximumSize(RESPONSES_MAX).build();

  /** The pid of the command that submitted each recent job, if this worker has seen it. */
  private final Cache<Integer, Integer> submitters =
      Caffeine.newBuilder().maximumSize(RESPONSES_MAX).build();

  /**
   * The scope and permissions of a request.
   *
   * @param directory the inode that received the request, or null for the mount's root. Other
   *     inodes expose only the jobs that were submitted through them.
   * @param process finds the caller's pid; 0 if the mount cannot see it
   */
  public record Scope(@Nullable InodeId directory, WarmupCaller caller, IntSupplier process) {
    Scope(@Nullable InodeId directory, WarmupCaller caller) {
      this(directory, caller, () -> 0);
    }

    private Optional<WarmupJobStatus> view(SavedWarmupJob job) {
      WarmupSubtree subtree = job.status().request().subtree();
      return directory == null || (subtree != null && subtree.inode() == directory.value())
          ? caller.view(job)
          : Optional.empty();
    }

    private Upload upload(String token) {
      return new Upload(caller.uid(), token);
    }

    private WarmupJobRequest confine(WarmupJobRequest request) throws IOException {
      boolean affectsOthers =
          switch (request.kind()) {
            case ADD -> request.pin();
            case CHECK -> false;
            case EVICT, UNPIN -> true;
          };
      if (affectsOthers && !caller.managesCache().getAsBoolean()) {
        throw new IOException(
            "permission denied: --pin, unpin and evict require write access to the root directory"
                + " of the whole mount");
      }
      if (directory == null) {
        return request.withSubtree(null);
      }
      WarmupSubtree subtree = request.subtree();
      if (subtree == null) {
        throw new IOException("a request to a subdirectory must name its mount point");
      }
      return request.withSubtree(new WarmupSubtree(directory.value(), subtree.mountPoint()));
    }
  }

  public WarmupControlHandler(WarmupJobs jobs) {
    this.jobs = jobs;
  }

  /**
   * Returns the value of an xattr, or null if it does not exist.
   *
   * @param name the name without {@link WarmupProtocol#PREFIX}
   */
  public @Nullable ByteString get(Scope scope, String name) throws IOException {
    if (name.equals(WarmupProtocol.JOBS)) {
      return jobsBefore(scope, Integer.MAX_VALUE);
    }
    if (name.startsWith(WarmupProtocol.JOBS_BEFORE)) {
      return jobsBefore(scope, number(name, WarmupProtocol.JOBS_BEFORE));
    }
    if (name.startsWith(WarmupProtocol.JOB)) {
      return jobs.find(number(name, WarmupProtocol.JOB))
          .flatMap(scope::view)
          .map(WarmupProtocol::json)
          .map(ByteString::copyFrom)
          .orElse(null);
    }
    if (name.startsWith(WarmupProtocol.ANSWER)) {
      AddResponse answer =
          responses.getIfPresent(scope.upload(name.substring(WarmupProtocol.ANSWER.length())));
      return answer == null ? null : ByteString.copyFrom(WarmupProtocol.json(answer));
    }
    if (name.startsWith(WarmupProtocol.LOOKUP)) {
      return ownLookups(scope, number(name, WarmupProtocol.LOOKUP))
          .map(HostLookups::pending)
          .orElse(null);
    }
    if (name.startsWith(WarmupProtocol.FAILED)) {
      return records(scope, name.substring(WarmupProtocol.FAILED.length()), jobs::failed);
    }
    if (name.startsWith(WarmupProtocol.SKIPPED)) {
      return records(scope, name.substring(WarmupProtocol.SKIPPED.length()), jobs::skipped);
    }
    if (name.startsWith(WarmupProtocol.READ_ONLY_COMMAND)) {
      String[] fields = name.split("\\.", 3);
      if (fields.length == 3) {
        ByteString value = ByteString.copyFrom(WarmupProtocol.decodeNamePayload(fields[2]));
        return set(scope, fields[1], value) ? ByteString.copyFromUtf8("ok") : null;
      }
    }
    return null;
  }

  /** Returns the unfinished jobs whose details the caller may see. */
  public List<MountJob> list(Scope scope) {
    return jobs.all().stream()
        .filter(job -> !job.status().state().isEnd())
        .filter(job -> scope.caller.seesDetailsOf(job) && scope.view(job).isPresent())
        .map(this::describe)
        .toList();
  }

  private MountJob describe(SavedWarmupJob saved) {
    WarmupJobStatus job = saved.status();
    Integer submitter = submitters.getIfPresent(job.id());
    return MountJob.newBuilder()
        .setPid(submitter != null && ProcFiles.exists(submitter) ? submitter : 0)
        .setId(Integer.toString(job.id()))
        .setUid(saved.user().uid())
        .setKind("warmup_" + job.request().kind().name().toLowerCase(Locale.ROOT))
        .setPath(ByteString.copyFromUtf8(job.request().title()))
        .setStartedSeconds(job.createdSeconds())
        .putCounts("files", job.filesEndedOfTotal())
        .putCounts("total_files", job.filesTotal())
        .putCounts("bytes", job.bytesDone())
        .putCounts("total_bytes", job.bytesTotal())
        .setWaiting(job.state() == WarmupJobState.WAITING ? "it is queued" : "")
        .build();
  }

  private SavedWarmupJob requireVisible(Scope scope, int id) throws ErrorCodeException {
    return jobs.find(id)
        .filter(job -> scope.view(job).isPresent())
        .orElseThrow(() -> new ErrorCodeException(ErrorCode.ENODATA));
  }

  private Optional<HostLookups> ownLookups(Scope scope, int id) {
    return jobs.find(id)
        .filter(job -> job.user().uid() == scope.caller.uid() && scope.view(job).isPresent())
        .map(job -> jobs.hostLookups(id));
  }

  private static int number(String name, String prefix) throws ErrorCodeException {
    try {
      return Integer.parseInt(name.substring(prefix.length()));
    } catch (NumberFormatException e) {
      throw new ErrorCodeException(ErrorCode.EINVAL);
    }
  }

  private ByteString records(Scope scope, String jobAndOffset, ResultPageSource source)
      throws IOException {
    String[] both = jobAndOffset.split("\\.", 2);
    try {
      int id = Integer.parseInt(both[0]);
      return WarmupProtocol.records(
          scope.caller.seesDetailsOf(requireVisible(scope, id))
              ? source.read(id, Long.parseLong(both[both.length - 1]))
              : new ResultPage(List.of(), List.of(), 0));
    } catch (NumberFormatException e) {
      throw new ErrorCodeException(ErrorCode.EINVAL);
    }
  }

  /** Returns the most recent jobs with an id below the given one, as many as fit in an xattr. */
  private ByteString jobsBefore(Scope scope, int id) {
    List<WarmupJobStatus> before =
        jobs.all().stream()
            .filter(job -> job.status().id() < id)
            .flatMap(job -> scope.view(job).stream())
            .toList();
    int first = before.size();
    int bytes = 0;
    while (first > 0) {
      bytes += WarmupProtocol.json(before.get(first - 1)).length + 1;
      if (bytes > JOBS_BYTES_MAX) {
        break;
      }
      first--;
    }
    return ByteString.copyFrom(WarmupProtocol.json(before.subList(first, before.size())));
  }

  /**
   * Executes the command encoded by setting an xattr; returns false if the name is unknown.
   *
   * @param name the name without {@link WarmupProtocol#PREFIX}
   */
  public boolean set(Scope scope, String name, ByteString value) throws IOException {
    switch (name) {
      case WarmupProtocol.PART -> part(scope, value);
      case WarmupProtocol.ADD -> add(scope, scope.upload(value.toStringUtf8()));
      case WarmupProtocol.ENTRY -> {
        int newline = Math.max(0, indexOf(value, '\n'));
        ownLookups(scope, number(value.substring(0, newline).toStringUtf8(), ""))
            .ifPresent(lookups -> lookups.receive(value.substring(newline + 1)));
      }
      case WarmupProtocol.CANCEL -> {
        int id = requireVisible(scope, number(value.toStringUtf8(), "")).status().id();
        if (!jobs.cancel(id, scope.caller.uid())) {
          throw new ErrorCodeException(ErrorCode.ENODATA);
        }
      }
      default -> {
        return false;
      }
    }
    return true;
  }

  private void part(Scope scope, ByteString value) throws IOException {
    int newline = indexOf(value, '\n');
    if (newline < 0) {
      throw new ErrorCodeException(ErrorCode.EINVAL);
    }
    Upload upload = scope.upload(value.substring(0, newline).toStringUtf8());
    ByteString bytes = value.substring(newline + 1);
    if (requests.getIfPresent(upload) == null) {
      ByteString before = heads.getIfPresent(upload);
      ByteString head = before == null ? bytes : before.concat(bytes);
      int nul = indexOf(head, '\0');
      if (nul < 0) {
        if (head.size() > WarmupProtocol.PART_BYTES) {
          throw new ErrorCodeException(ErrorCode.E2BIG);
        }
        heads.put(upload, head);
        return;
      }
      heads.invalidate(upload);
      byte[] json = head.substring(0, nul).toByteArray();
      requests.put(
          upload, WarmupProtocol.parse(json, WarmupJobRequest.class).withResolvedThreads());
      bytes = head.substring(nul + 1);
    }
    try {
      jobs.upload(upload, bytes);
    } catch (IOException e) {
      responses.put(upload, new AddResponse(0, String.valueOf(e.getMessage())));
      throw new ErrorCodeException(ErrorCode.ENOSPC, String.valueOf(e.getMessage()));
    }
  }

  private static int indexOf(ByteString bytes, char wanted) {
    return bytes.toString(StandardCharsets.ISO_8859_1).indexOf(wanted);
  }

  private void add(Scope scope, Upload upload) throws IOException {
    WarmupJobRequest request = requests.getIfPresent(upload);
    requests.invalidate(upload);
    AddResponse answer;
    try {
      if (request == null) {
        throw new IOException(
            "the mount has not received the request, or was restarted meanwhile: check with"
                + " 'curvefs warmup list', and run the command again");
      }
      answer =
          new AddResponse(
              jobs.add(scope.confine(request), scope.caller.asOwner(), upload.token(), null), "");
      int submitter = scope.process.getAsInt();
      if (submitter != 0) {
        submitters.put(answer.job(), submitter);
      }
    } catch (IOException e) {
      jobs.discardUpload(upload);
      answer = new AddResponse(0, String.valueOf(e.getMessage()));
    }
    responses.put(upload, answer);
  }
}
