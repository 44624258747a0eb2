package io.curvefs.client.tree.control;

import com.google.protobuf.ByteString;
import io.curvefs.client.job.JobMessages;
import io.curvefs.id.InodeId;
import io.curvefs.proto.MountJob;
import io.curvefs.proto.TreeRequest;
import io.curvefs.proto.TreeStatus;
import java.time.Instant;
import java.util.List;
import java.util.UUID;
import java.util.stream.Collectors;

/**
 * Describes a tree job to others than its command.
 *
 * @param job has no path. Its id is not the one that the command chose, which may be any text
 * @param name the entry of {@code directory} on which the job works; empty for the directory itself
 */
public record TreeJobDescription(MountJob job, InodeId directory, ByteString name) {
  /** Starts each id, which distinguishes it from the number of a warmup. */
  public static final String ID_PREFIX = "t";

  private static final int NAME_BYTES_MAX = 255;
  private static final int NAMED_MAX = 10;

  static TreeJobDescription of(CallerProcess caller, InodeId directory, TreeRequest request) {
    MountJob job =
        MountJob.newBuilder()
            .setId(ID_PREFIX + UUID.randomUUID().toString().substring(0, 8))
            .setUid(caller.credentials().uid())
            .setPid(caller.pid())
            .setKind(commandOf(request))
            .setStartedSeconds(Instant.now().getEpochSecond())
            .build();
    ByteString name =
        switch (request.getKindCase()) {
          case CLONE -> request.getClone().getName();
          case REMOVE -> request.getRemove().getName();
          case CREATE_SNAPSHOT -> request.getCreateSnapshot().getSource();
          case DELETE_SNAPSHOT -> request.getDeleteSnapshot().getSource();
          case RESTORE_SNAPSHOT -> request.getRestoreSnapshot().getName();
          case ROLL_BACK -> request.getRollBack().getSource();
          default -> ByteString.EMPTY;
        };
    return new TreeJobDescription(
        job, directory, name.substring(0, Math.min(name.size(), NAME_BYTES_MAX)));
  }

  /** Returns the subcommand that sends such a request. */
  private static String commandOf(TreeRequest request) {
    return switch (request.getKindCase()) {
      case CLONE -> "clone";
      case REMOVE -> "remove";
      case COPY, COMPARE -> "copy";
      case IMPORT_OBJECTS, IMPORT_MOVED_OBJECTS, IMPORT_OPEN_SOURCE, CHECK_SOURCE -> "import";
      case CREATE_SNAPSHOT,
          DELETE_SNAPSHOT,
          DIFF_SNAPSHOT,
          RESTORE_SNAPSHOT,
          ROLL_BACK,
          MEASURE_SNAPSHOT,
          SEARCH_SNAPSHOTS ->
          "snapshot";
      case LIST_TRASH, RESTORE_TRASH, EMPTY_TRASH, CHOOSE_TRASH_RETENTION, FIND_TRASH_RETENTION ->
          "trash";
      case SUMMARIZE, SUMMARIZE_UNREAD, SUMMARIZE_TRASH -> "summary";
      case MATERIALIZE -> "compact";
      case DESCRIBE_INODE -> "info";
      case SUBMIT_WARMUP -> "warmup";
      case FIND_QUOTA -> "quota";
      case CHOOSE_WRITEBACK,
          FIND_UPLOADS,
          DISCARD_UPLOADS,
          RESTORE_AFTER_LOSS,
          RESUME_AFTER_LOSS,
          PREVIEW_RESUME,
          FIND_OWN_LOSSES ->
          "writeback";
      case KIND_NOT_SET -> "unknown";
    };
  }

  TreeJobDescription with(TreeStatus.Builder progress) {
    return new TreeJobDescription(
        job.toBuilder()
            .putAllCounts(progress.getCountsMap())
            .setWaiting(progress.getWaiting())
            .build(),
        directory,
        name);
  }

  /** Explains why these jobs prevent an upgrade, and how to end them. */
  static String upgradeRefusal(List<MountJob> jobs) {
    List<MountJob> named = jobs.subList(0, Math.min(jobs.size(), NAMED_MAX));
    return ("a command is running in the mount: %s%s; try again when it has ended, or cancel it"
            + " with 'curvefs job cancel %s'")
        .formatted(
            named.stream().map(TreeJobDescription::summary).collect(Collectors.joining(", ")),
            named.size() < jobs.size() ? ", and more that 'curvefs job list' shows" : "",
            named.stream().map(MountJob::getId).collect(Collectors.joining(" ")));
  }

  private static String summary(MountJob job) {
    return "%s (%s of %s%s)"
        .formatted(
            job.getId(),
            job.getKind(),
            JobMessages.user(job.getUid()),
            job.getPid() == 0 ? "" : ", pid " + job.getPid());
  }
}
