package io.curvefs.client.control.warmup;

import com.google.protobuf.ByteString;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.json.JsonMapper;

/**
 * The warmup protocol between commands and a mount, carried by xattrs of the mount's root or of a
 * bind-mounted directory ({@link WarmupSubtree}). All names start with {@link #PREFIX}, or with
 * {@link #SYSTEM_PREFIX} instead.
 *
 * <ul>
 *   <li>Set {@code part} to a token, a newline and bytes, repeatedly if necessary. The concatenated
 *       bytes are the request in JSON, a NUL, and the NUL-terminated paths ({@link
 *       WarmupPathListReader}).
 *   <li>Set {@code add} to the token, then get {@code answer.TOKEN} for the job id or the reason
 *       for rejection.
 *   <li>If the request has a mount point, poll {@code lookup.N} for a path that job N waits for.
 *       Set {@code entry} to N, a newline and the {@link HostEntry}, in parts if necessary, or
 *       without an entry before exiting early. Mounts before 0.7 have neither.
 *   <li>Set {@code cancel} to a job id.
 *   <li>Get {@code jobs} for the most recent jobs, and {@code jobs.N} for the most recent ones
 *       before job N.
 *   <li>Get {@code job.N}, {@code failed.N.OFFSET} or {@code skipped.N.OFFSET} for one job's status
 *       and results.
 *   <li>Get {@code problem} for the reason why warmup is unavailable; empty if it is available.
 * </ul>
 *
 * The kernel rejects setxattr on a read-only mount. There, getting {@code say.VERB.VALUE}, with the
 * value in URL-safe Base64, is equivalent to setting VERB.
 *
 * <p>Commands use the system prefix, for which the kernel checks no permission on the inode, and
 * fall back to the other if the mount is older.
 */
public final class WarmupProtocol {
  public static final String PREFIX = "curvefs.warmup.";

  /**
   * An alias of {@link #PREFIX} for which the kernel requires no permission on the inode. Release
   * 0.4 and earlier do not support it.
   */
  public static final String SYSTEM_PREFIX = "system." + PREFIX;

  /** Has an empty value. Commands read it to find out whether {@link #SYSTEM_PREFIX} works. */
  public static final String PROBE = "probe";

  public static final String PROBLEM = "problem";
  public static final String PART = "part";
  public static final String ADD = "add";
  public static final String LOOKUP = "lookup.";
  public static final String ENTRY = "entry";
  public static final String CANCEL = "cancel";
  public static final String ANSWER = "answer.";
  public static final String JOBS = "jobs";
  public static final String JOBS_BEFORE = "jobs.";
  public static final String JOB = "job.";
  public static final String FAILED = "failed.";
  public static final String SKIPPED = "skipped.";
  public static final String READ_ONLY_COMMAND = "say.";

  /** Maximum payload of one {@link #PART}; an xattr value holds 64 KiB. */
  public static final int PART_BYTES = 60 << 10;

  /**
   * Maximum payload within an xattr name, whose 255 bytes must hold the prefix and the Base64
   * encoding.
   */
  public static final int NAME_PAYLOAD_BYTES = 150;

  private static final JsonMapper JSON = JsonMapper.shared();

  private WarmupProtocol() {}

  /**
   * The response to an {@link #ADD}.
   *
   * @param job the job id, or 0 if the request was rejected
   * @param refusal the reason for the rejection; otherwise empty
   */
  public record AddResponse(int job, String refusal) {}

  public static byte[] json(Object value) {
    return JSON.writeValueAsBytes(value);
  }

  /**
   * Parses a JSON message.
   *
   * @throws IOException if it was not written by {@link #json}
   */
  public static <T> T parse(byte[] json, Class<T> type) throws IOException {
    try {
      return JSON.readValue(json, type);
    } catch (JacksonException e) {
      throw new IOException("not understood: " + e.getOriginalMessage(), e);
    }
  }

