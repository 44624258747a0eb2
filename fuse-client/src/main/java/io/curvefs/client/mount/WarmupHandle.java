package io.curvefs.client.mount;

import static io.curvefs.client.mount.MountHandle.NO_DATA;
import static io.curvefs.client.mount.MountHandle.READ_ONLY;

import io.curvefs.client.mount.MountHandle.AttributeException;
import io.curvefs.client.warmup.JobRequest;
import io.curvefs.client.warmup.JobStatus;
import io.curvefs.client.warmup.WarmupJobs;
import io.curvefs.client.warmup.WarmupMessages;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * A handle through which commands manage the warmup jobs of a mount on this host. Not thread-safe.
 */
public final class WarmupHandle {

  /** EIO. */
  private static final int FAILED = 5;

  private final MountHandle mount;
  private boolean readOnly;

  public WarmupHandle(MountHandle mount) {
    this.mount = mount;
  }

  public MountHandle mount() {
    return mount;
  }

  /** A job request whose paths are being sent to the mount. */
  public final class Request {
    private final String token = UUID.randomUUID().toString().replace("-", "");
    private final ByteArrayOutputStream waiting = new ByteArrayOutputStream();

    private Request(JobRequest request) throws IOException {
      add(WarmupMessages.json(request));
    }

    /**
     * Adds a path to the request.
     *
     * @param path in the format of {@link io.curvefs.client.warmup.PathList}, without the NUL
     */
    public void add(byte[] path) throws IOException {
      waiting.write(path);
      waiting.write(0);
      if (waiting.size() >= WarmupMessages.PART_BYTES) {
        flush();
      }
    }

    /**
     * Replaces an uninformative errno with the mount's reason for rejecting the request, if it
     * gives one.
     */
    private IOException explained(AttributeException failure) {
      try {
        WarmupMessages.Answer answer = answer();
        return answer.refusal().isEmpty() ? failure : new IOException(answer.refusal(), failure);
      } catch (IOException e) {
        return failure;
      }
    }

    private WarmupMessages.Answer answer() throws IOException {
      return WarmupMessages.parse(
          get(WarmupMessages.PREFIX + WarmupMessages.ANSWER + token), WarmupMessages.Answer.class);
    }

    private void flush() throws IOException {
      byte[] bytes = waiting.toByteArray();
      waiting.reset();
      int at = 0;
      while (at < bytes.length) {
        int most = readOnly ? WarmupMessages.SAID_BYTES : WarmupMessages.PART_BYTES;
        int to = Math.min(bytes.length, at + most - token.length() - 1);
        try {
          if (tell(WarmupMessages.PART, WarmupMessages.part(token, bytes, at, to))) {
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
      while (!tell(WarmupMessages.ADD, ascii)) {}
      WarmupMessages.Answer answer = answer();
      if (answer.job() == 0) {
        throw new IOException(answer.refusal());
      }
      return answer.job();
    }
  }

  public Request request(JobRequest request) throws IOException {
    return new Request(request);
  }

  private byte[] get(String name) throws IOException {
    try {
      return mount.attribute(name);
    } catch (AttributeException e) {
      throw withProblem(e);
    }
  }

  private void set(String name, byte[] value) throws IOException {
    try {
      mount.setAttribute(name, value);
    } catch (AttributeException e) {
      throw withProblem(e);
    }
  }

  /**
   * Adds the mount's explanation to an EIO, with which all requests fail while warmup is
   * unavailable.
   */
  private IOException withProblem(AttributeException failure) {
    if (failure.errno != FAILED) {
      return failure;
    }
    try {
      String problem = new String(mount.attribute(MountControl.PROBLEM), StandardCharsets.UTF_8);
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
  private boolean tell(String verb, byte[] value) throws IOException {
    if (readOnly) {
      get(WarmupMessages.said(verb, value));
      return true;
    }
    try {
      set(WarmupMessages.PREFIX + verb, value);
      return true;
    } catch (AttributeException e) {
      if (e.errno != READ_ONLY) {
        throw e;
      }
      readOnly = true;
      return false;
    }
  }

  /** Returns the mount's jobs, oldest first. */
  public List<JobStatus> jobs() throws IOException {
    return WarmupMessages.jobs(this::find);
  }

  public Optional<JobStatus> job(int id) throws IOException {
    byte[] json = find(WarmupMessages.JOB + id);
    return json == null
        ? Optional.empty()
        : Optional.of(WarmupMessages.parse(json, JobStatus.class));
  }

  private byte @Nullable [] find(String name) throws IOException {
    try {
      return get(WarmupMessages.PREFIX + name);
    } catch (AttributeException e) {
      if (e.errno == NO_DATA) {
        return null;
      }
      throw e;
    }
  }

  /** Cancels a job. Returns false if it does not exist. */
  public boolean cancel(int id) throws IOException {
    byte[] value = Integer.toString(id).getBytes(StandardCharsets.US_ASCII);
    try {
      while (!tell(WarmupMessages.CANCEL, value)) {}
      return true;
    } catch (AttributeException e) {
      if (e.errno == NO_DATA) {
        return false;
      }
      throw e;
    }
  }

  /** Returns a page of the files that failed. */
  public WarmupJobs.Records failed(int id, long offset) throws IOException {
    return records(WarmupMessages.FAILED, id, offset);
  }

  /** Returns a page of the files that were skipped. */
  public WarmupJobs.Records skipped(int id, long offset) throws IOException {
    return records(WarmupMessages.SKIPPED, id, offset);
  }

  private WarmupJobs.Records records(String what, int id, long offset) throws IOException {
    return WarmupMessages.parseRecords(get(WarmupMessages.PREFIX + what + id + "." + offset));
  }
}
