package io.curvefs.client.control;

import io.curvefs.client.control.MountControlClient.AttributeException;
import io.curvefs.client.control.warmup.HostEntry;
import io.curvefs.client.control.warmup.WarmupJobKind;
import io.curvefs.client.control.warmup.WarmupJobRequest;
import io.curvefs.client.control.warmup.WarmupJobStatus;
import io.curvefs.client.control.warmup.WarmupPathListReader;
import io.curvefs.client.control.warmup.WarmupProtocol;
import io.curvefs.client.control.warmup.WarmupProtocol.AddResponse;
import io.curvefs.client.control.warmup.WarmupProtocol.ResultPage;
import io.curvefs.client.control.warmup.WarmupSubtree;
import io.curvefs.client.control.warmup.WarmupTierSelection;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.error.ErrorCode;
import io.curvefs.runtime.libc.Errno;
import io.curvefs.runtime.libc.LibC;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;

/**
 * A handle through which commands manage the warmup jobs of a mount on this host. Not thread-safe.
 */
public final class WarmupControlClient {

  private static final int LOOKUPS_PER_CALL_MAX = 100;

  /** Lookups come in bursts, so a short pause saves the next one a whole polling interval. */
  private static final long NEXT_LOOKUP_NANOS = 2_000_000;

  private final MountControlClient mount;
  private final ControlChannel channel;
  private boolean readOnly;

  /** The resolvers of the jobs that this command has submitted. */
  private final Map<Integer, HostPathResolver> submitted = new HashMap<>();

  /** The prefix of the attributes that the mount supports; null until it is known. */
  private @Nullable String prefix;

  public WarmupControlClient(MountControlClient mount) {
    this.mount = mount;
    this.channel = new ControlChannel(mount.root(), this::failure);
  }

  /** Loads the libc binding and the JSON codec, which takes as long as parsing a command line. */
  public static void preload() {
    Objects.requireNonNull(LibC.INSTANCE);
    byte[] unused =
        WarmupProtocol.json(WarmupJobRequest.of(WarmupJobKind.ADD, "", WarmupTierSelection.DISK));
  }

  private String prefix() throws IOException {
    if (prefix == null) {
      byte[] probe =
          channel.find(
              WarmupProtocol.SYSTEM_PREFIX + WarmupProtocol.PROBE, Errno.EOPNOTSUPP, Errno.ENODATA);
      prefix = probe == null ? WarmupProtocol.PREFIX : WarmupProtocol.SYSTEM_PREFIX;
    }
    return prefix;
  }

  public MountControlClient mount() {
    return mount;
  }

  /** A job request whose paths are being sent to the mount. */
  public final class JobSubmission {
    private final String token = UUID.randomUUID().toString().replace("-", "");
    private final ByteArrayOutputStream buffered = new ByteArrayOutputStream();

    private final HostPathResolver paths;

    private JobSubmission(WarmupJobRequest request) throws IOException {
      paths = new HostPathResolver(mount.entry(), MountTable.entries());
      add(WarmupProtocol.json(request));
    }

    /** Adds a path as the user gave it, encoded by {@link FileNameCodec}. */
    public void addPath(String given) throws IOException {
      String inside = paths.inMount(given);
      add(FileNameCodec.bytes(inside == null ? WarmupPathListReader.OUTSIDE + given : inside));
    }

    private void add(byte[] field) throws IOException {
      buffered.write(field);
      buffered.write(0);
      if (buffered.size() >= WarmupProtocol.PART_BYTES) {
        flush();
      }
    }

    /**
     * Replaces an uninformative errno with the mount's reason for rejecting the request, if it
     * gives one.
     */
    private IOException explained(AttributeException failure) {
      try {
        AddResponse answer = response();
        return answer.refusal().isEmpty() ? failure : new IOException(answer.refusal(), failure);
      } catch (IOException e) {
        return failure;
      }
    }

    private AddResponse response() throws IOException {
      return WarmupProtocol.parse(
          channel.get(prefix() + WarmupProtocol.ANSWER + token), AddResponse.class);
    }

    private void flush() throws IOException {
      byte[] bytes = buffered.toByteArray();
      buffered.reset();
      try {
        sendInParts(WarmupProtocol.PART, token, bytes);
      } catch (AttributeException e) {
        throw explained(e);
      }
    }

    /**
     * Starts the job.
     *
     * @return the job id
     * @throws IOException with a one-line reason if the job was not started
     */
    public int begin() throws IOException {
      flush();
      byte[] ascii = token.getBytes(StandardCharsets.US_ASCII);
      while (!sendCommand(WarmupProtocol.ADD, ascii)) {}
      AddResponse answer = response();
      if (answer.job() == 0) {
        throw new IOException(answer.refusal());
      }
      submitted.put(answer.job(), paths);
      return answer.job();
    }
  }

