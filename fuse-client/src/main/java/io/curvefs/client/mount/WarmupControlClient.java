package io.curvefs.client.mount;

import io.curvefs.client.mount.MountControlClient.AttributeException;
import io.curvefs.client.warmup.WarmupJobKind;
import io.curvefs.client.warmup.WarmupJobRequest;
import io.curvefs.client.warmup.WarmupJobScheduler.ResultPage;
import io.curvefs.client.warmup.WarmupJobStatus;
import io.curvefs.client.warmup.WarmupProtocol;
import io.curvefs.client.warmup.WarmupProtocol.AddResponse;
import io.curvefs.client.warmup.WarmupSubtree;
import io.curvefs.client.warmup.WarmupTierSelection;
import io.curvefs.error.ErrorCode;
import io.curvefs.runtime.libc.Errno;
import io.curvefs.runtime.libc.LibC;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * A handle through which commands manage the warmup jobs of a mount on this host. Not thread-safe.
 */
public final class WarmupControlClient {

  private final MountControlClient mount;
  private final ControlChannel channel;
  private boolean readOnly;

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

    private JobSubmission(WarmupJobRequest request) throws IOException {
      add(WarmupProtocol.json(request));
    }

    /**
     * Adds a path to the request.
     *
     * @param path in the format of {@link io.curvefs.client.warmup.WarmupPathListReader}, without
     *     the NUL
     */
    public void add(byte[] path) throws IOException {
      buffered.write(path);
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
      int at = 0;
      while (at < bytes.length) {
        int most = readOnly ? WarmupProtocol.NAME_PAYLOAD_BYTES : WarmupProtocol.PART_BYTES;
        int to = Math.min(bytes.length, at + most - token.length() - 1);
        try {
          if (sendCommand(WarmupProtocol.PART, WarmupProtocol.part(token, bytes, at, to))) {
            at = to;
          }
        } catch (AttributeException e) {
          throw explained(e);
        }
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
      return answer.job();
    }
  }

  public JobSubmission request(WarmupJobRequest request) throws IOException {
    return new JobSubmission(
        mount.isSubdirectory()
            ? request.withSubtree(new WarmupSubtree(0, mount.root().toString()))
            : request);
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