  /** Reads xattrs of the mount's root. */
  @FunctionalInterface
  public interface XattrReader {
    /**
     * Reads one xattr.
     *
     * @param name the name without {@link #PREFIX}
     * @return the value, or null if there is no such xattr
     */
    byte @Nullable [] read(String name) throws IOException;
  }

  /** Returns all of the mount's jobs, oldest first, reading as many xattrs as necessary. */
  public static List<WarmupJobStatus> jobs(XattrReader reader) throws IOException {
    List<WarmupJobStatus> all = new ArrayList<>();
    String next = JOBS;
    while (true) {
      byte[] json = reader.read(next);
      List<WarmupJobStatus> some =
          json == null ? List.of() : List.of(parse(json, WarmupJobStatus[].class));
      if (some.isEmpty()) { // also if the mount runs an older version without paging
        return all;
      }
      all.addAll(0, some);
      next = JOBS_BEFORE + some.get(0).id();
    }
  }

  /** Encodes the value of a {@link #PART}. */
  public static byte[] part(String token, byte[] bytes, int from, int to) {
    byte[] head = (token + "\n").getBytes(StandardCharsets.US_ASCII);
    byte[] value = Arrays.copyOf(head, head.length + to - from);
    System.arraycopy(bytes, from, value, head.length, to - from);
    return value;
  }

  /** Replaces {@link #SYSTEM_PREFIX} with {@link #PREFIX}, and leaves other names as they are. */
  public static String canonicalName(String name) {
    return name.startsWith(SYSTEM_PREFIX) ? PREFIX + name.substring(SYSTEM_PREFIX.length()) : name;
  }

  /** Returns the name, without a prefix, to get on a read-only mount instead of setting a verb. */
  public static String readOnlyCommandName(String verb, byte[] value) {
    return READ_ONLY_COMMAND
        + verb
        + "."
        + Base64.getUrlEncoder().withoutPadding().encodeToString(value);
  }

  /**
   * Whether getting this xattr executes a command or reveals file names.
   *
   * @param name the name with {@link #PREFIX}
   */
  public static boolean isPrivileged(String name) {
    return name.startsWith(PREFIX + READ_ONLY_COMMAND)
        || name.startsWith(PREFIX + LOOKUP)
        || name.startsWith(PREFIX + FAILED)
        || name.startsWith(PREFIX + SKIPPED);
  }

  public static byte[] decodeNamePayload(String text) throws IOException {
    try {
      return Base64.getUrlDecoder().decode(text);
    } catch (IllegalArgumentException e) {
      throw new IOException("not understood: " + text, e);
    }
  }

  /**
   * Encodes a page of paths and reasons in a binary format, because paths may contain any bytes.
   */
  public static ByteString records(ResultPage records) throws IOException {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    DataOutputStream out = new DataOutputStream(bytes);
    out.writeLong(records.next());
    for (int i = 0; i < records.paths().size(); i++) {
      out.writeInt(records.paths().get(i).size());
      records.paths().get(i).writeTo(out);
      byte[] reason = records.reasons().get(i).getBytes(StandardCharsets.UTF_8);
      out.writeInt(reason.length);
      out.write(reason);
    }
    return ByteString.copyFrom(bytes.toByteArray());
  }

  public static ResultPage parseRecords(byte[] bytes) throws IOException {
    List<ByteString> paths = new ArrayList<>();
    List<String> reasons = new ArrayList<>();
    try (DataInputStream in = new DataInputStream(new java.io.ByteArrayInputStream(bytes))) {
      long next = in.readLong();
      while (in.available() > 0) {
        paths.add(ByteString.copyFrom(in.readNBytes(in.readInt())));
        reasons.add(new String(in.readNBytes(in.readInt()), StandardCharsets.UTF_8));
      }
      return new ResultPage(paths, reasons, next);
    }
  }

  /**
   * A page of a job's failed or skipped paths, with reasons.
   *
   * @param paths the paths in the format of {@link WarmupPathListReader}
   * @param next the offset of the next page, or 0 if this is the last
   */
  public record ResultPage(List<ByteString> paths, List<String> reasons, long next) {}
}
