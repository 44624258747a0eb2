package io.curvefs.client.file;

import io.curvefs.cache.SharedCacheAccess;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.id.InodeId;
import io.curvefs.proto.JournalMark;
import io.curvefs.proto.PendingManifest;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Keeps {@link PendingManifest}s in the shared cache, where they are checked and encrypted like
 * blocks. Each takes two, with indexes that no slice has:
 *
 * <pre>
 * head   found by the mark: the body's length (int) and SHA-256. A newer one may replace it
 * body   found by that hash: the message
 * </pre>
 *
 * Thread-safe.
 */
public record PendingManifests(SharedCacheAccess cache) {
  private static final int HEAD_INDEX = 1 << 30;
  private static final int BODY_INDEX = 1 << 29;
  private static final int HASH_BYTES = 32;
  private static final int HEAD_BYTES = Integer.BYTES + HASH_BYTES;

  /** Whether a manifest is small enough to store. That holds for some 400 GiB written in order. */
  public static boolean fits(PendingManifest manifest) {
    return manifest.getSerializedSize() <= SliceBlockId.BYTES_MAX;
  }

  /** Stores a manifest that {@link #fits}. */
  public void put(PendingManifest manifest) throws IOException {
    ByteBuffer body = ByteBuffer.wrap(manifest.toByteArray());
    ByteBuffer head = ByteBuffer.allocate(HEAD_BYTES).putInt(body.limit()).put(hash(body)).flip();
    cache.put(bodyId(head), List.of(body));
    cache.put(headId(manifest.getMark()), List.of(head));
  }

  /** Returns the content of a file's mark, or null if its manifest is not cached. */
  public @Nullable PendingContent find(InodeId inode, JournalMark mark) throws IOException {
    ByteBuffer head = cache.get(headId(mark));
    if (head == null || head.getInt(0) < 1 || head.getInt(0) > SliceBlockId.BYTES_MAX) {
      return null;
    }
    ByteBuffer body = cache.get(bodyId(head));
    if (body == null
        || !head.slice(Integer.BYTES, HASH_BYTES).equals(ByteBuffer.wrap(hash(body)))) {
      return null;
    }
    PendingManifest manifest = PendingManifest.parseFrom(body);
    return manifest.getInode() == inode.value() && manifest.getMark().equals(mark)
        ? new PendingContent(manifest)
        : null;
  }

  private static SliceBlockId headId(JournalMark mark) {
    int index = HEAD_INDEX | (int) (mark.getSequence() & (HEAD_INDEX - 1));
    return new SliceBlockId(mark.getWriter() & Long.MAX_VALUE, index, HEAD_BYTES);
  }

  private static SliceBlockId bodyId(ByteBuffer head) {
    return new SliceBlockId(
        head.getLong(Integer.BYTES) & Long.MAX_VALUE, BODY_INDEX, head.getInt(0));
  }

  private static byte[] hash(ByteBuffer body) {
    try {
      MessageDigest digest = MessageDigest.getInstance("SHA-256");
      digest.update(body.duplicate());
      return digest.digest();
    } catch (NoSuchAlgorithmException e) {
      throw new AssertionError("every JVM has SHA-256", e);
    }
  }
}
