package io.curvefs.client.warmup;

import com.google.protobuf.ByteString;
import io.curvefs.client.control.warmup.WarmupJobState;
import io.curvefs.client.control.warmup.WarmupJobStatus;
import io.curvefs.client.control.warmup.WarmupJson;
import io.curvefs.client.control.warmup.WarmupSubtree;
import io.curvefs.client.text.ProcFiles;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.MountJob;
import io.curvefs.proto.WarmupQuery;
import io.curvefs.proto.WarmupReply;
import java.io.IOException;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * The warmups of a mount as one caller sees them. Valid only during the request.
 *
 * @param directory the inode that received the request, or null for the mount's root. Other inodes
 *     expose only the jobs that were submitted through them.
 */
public record WarmupView(WarmupJobs jobs, @Nullable InodeId directory, WarmupCaller caller) {
  /** The 64 KiB xattr limit, minus a margin for the kernel. */
  private static final int REPLY_BYTES_MAX = 63 << 10;

  /** The most that the tag and the length of a field take. */
  private static final int FIELD_BYTES = 4;

  private static final WarmupReply NOTHING = WarmupReply.getDefaultInstance();

  public WarmupReply answer(WarmupQuery query) throws IOException {
    int id = query.getWarmup();
    Optional<SavedWarmupJob> job = jobs.find(id).filter(found -> view(found).isPresent());
    boolean seesDetails = job.filter(caller::seesDetailsOf).isPresent();
    Optional<HostLookups> lookups =
        job.filter(own -> own.user().uid() == caller.uid()).map(own -> jobs.hostLookups(id));
    return switch (query.getKindCase()) {
      case LIST ->
          page(jobs.all().stream().filter(any -> id == 0 || any.status().id() < id).toList());
      case STATUS -> page(job.stream().toList());
      case FAILED -> seesDetails ? jobs.failed(id, query.getFailed()) : NOTHING;
      case SKIPPED -> seesDetails ? jobs.skipped(id, query.getSkipped()) : NOTHING;
      case CANCEL ->
          job.isPresent() && jobs.cancel(id, caller.uid()) ? page(List.of(job.get())) : NOTHING;
      case LOOKUP ->
          WarmupReply.newBuilder()
              .setLookup(lookups.map(HostLookups::pending).orElse(ByteString.EMPTY))
              .build();
      case HOST_ENTRY -> {
        lookups.ifPresent(waiting -> waiting.receive(query.getHostEntry()));
        yield NOTHING;
      }
      case KIND_NOT_SET -> throw new ErrorCodeException(ErrorCode.EOPNOTSUPP);
    };
  }

  private Optional<WarmupJobStatus> view(SavedWarmupJob job) {
    WarmupSubtree subtree = job.status().request().subtree();
    return directory == null || (subtree != null && subtree.inode() == directory.value())
        ? caller.view(job)
        : Optional.empty();
  }

  /** Returns the last of the visible jobs, as many as fit in an xattr. */
  private WarmupReply page(List<SavedWarmupJob> some) {
    List<ByteString> statuses =
        some.stream().flatMap(job -> view(job).stream()).map(WarmupJson::encode).toList();
    int first = statuses.size();
    for (int bytes = 0; first > 0; first--) {
      bytes += FIELD_BYTES + statuses.get(first - 1).size();
      if (bytes > REPLY_BYTES_MAX) {
        break;
      }
    }
    return WarmupReply.newBuilder()
        .addAllStatuses(statuses.subList(first, statuses.size()))
        .build();
  }

  /** Returns the unfinished jobs whose details the caller may see. */
  public List<MountJob> unfinished() {
    return jobs.all().stream()
        .filter(job -> !job.status().state().isEnd())
        .filter(job -> caller.seesDetailsOf(job) && view(job).isPresent())
        .map(this::describe)
        .toList();
  }

  private MountJob describe(SavedWarmupJob saved) {
    WarmupJobStatus job = saved.status();
    int submitter = jobs.submitterOf(job.id());
    return MountJob.newBuilder()
        .setPid(submitter != 0 && ProcFiles.exists(submitter) ? submitter : 0)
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
}
