package io.curvefs.client.mount;

import com.google.protobuf.ByteString;
import io.curvefs.client.activity.ActivitySampler;
import io.curvefs.client.control.BacklogStatusFormat;
import io.curvefs.client.control.MountProtocol;
import io.curvefs.client.file.UploadBacklog;
import io.curvefs.client.vfs.ControlXattrs;
import io.curvefs.client.warmup.WarmupXattrs;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.metrics.BuildVersion;
import io.curvefs.runtime.metrics.MeterValues;
import io.curvefs.runtime.metrics.MetricsEndpoint;
import io.micrometer.prometheusmetrics.PrometheusMeterRegistry;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import java.util.zip.GZIPOutputStream;
import org.jspecify.annotations.Nullable;

/**
 * Serves the control interface of a mount: extended attributes through which commands query and
 * control it. Thread-safe.
 */
public final class MountControlHandler implements ControlXattrs {

  private final String bucket;
  private final String accessLog;
  private final BooleanSupplier isAuthenticated;
  private final Supplier<Optional<String>> permanentFailure;

  private final PrometheusMeterRegistry registry;
  private final ActivitySampler activity;
  private final UploadBacklog backlog;
  private final MountControlAuthorizer authorizer;
  private final MountJobs jobs;
  private final CacheDropper dropper;
  private final Runnable leaveBacklog;
  private final WorkerSuccession succession;

  /**
   * Drops the mount's caches. With {@code memoryOnly}, only the memory tier is dropped; the
   * kernel's caches and the metadata cache are kept.
   */
  @FunctionalInterface
  interface CacheDropper {
    void drop(boolean memoryOnly) throws IOException;
  }

  /**
   * Creates the control interface.
   *
   * @param bucket the endpoint and bucket, for display
   * @param accessLog the path of the access log; empty if there is none
   * @param leaveBacklog makes the mount leave its backlog in the journal at unmount
   */
  MountControlHandler(
      String bucket,
      String accessLog,
      BooleanSupplier isAuthenticated,
      Supplier<Optional<String>> permanentFailure,
      PrometheusMeterRegistry registry,
      ActivitySampler activity,
      UploadBacklog backlog,
      MountControlAuthorizer authorizer,
      MountJobs jobs,
      CacheDropper dropper,
      Runnable leaveBacklog,
      WorkerSuccession succession) {
    this.succession = succession;
    this.bucket = bucket;
    this.accessLog = accessLog;
    this.isAuthenticated = isAuthenticated;
    this.permanentFailure = permanentFailure;
    this.registry = registry;
    this.activity = activity;
    this.backlog = backlog;
    this.authorizer = authorizer;
    this.jobs = jobs;
    this.dropper = dropper;
    this.leaveBacklog = leaveBacklog;
  }

  @Override
  public @Nullable ByteString get(CallerCredentials caller, InodeId inode, String given)
      throws IOException {
    String name = WarmupXattrs.canonicalName(given);
    authorizer.check(caller, inode, name, false);

    if (name.startsWith(MountProtocol.HANDOVER)) {
      succession.beginHandover(caller.uid(), name.substring(MountProtocol.HANDOVER.length()));
      return ByteString.EMPTY;
    }
    if (name.startsWith(MountProtocol.DROP_CACHES_VIA_GET)) {
      drop(name.substring(MountProtocol.DROP_CACHES_VIA_GET.length()));
      return ByteString.EMPTY;
    }

    return switch (name) {
      case MountProtocol.PID ->
          ByteString.copyFromUtf8(Long.toString(ProcessHandle.current().pid()));
      case VERSION -> ByteString.copyFromUtf8(BuildVersion.text());
      case MountProtocol.BUCKET -> ByteString.copyFromUtf8(bucket);
      case MountProtocol.ACCESS_LOG -> ByteString.copyFromUtf8(accessLog);
      case AUTHENTICATED -> isAuthenticated.getAsBoolean() ? ByteString.EMPTY : null;
      case FAILURE -> permanentFailure.get().map(ByteString::copyFromUtf8).orElse(null);
      case MountProtocol.STATS -> {
        StringBuilder text = new StringBuilder();
        MeterValues.of(registry)
            .forEach((key, value) -> text.append(key).append(' ').append(value).append('\n'));
        yield ByteString.copyFromUtf8(text.toString());
      }
      case ACTIVITY, ACTIVITY_OF_SIBLINGS ->
          ByteString.copyFrom(
              activity
                  .sample(caller.uid(), caller.thread(), name.equals(ACTIVITY_OF_SIBLINGS))
                  .encode());
      case METRICS -> {
        ByteString.Output page = ByteString.newOutput();
        try (GZIPOutputStream gzip = new GZIPOutputStream(page)) {
          gzip.write(MetricsEndpoint.page(registry).getBytes(StandardCharsets.UTF_8));
        }
        yield page.toByteString();
      }
      case MountProtocol.WRITEBACK ->
          ByteString.copyFromUtf8(backlog.staged().map(BacklogStatusFormat::of).orElse(""));
      default -> jobs.get(caller, inode, name);
    };
  }

  @Override
  public boolean set(CallerCredentials caller, InodeId inode, String given, ByteString value)
      throws IOException {
    String name = WarmupXattrs.canonicalName(given);
    authorizer.check(caller, inode, name, true);

    if (name.equals(MountProtocol.WRITEBACK) && value.toStringUtf8().equals(MountProtocol.LEAVE)) {
      leaveBacklog.run();
      return true;
    }
    return name.equals(MountProtocol.DROP_CACHES)
        ? drop(value.toStringUtf8())
        : jobs.set(caller, inode, name, value);
  }

  private boolean drop(String what) throws IOException {
    dropper.drop(what.equals(MountProtocol.MEMORY_ONLY));
    return true;
  }
}
