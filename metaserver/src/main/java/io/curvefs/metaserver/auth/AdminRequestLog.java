package io.curvefs.metaserver.auth;

import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import com.google.protobuf.MessageLite;
import io.curvefs.error.ErrorCode;
import io.curvefs.proto.BackupRequest;
import io.curvefs.proto.BalanceLimits;
import io.curvefs.proto.BalanceRequest;
import io.curvefs.proto.CallerIdentity;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.Grant;
import io.curvefs.proto.KeyRequest;
import io.curvefs.proto.MutateRequest;
import io.curvefs.runtime.auth.AccessToken;
import io.curvefs.runtime.auth.GrantChecks;
import io.curvefs.runtime.rpc.OperationNames;
import io.curvefs.runtime.rpc.RpcErrors;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Logs the administrative requests of one connection with their caller and outcome. Invariant: a
 * line contains only numbers, constants and the text fields in {@link #PUBLIC_TEXTS}, so a new
 * field cannot disclose a secret. Thread-safe.
 */
final class AdminRequestLog {
  private static final Logger log = LoggerFactory.getLogger(AdminRequestLog.class);

  /** Commands poll and send batches, so a line is not repeated within this time. */
  private static final long REPEAT_NANOS = Duration.ofMinutes(1).toNanos();

  private static final Set<String> PUBLIC_TEXTS =
      Set.of("name", "file_system", "file_system_name", "cluster", "bucket", "prefix", "host");
  private static final int TEXT_LENGTH_MAX = 200;
  private static final int LIST_LENGTH_MAX = 100;

  private final LongSupplier nanoTime;
  private String lastRequest = "";
  private long lastNanos;

  /** The results of the last request that are logged. A restore alternates between several. */
  private final Set<String> loggedResults = new HashSet<>();

  AdminRequestLog(LongSupplier nanoTime) {
    this.nanoTime = nanoTime;
  }

  /** Logs a request when it ends, if it is administrative. */
  void watch(CallerIdentity caller, MessageLite request, CompletableFuture<?> reply) {
    String action = describe(request, caller.getGrant().getServer() != 0);
    if (action != null) {
      var unused = reply.whenComplete((result, failure) -> ended(caller, action, failure));
    }
  }

  private synchronized void ended(
      CallerIdentity caller, String action, @Nullable Throwable failure) {
    ErrorCode error =
        failure == null ? null : ErrorCode.ofCode(RpcErrors.toMessage(failure).getCode());
    if (error == ErrorCode.NOT_LEADER || error == ErrorCode.WRONG_GROUP) {
      return; // the caller repeats the request at another server
    }
    String request = "%s from %s: %s".formatted(name(caller), caller.getAddress(), action);
    long now = nanoTime.getAsLong();
    if (!request.equals(lastRequest) || now - lastNanos >= REPEAT_NANOS) {
      lastRequest = request;
      lastNanos = now;
      loggedResults.clear();
    }
    String result = error == null ? "ok" : error.name();
    if (loggedResults.add(result)) {
      log.info("{}: {}", request, result);
    }
  }

  private static String name(CallerIdentity caller) {
    if (!caller.hasGrant()) {
      return "no token";
    }
    Grant grant = caller.getGrant();
    return grant.getServer() == 0 ? GrantChecks.name(grant) : "metaserver " + grant.getServer();
  }

  /** Returns null unless the request is administrative. */
  private static @Nullable String describe(MessageLite request, boolean isFromServer) {
    if (request instanceof MutateRequest mutate) {
      return describeMutation(mutate);
    }
    if (request instanceof CoordinateRequest coordinate) {
      return isAdministrative(coordinate, isFromServer) ? describeCoordination(coordinate) : null;
    }
    if (request instanceof BackupRequest backup) {
      return backup.hasHold() && !isFromServer ? "backup" : null;
    }
    if (request instanceof KeyRequest key) {
      if (key.hasRotate()) {
        return "rotate_key step=" + lowerCase(key.getRotate().getKindCase());
      }
      return key.hasPut() ? "put_key" : "get_key";
    }
    return null;
  }

  private static @Nullable String describeMutation(MutateRequest request) {
    // A restarted worker sends an EmptyTrash without inodes as a no-op.
    boolean emptiesTrash = request.getEmptyTrash().getInodesCount() > 0;
    if (!request.hasSetQuota() && !request.hasRestore() && !emptiesTrash) {
      return null;
    }
    String kind = request.hasRestore() ? "restore_trash" : lowerCase(request.getKindCase());
    return kind
        + " file_system="
        + request.getTarget().getFileSystem()
        + fields(request.getSetQuota());
  }

  /** Has no default, so that a new kind of request must be classified. */
  private static boolean isAdministrative(CoordinateRequest request, boolean isFromServer) {
    return switch (request.getKindCase()) {
      case BALANCE -> request.getBalance().getKind() != BalanceRequest.Kind.SHOW;
      case BALANCE_LIMITS -> !request.getBalanceLimits().equals(BalanceLimits.getDefaultInstance());
      case CHANGE_HOLDS -> !isFromServer;
      case CREATE_FS,
          DELETE_FS,
          PUT_CACHE_CLUSTER,
          REMOVE_CACHE_CLUSTER,
          BIND_CACHE_CLUSTER,
          PUT_SITE,
          REMOVE_SITE,
          PUT_VOLUMES,
          SET_TRASH,
          SET_WRITEBACK_RETENTION,
          ENABLE_SNAPSHOT_LIMITS,
          ENABLE_WRITE_INTENTS,
          ENABLE_LINK_LISTS,
          ENABLE_OWNER_QUOTAS,
          SET_BACKUP_INTERVAL,
          BACK_UP_NOW,
          SET_SMALL_WRITES,
          SET_BUCKET_KEYS,
          SET_READ_ONLY_KEYS,
          SET_BUCKET,
          PUT_SOURCE,
          REMOVE_SOURCE,
          MOVE_SOURCES,
          JOIN_SERVER,
          REMOVE_SERVER,
          MOVE_REPLICA,
          SPLIT_GROUP,
          DRAIN_SERVER,
          CREATE_TOKEN,
          REVOKE_TOKEN,
          RECORD_KEY,
          END_GRACE ->
          true;
      case GET_ROUTING,
          LIST_FS,
          LIST_CLIENTS,
          RANK_JOBS,
          LIST_TOKENS,
          LIST_CACHE_CLUSTERS,
          LIST_SITES,
          LIST_BLOCK_GROUPS,
          OPEN_SESSION,
          HEARTBEAT,
          CLOSE_SESSION,
          REPORT_LOST_HISTORY,
          VIEW,
          SERVER_HEARTBEAT,
          WATCH_SETTINGS,
          CONFIRM_SETTINGS,
          ASSIGN_BLOCK_GROUPS,
          RELEASE_BLOCK_GROUPS,
          RENEW_HOLD,
          GET_HOLDS,
          FIND_BACKUPS,
          CHECK_OLD_VERSIONS,
          KIND_NOT_SET ->
          false;
    };
  }

  private static String describeCoordination(CoordinateRequest request) {
    String kind = lowerCase(request.getKindCase());
    if (request.hasRevokeToken()) {
      return kind + " id=" + AccessToken.idText(request.getRevokeToken());
    }
    FieldDescriptor field =
        CoordinateRequest.getDescriptor().findFieldByNumber(request.getKindCase().getNumber());
    return (request.getField(field) instanceof Message arguments ? kind + fields(arguments) : kind)
        + (request.getShareKeys() ? " share_keys=true" : "");
  }

  /** Formats the fields that are set and cannot be secret. Omits lists, except of numbers. */
  private static String fields(Message message) {
    StringBuilder text = new StringBuilder();
    for (Map.Entry<FieldDescriptor, Object> field : message.getAllFields().entrySet()) {
      String name = field.getKey().getName();
      Object value = field.getValue();
      if (value instanceof Message nested) {
        text.append(fields(nested));
      } else if (message instanceof Grant grant && name.equals("id")) {
        text.append(" id=").append(AccessToken.idText(grant.getId()));
      } else if (value instanceof String string) {
        if (PUBLIC_TEXTS.contains(name)) {
          String start = string.substring(0, Math.min(string.length(), TEXT_LENGTH_MAX));
          text.append(' ').append(name).append('=').append(start.replaceAll("[^!-~]", "?"));
        }
      } else if (value instanceof List<?> list) {
        if (field.getKey().getJavaType() == FieldDescriptor.JavaType.INT) {
          text.append(' ').append(name).append('=').append(numbers(list));
        }
      } else if (field.getKey().getJavaType() != FieldDescriptor.JavaType.BYTE_STRING) {
        text.append(' ').append(name).append('=');
        text.append(value instanceof Integer number ? Integer.toUnsignedString(number) : value);
      }
    }
    return text.toString();
  }

  private static String numbers(List<?> list) {
    return list.stream()
        .limit(LIST_LENGTH_MAX)
        .map(number -> Integer.toUnsignedString((Integer) number))
        .collect(Collectors.joining(",", "", list.size() > LIST_LENGTH_MAX ? ",..." : ""));
  }

  private static String lowerCase(Enum<?> kind) {
    return OperationNames.of(kind).toLowerCase(Locale.ROOT);
  }
}
