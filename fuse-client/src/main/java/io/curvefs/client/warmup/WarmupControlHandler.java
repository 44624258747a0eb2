package io.curvefs.client.warmup;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.protobuf.ByteString;
import io.curvefs.client.warmup.WarmupJobScheduler.ResultPageSource;
import io.curvefs.client.warmup.WarmupProtocol.AddResponse;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** The mount's side of the {@link WarmupProtocol} protocol. Thread-safe. */
public final class WarmupControlHandler {
  private static final int RESPONSES_MAX = 256;

  /** The 64 KiB xattr limit, minus a margin for the kernel. */
  private static final int JOBS_BYTES_MAX = 63 << 10;

  private final WarmupJobScheduler jobs;
  private final boolean readOnly;
  private final Cache<String, AddResponse> responses =
      Caffeine.newBuilder().maximumSize(RESPONSES_MAX).build();

  /** The request of each list being uploaded, parsed from the bytes before its first NUL. */
  private final Cache<String, WarmupJobRequest> requests =
      Caffeine.newBuilder().maximumSize(RESPONSES_MAX).build();

  private final Cache<String, ByteString> heads =
      Caffeine.newBuilder().maximumSize(RESPONSES_MAX).build();

  /**
   * Creates the handler.
   *
   * @param readOnly whether the mount is read-only, so that commands arrive as getxattr instead of
   *     setxattr
   */
  public WarmupControlHandler(WarmupJobScheduler jobs, boolean readOnly) {
    this.jobs = jobs;
    this.readOnly = readOnly;
  }

  /**
   * Returns the value of an xattr of the root, or null if it does not exist.
   *
   * @param name the name without {@link WarmupProtocol#PREFIX}
   */
  public @Nullable ByteString get(String name) throws IOException {
    if (name.equals(WarmupProtocol.JOBS)) {
      return jobsBefore(Integer.MAX_VALUE);
    }
    if (name.startsWith(WarmupProtocol.JOBS_BEFORE)) {
      return jobsBefore(number(name, WarmupProtocol.JOBS_BEFORE));
    }
    if (name.startsWith(WarmupProtocol.JOB)) {
      Optional<WarmupJobStatus> job = jobs.status(number(name, WarmupProtocol.JOB));
      return job.map(WarmupProtocol::json).map(ByteString::copyFrom).orElse(null);
    }
    if (name.startsWith(WarmupProtocol.ANSWER)) {
      AddResponse answer = responses.getIfPresent(name.substring(WarmupProtocol.ANSWER.length()));
      return answer == null ? null : ByteString.copyFrom(WarmupProtocol.json(answer));
    }
    if (name.startsWith(WarmupProtocol.FAILED)) {
      return records(name.substring(WarmupProtocol.FAILED.length()), jobs::failed);
    }
    if (name.startsWith(WarmupProtocol.SKIPPED)) {
      return records(name.substring(WarmupProtocol.SKIPPED.length()), jobs::skipped);
    }
    if (name.startsWith(WarmupProtocol.READ_ONLY_COMMAND) && readOnly) {
      String[] fields = name.split("\\.", 3);
      if (fields.length == 3) {
        ByteString value = ByteString.copyFrom(WarmupProtocol.decodeNamePayload(fields[2]));
        return set(fields[1], value) ? ByteString.copyFromUtf8("ok") : null;
      }
    }
    return null;
  }

  private static int number(String name, String prefix) throws ErrorCodeException {
    try {
      return Integer.parseInt(name.substring(prefix.length()));
    } catch (NumberFormatException e) {
      throw new ErrorCodeException(ErrorCode.EINVAL);
    }
  }

  private static ByteString records(String jobAndOffset, ResultPageSource source)
      throws IOException {
    String[] both = jobAndOffset.split("\\.", 2);
    try {
      return WarmupProtocol.records(
          source.read(Integer.parseInt(both[0]), Long.parseLong(both[both.length - 1])));
    } catch (NumberFormatException e) {
      throw new ErrorCodeException(ErrorCode.EINVAL);
    }
  }

  /** Returns the most recent jobs with an id below the given one, as many as fit in an xattr. */
  private ByteString jobsBefore(int id) {
    List<WarmupJobStatus> before = jobs.list().stream().filter(job -> job.id() < id).toList();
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
   * Executes the command encoded by setting an xattr of the root; returns false if the name is
   * unknown.
   *
   * @param name the name without {@link WarmupProtocol#PREFIX}
   */
  public boolean set(String name, ByteString value) throws IOException {
    switch (name) {
      case WarmupProtocol.PART -> part(value);
      case WarmupProtocol.ADD -> add(value.toStringUtf8());
      case WarmupProtocol.CANCEL -> {
        if (!jobs.cancel(number(value.toStringUtf8(), ""))) {
          throw new ErrorCodeException(ErrorCode.ENODATA);
        }
      }
      default -> {
        return false;
      }
    }
    return true;
  }

  private void part(ByteString value) throws IOException {
    int newline = indexOf(value, '\n');
    if (newline < 0) {
      throw new ErrorCodeException(ErrorCode.EINVAL);
    }
    String token = value.substring(0, newline).toStringUtf8();
    ByteString bytes = value.substring(newline + 1);
    if (requests.getIfPresent(token) == null) {
      ByteString before = heads.getIfPresent(token);
      ByteString head = before == null ? bytes : before.concat(bytes);
      int nul = indexOf(head, '\0');
      if (nul < 0) {
        if (head.size() > WarmupProtocol.PART_BYTES) {
          throw new ErrorCodeException(ErrorCode.E2BIG);
        }
        heads.put(token, head);
        return;
      }
      heads.invalidate(token);
      byte[] json = head.substring(0, nul).toByteArray();
      requests.put(token, WarmupProtocol.parse(json, WarmupJobRequest.class));
      bytes = head.substring(nul + 1);
    }
    try {
      jobs.upload(token, bytes);
    } catch (IOException e) {
      responses.put(token, new AddResponse(0, String.valueOf(e.getMessage())));
      throw new ErrorCodeException(ErrorCode.ENOSPC, String.valueOf(e.getMessage()));
    }
  }

  private static int indexOf(ByteString bytes, char wanted) {
    return bytes.toString(StandardCharsets.ISO_8859_1).indexOf(wanted);
  }

  private void add(String token) {
    WarmupJobRequest request = requests.getIfPresent(token);
    requests.invalidate(token);
    AddResponse answer;
    try {
      if (request == null) {
        throw new IOException(
            "the mount has not received the request, or was restarted meanwhile: check with"
                + " 'curvefs warmup list', and run the command again");
      }
      answer = new AddResponse(jobs.add(request, token, null), "");
    } catch (IOException e) {
      answer = new AddResponse(0, String.valueOf(e.getMessage()));
    }
    responses.put(token, answer);
  }
}
