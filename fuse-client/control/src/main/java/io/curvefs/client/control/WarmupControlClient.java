package io.curvefs.client.control;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.client.control.warmup.HostEntry;
import io.curvefs.client.control.warmup.WarmupJobKind;
import io.curvefs.client.control.warmup.WarmupJobRequest;
import io.curvefs.client.control.warmup.WarmupJobStatus;
import io.curvefs.client.control.warmup.WarmupJson;
import io.curvefs.client.control.warmup.WarmupPathListReader;
import io.curvefs.client.control.warmup.WarmupSubtree;
import io.curvefs.client.control.warmup.WarmupTierSelection;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.proto.SubmitWarmup;
import io.curvefs.proto.TreeRequest;
import io.curvefs.proto.TreeStatus;
import io.curvefs.proto.WarmupQuery;
import io.curvefs.proto.WarmupReply;
import io.curvefs.runtime.libc.Errno;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.locks.LockSupport;

/**
 * A handle through which commands manage the warmup jobs of a mount on this host. Not thread-safe.
 */
public final class WarmupControlClient {

  private static final int LOOKUPS_PER_CALL_MAX = 100;
  private static final long PAUSE_NANOS = 2_000_000;

  private final MountControlClient mount;
  private final ControlChannel channel;

  /** The resolvers of the jobs that this command has submitted. */
  private final Map<Integer, HostPathResolver> submitted = new HashMap<>();

  public WarmupControlClient(MountControlClient mount) {
    this.mount = mount;
    this.channel =
        new ControlChannel(
            mount.root(),
            errno ->
                errno == Errno.ENODATA
                    ? TreeJobHandle.failure(mount.root(), errno)
                    : mount.failure(errno));
  }

  /** Loads the libc binding and the codecs. */
  public static void preload() throws IOException {
    ControlChannel.preload();
    Objects.requireNonNull(TreeStatus.getDescriptor()); // its map field needs that
    WarmupJobRequest request = WarmupJobRequest.of(WarmupJobKind.ADD, "", WarmupTierSelection.DISK);
    Objects.requireNonNull(WarmupJson.parseRequest(WarmupJson.encode(request)));
  }

  public MountControlClient mount() {
    return mount;
  }

  /** The tree job that receives a warmup's paths. Closing it early discards them. */
  public final class JobSubmission implements AutoCloseable {
    private final ByteArrayOutputStream buffered = new ByteArrayOutputStream();
    private final HostPathResolver paths;
    private final TreeJobHandle job;

    private JobSubmission(WarmupJobRequest request) throws IOException {
      paths = new HostPathResolver(mount.entry(), MountTable.entries());
      WarmupJson.encode(request).writeTo(buffered);
      buffered.write(0);
      job =
          TreeJobHandle.start(
              mount.root(),
              TreeRequest.newBuilder()
                  .setThreads(1)
                  .setSubmitWarmup(SubmitWarmup.getDefaultInstance())
                  .build());
    }

    /** Adds a path as the user gave it, encoded by {@link FileNameCodec}. */
    public void addPath(String given) throws IOException {
      String inside = paths.inMount(given);
      buffered.write(
          FileNameCodec.bytes(inside == null ? WarmupPathListReader.OUTSIDE + given : inside));
      buffered.write(0);
      if (buffered.size() >= ControlChannel.VALUE_BYTES_MAX) {
        flush(false);
      }
    }

    private void flush(boolean isLast) throws IOException {
      try {
        job.send(buffered.toByteArray(), 0, buffered.size());
        buffered.reset();
        if (isLast) {
          job.endInput();
        }
      } catch (TreeJobHandle.RetryableException ended) {
        poll(); // throws the job's own reason
        throw ended;
      }
    }

    @CanIgnoreReturnValue
    private TreeStatus poll() throws IOException {
      TreeStatus status = job.poll();
      if (status.hasFailure()) {
        throw new IOException(TreeJobHandle.reason(status.getFailure()));
      }
      return status;
    }

    /**
     * Queues the warmup.
     *
     * @return its number
     * @throws IOException with a one-line reason if it was rejected
     */
    public int begin() throws IOException {
      flush(true);
      TreeStatus status = poll();
      for (; !status.getDone(); status = poll()) {
        LockSupport.parkNanos(PAUSE_NANOS);
      }
      int id = (int) status.getCountsOrThrow(TreeProtocol.WARMUP_NUMBER);
      submitted.put(id, paths);
      return id;
    }

