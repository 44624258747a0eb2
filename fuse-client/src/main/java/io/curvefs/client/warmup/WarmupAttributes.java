package io.curvefs.client.warmup;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.protobuf.ByteString;
import io.curvefs.client.warmup.WarmupJobs.RecordSource;
import io.curvefs.client.warmup.WarmupMessages.Answer;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** The mount's side of the {@link WarmupMessages} protocol. Thread-safe. */
public final class WarmupAttributes {
  private static final int ANSWERS_MAX = 256;

  /** The 64 KiB xattr limit, minus a margin for the kernel. */
  private static final int JOBS_BYTES_MAX = 63 << 10;

  private final WarmupJobs jobs;
  private final boolean readOnly;
  private final Cache<String, Answer> answers =
      Caffeine.newBuilder().maximumSize(ANSWERS_MAX).build();

  /** The request of each list being uploaded, parsed from the bytes before its first NUL. */
  private final Cache<String, JobRequest> requests =
      Caffeine.newBuilder().maximumSize(ANSWERS_MAX).build();

  private final Cache<String, ByteString> heads =
      Caffeine.newBuilder().maximumSize(ANSWERS_MAX).build();

  /**
   * Creates the handler.
   *
   * @param readOnly whether the mount is read-only, so that commands arrive as getxattr instead of
   *     setxattr
   */
  public WarmupAttributes(WarmupJobs jobs, boolean readOnly) {
    this.jobs = jobs;
    this.readOnly = readOnly;
  }

  /**
   * Returns the value of an xattr of the root, or null if it does not exist.
   *
   * @param name the name without {@link WarmupMessages#PREFIX}
   */
  public @Nullable ByteString get(String name) throws IOException {
    if (name.equals(WarmupMessages.JOBS)) {
      return jobsBefore(Integer.MAX_VALUE);
    }
    if (name.startsWith(WarmupMessages.JOBS_BEFORE)) {
      return jobsBefore(number(name, WarmupMessages.JOBS_BEFORE));
    }
    if (name.startsWith(WarmupMessages.JOB)) {
      Optional<JobStatus> job = jobs.status(number(name, WarmupMessages.JOB));
      return job.map(WarmupMessages::json).map(ByteString::copyFrom).orElse(null);
    }
    if (name.startsWith(WarmupMessages.ANSWER)) {
      Answer answer = answers.getIfPresent(name.substring(WarmupMessages.ANSWER.length()));
      return answer == null ? null : ByteString.copyFrom(WarmupMessages.json(answer));
    }
    if (name.startsWith(WarmupMessages.FAILED)) {
      return records(name.substring(WarmupMessages.FAILED.length()), jobs::failed);
    }
    if (name.startsWith(WarmupMessages.SKIPPED)) {
      return records(name.substring(WarmupMessages.SKIPPED.length()), jobs::skipped);
    }
    if (name.startsWith(WarmupMessages.SAY) && readOnly) {
      String[] said = name.split("\\.", 3);
      if (said.length == 3) {
        ByteString value = ByteString.copyFrom(WarmupMessages.saidValue(said[2]));
        return set(said[1], value) ? ByteString.copyFromUtf8("ok") : null;
      }
    }
    return null;
  }

  private static int number(String name, String prefix) throws RefusedException {
    try {
      return Integer.parseInt(name.substring(prefix.length()));
    } catch (NumberFormatException e) {
      throw new RefusedException(Refusal.EINVAL);
    }
  }

  private static ByteString records(String jobAndOffset, RecordSource source) throws IOException {
    String[] both = jobAndOffset.split("\\.", 2);
    try {
      return WarmupMessages.records(
          source.read(Integer.parseInt(both[0]), Long.parseLong(both[both.length - 1])));
    } catch (NumberFormatException e) {
      throw new RefusedException(Refusal.EINVAL);
    }
  }

  /** Returns the most recent jobs with an id below the given one, as many as fit in an xattr. */
  private ByteString jobsBefore(int id) {
    List<JobStatus> before = jobs.list().stream().filter(job -> job.id() < id).toList();
    int first = before.size();
    int bytes = 0;
    while (first > 0) {
      bytes += WarmupMessages.json(before.get(first - 1)).length + 1;
      if (bytes > JOBS_BYTES_MAX) {
        break;
      }
      first--;
    }
    return ByteString.copyFrom(WarmupMessages.json(before.subList(first, before.size())));
  }

  /**
   * Executes the command encoded by setting an xattr of the root; returns false if the name is
   * unknown.
   *
   * @param name the name without {@link WarmupMessages#PREFIX}
   */
  public boolean set(String name, ByteString value) throws IOException {
    switch (name) {
      case WarmupMessages.PART -> part(value);
      case WarmupMessages.ADD -> add(value.toStringUtf8());
      case WarmupMessages.CANCEL -> {
        if (!jobs.cancel(number(value.toStringUtf8(), ""))) {
          throw new RefusedException(Refusal.ENODATA);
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
      throw new RefusedException(Refusal.EINVAL);
    }
    String token = value.substring(0, newline).toStringUtf8();
    ByteString bytes = value.substring(newline + 1);
    if (requests.getIfPresent(token) == null) {
      ByteString before = heads.getIfPresent(token);
      ByteString head = before == null ? bytes : before.concat(bytes);
      int nul = indexOf(head, '\0');
      if (nul < 0) {
        if (head.size() > WarmupMessages.PART_BYTES) {
          throw new RefusedException(Refusal.E2BIG);
        }
        heads.put(token, head);
        return;
      }
      heads.invalidate(token);
      byte[] json = head.substring(0, nul).toByteArray();
      requests.put(token, WarmupMessages.parse(json, JobRequest.class));
      bytes = head.substring(nul + 1);
    }
    try {
      jobs.upload(token, bytes);
    } catch (IOException e) {
      answers.put(token, new Answer(0, String.valueOf(e.getMessage())));
      throw new RefusedException(Refusal.ENOSPC, String.valueOf(e.getMessage()));
    }
  }

  private static int indexOf(ByteString bytes, char wanted) {
    for (int i = 0; i < bytes.size(); i++) {
      if (bytes.byteAt(i) == wanted) {
        return i;
      }
    }
    return -1;
  }

  private void add(String token) {
    JobRequest request = requests.getIfPresent(token);
    requests.invalidate(token);
    Answer answer;
    try {
      if (request == null) {
        throw new IOException("nothing was asked for");
      }
      answer = new Answer(jobs.add(request, token, null), "");
    } catch (IOException e) {
      answer = new Answer(0, String.valueOf(e.getMessage()));
    }
    answers.put(token, answer);
  }
}