  public JobSubmission request(WarmupJobRequest request) throws IOException {
    String point = new String(FileNameCodec.bytes(mount.root()), StandardCharsets.UTF_8);
    return new JobSubmission(
        request
            .withMountPoint(point)
            .withSubtree(mount.isSubdirectory() ? new WarmupSubtree(0, point) : null));
  }

  private void sendInParts(String verb, String key, byte[] bytes) throws IOException {
    int at = 0;
    while (at < bytes.length) {
      int most = readOnly ? WarmupProtocol.NAME_PAYLOAD_BYTES : WarmupProtocol.PART_BYTES;
      int to = Math.min(bytes.length, at + most - key.length() - 1);
      if (sendCommand(verb, WarmupProtocol.part(key, bytes, at, to))) {
        at = to;
      }
    }
  }

  /**
   * Looks up the paths outside the mount that a job waits for, if this command has submitted it.
   * Call it regularly until the job ends or {@link #detach} is called.
   */
  public void serveLookups(int id) throws IOException {
    HostPathResolver paths = submitted.get(id);
    for (int served = 0; paths != null && served < LOOKUPS_PER_CALL_MAX; served++) {
      byte[] path = find(WarmupProtocol.LOOKUP + id);
      if (path == null || path.length == 0) {
        return;
      }
      sendInParts(
          WarmupProtocol.ENTRY,
          Integer.toString(id),
          paths.lookUp(FileNameCodec.of(path)).encode());
      LockSupport.parkNanos(NEXT_LOOKUP_NANOS);
    }
  }

  /** Leaves a job the known aliases of the mount, and tells it not to wait for lookups. */
  public void detach(int id) throws IOException {
    HostPathResolver paths = submitted.remove(id);
    if (paths == null || find(WarmupProtocol.LOOKUP + id) == null) {
      return; // the job has ended, or the mount is older
    }
    String key = Integer.toString(id);
    for (HostEntry alias : paths.knownAliases()) {
      sendInParts(WarmupProtocol.ENTRY, key, alias.encode());
    }
    sendCommand(WarmupProtocol.ENTRY, WarmupProtocol.part(key, new byte[0], 0, 0));
  }

  /**
   * Adds the mount's explanation to an EIO, with which all requests fail while warmup is
   * unavailable.
   */
  private IOException failure(int errno) {
    IOException failure = mount.failure(errno);
    if ((errno == Errno.EACCES || errno == Errno.EPERM) && WarmupProtocol.PREFIX.equals(prefix)) {
      return new AttributeException(
          failure.getMessage()
              + ", because the mount runs an older version: run 'curvefs upgrade' on it, or remount it",
          errno);
    }
    if (errno != ErrorCode.EIO.code() || prefix == null) {
      return failure;
    }
    try {
      String problem = mount.get(prefix + WarmupProtocol.PROBLEM);
      return problem.isEmpty()
          ? failure
          : new IOException("the mount at " + mount.root() + ": " + problem, failure);
    } catch (IOException e) {
      return failure;
    }
  }

  /**
   * Sends a command. Returns false if the mount has just turned out to be read-only, in which case
   * the caller must resend it.
   */
  private boolean sendCommand(String verb, byte[] value) throws IOException {
    if (readOnly) {
      channel.get(prefix() + WarmupProtocol.readOnlyCommandName(verb, value));
      return true;
    }
    readOnly = !channel.set(prefix() + verb, value, Errno.EROFS);
    return !readOnly;
  }

  /** Returns the mount's jobs, oldest first. */
  public List<WarmupJobStatus> jobs() throws IOException {
    return WarmupProtocol.jobs(this::find);
  }

  public Optional<WarmupJobStatus> job(int id) throws IOException {
    byte[] json = find(WarmupProtocol.JOB + id);
    return json == null
        ? Optional.empty()
        : Optional.of(WarmupProtocol.parse(json, WarmupJobStatus.class));
  }

  private byte @Nullable [] find(String name) throws IOException {
    return channel.find(prefix() + name, Errno.ENODATA);
  }

  /** Cancels a job. Returns false if it does not exist. */
  public boolean cancel(int id) throws IOException {
    byte[] value = Integer.toString(id).getBytes(StandardCharsets.US_ASCII);
    try {
      while (!sendCommand(WarmupProtocol.CANCEL, value)) {}
      return true;
    } catch (AttributeException e) {
      if (e.errno == Errno.ENODATA) {
        return false;
      }
      throw e;
    }
  }

  /** Returns a page of the files that failed. */
  public ResultPage failed(int id, long offset) throws IOException {
    return records(WarmupProtocol.FAILED, id, offset);
  }

  public ResultPage skipped(int id, long offset) throws IOException {
    return records(WarmupProtocol.SKIPPED, id, offset);
  }

  private ResultPage records(String what, int id, long offset) throws IOException {
    return WarmupProtocol.parseRecords(channel.get(prefix() + what + id + "." + offset));
  }
}