    @Override
    public void close() throws IOException {
      job.close();
    }
  }

  public JobSubmission request(WarmupJobRequest request) throws IOException {
    String point = new String(FileNameCodec.bytes(mount.root()), StandardCharsets.UTF_8);
    return new JobSubmission(
        request
            .withMountPoint(point)
            .withSubtree(mount.isSubdirectory() ? new WarmupSubtree(0, point) : null));
  }

  /**
   * Looks up the paths outside the mount that a job waits for, if this command has submitted it.
   * Call it regularly until the job ends or {@link #detach} is called.
   */
  public void serveLookups(int id) throws IOException {
    HostPathResolver paths = submitted.get(id);
    for (int served = 0; paths != null && served < LOOKUPS_PER_CALL_MAX; served++) {
      ByteString path = ask(about(id).setLookup(true)).getLookup();
      if (path.isEmpty()) {
        return;
      }
      send(id, paths.lookUp(FileNameCodec.of(path)));
      LockSupport.parkNanos(PAUSE_NANOS); // lookups come in bursts
    }
  }

  /** Leaves a job the known aliases of the mount, and tells it not to wait for lookups. */
  public void detach(int id) throws IOException {
    HostPathResolver paths = submitted.remove(id);
    if (paths != null) {
      for (HostEntry alias : paths.knownAliases()) {
        send(id, alias);
      }
      ask(about(id).setHostEntry(ByteString.EMPTY));
    }
  }

  private void send(int id, HostEntry entry) throws IOException {
    byte[] bytes = entry.encode();
    for (int at = 0; at < bytes.length; at += TreeJobHandle.NAME_INPUT_BYTES_MAX) {
      int length = Math.min(TreeJobHandle.NAME_INPUT_BYTES_MAX, bytes.length - at);
      ask(about(id).setHostEntry(ByteString.copyFrom(bytes, at, length)));
    }
  }

  /** Returns the mount's jobs, oldest first. */
  public List<WarmupJobStatus> jobs() throws IOException {
    List<WarmupJobStatus> all = new ArrayList<>();
    List<WarmupJobStatus> page = statuses(about(0).setList(true));
    for (; !page.isEmpty(); page = statuses(about(page.get(0).id()).setList(true))) {
      all.addAll(0, page);
    }
    return all;
  }

  /** Returns the size of the pinned data in the mount's disk cache, of all users. */
  public long pinnedBytes() throws IOException {
    return ask(about(1).setList(true)).getPinnedBytes(); // no job has a lower number
  }

  public Optional<WarmupJobStatus> job(int id) throws IOException {
    return statuses(about(id).setStatus(true)).stream().findFirst();
  }

  /** Cancels a job. Returns false if it does not exist. */
  public boolean cancel(int id) throws IOException {
    return ask(about(id).setCancel(true)).getStatusesCount() > 0;
  }

  /** Returns a page of the files that failed. */
  public WarmupReply failed(int id, long offset) throws IOException {
    return ask(about(id).setFailed(offset));
  }

  public WarmupReply skipped(int id, long offset) throws IOException {
    return ask(about(id).setSkipped(offset));
  }

  private static WarmupQuery.Builder about(int id) {
    return WarmupQuery.newBuilder().setWarmup(id);
  }

  private List<WarmupJobStatus> statuses(WarmupQuery.Builder query) throws IOException {
    List<WarmupJobStatus> statuses = new ArrayList<>();
    for (ByteString json : ask(query).getStatusesList()) {
      statuses.add(WarmupJson.parseStatus(json));
    }
    return statuses;
  }

  @CanIgnoreReturnValue
  private WarmupReply ask(WarmupQuery.Builder query) throws IOException {
    String encoded = Base64.getEncoder().encodeToString(query.build().toByteArray());
    WarmupReply reply = WarmupReply.parseFrom(channel.get(TreeProtocol.WARMUPS + encoded));
    if (!reply.getRefusal().isEmpty()) {
      throw new IOException("the mount at " + mount.root() + ": " + reply.getRefusal());
    }
    return reply;
  }
}
