package io.curvefs.client.control.warmup;

import io.curvefs.client.meta.Attributes;
import io.curvefs.id.InodeId;
import io.curvefs.slice.ChunkLayout;
import java.util.LinkedHashMap;
import java.util.Map;

/**
 * One host's share of the chunks in a distributed warmup. Each chunk belongs to exactly one host,
 * and large files are spread over all hosts.
 *
 * @param host this host's number, 1 to {@code hosts}
 * @param hosts the number of hosts, 1 to 10,000
 */
public record WarmupShare(int host, int hosts) {
  /** The share that contains all chunks. */
  public static final WarmupShare ALL = new WarmupShare(1, 1);

  private static final int HOSTS_MAX = 10_000;

  public WarmupShare {
    if (hosts < 1 || hosts > HOSTS_MAX || host < 1 || host > hosts) {
      throw new IllegalArgumentException(
          "a share must be I/N with I from 1 to N and N up to %s: %s/%s"
              .formatted(HOSTS_MAX, host, hosts));
    }
  }

  /** Parses {@code I/N}. */
  public static WarmupShare parse(String text) {
    int slash = text.indexOf('/');
    try {
      return new WarmupShare(
          Integer.parseInt(text.substring(0, Math.max(0, slash))),
          Integer.parseInt(text.substring(slash + 1)));
    } catch (NumberFormatException e) {
      throw new IllegalArgumentException("a share must be I/N, such as 1/4: " + text, e);
    }
  }

  /**
   * Whether the chunk belongs to this host. The mapping must be identical on all hosts and in all
   * versions.
   */
  public boolean has(InodeId inode, int chunk) {
    return hosts == 1 || Math.floorMod(mixed(inode.value() * 31 + chunk), hosts) == host - 1;
  }

  /** Applies the MurmurHash3 finalizer, which scatters consecutive values. */
  private static long mixed(long value) {
    long h = value;
    h = (h ^ (h >>> 33)) * 0xff51afd7ed558ccdL;
    h = (h ^ (h >>> 33)) * 0xc4ceb9fe1a85ec53L;
    return h ^ (h >>> 33);
  }

  /**
   * Returns how many bytes of a file of this length are in this share, or -1 if none of its chunks
   * is.
   */
  public long bytesOf(InodeId inode, long length) {
    if (hosts == 1) {
      return length;
    }
    long sum = 0;
    boolean any = false;
    int chunks = Math.max(1, ChunkLayout.chunkCount(length));
    for (int chunk = 0; chunk < chunks; chunk++) {
      if (has(inode, chunk)) {
        any = true;
        sum += Math.min(ChunkLayout.CHUNK_BYTES, length - (long) chunk * ChunkLayout.CHUNK_BYTES);
      }
    }
    return any ? sum : -1;
  }

  /** A file with pending write-back data is in every share, because its length will change. */
  public long bytesOf(Attributes file) {
    long committed = bytesOf(file.id(), file.length());
    return file.pending().isEmpty() ? committed : Math.max(0, committed);
  }

  @Override
  public String toString() {
    return host + "/" + hosts;
  }

  Map<String, Object> toJson() {
    Map<String, Object> json = new LinkedHashMap<>();
    json.put("host", host);
    json.put("hosts", hosts);
    return json;
  }

  static WarmupShare fromJson(JsonFields json) {
    return new WarmupShare(json.intValue("host"), json.intValue("hosts"));
  }
}
