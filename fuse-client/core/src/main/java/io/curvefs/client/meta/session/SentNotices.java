package io.curvefs.client.meta.session;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequestOrBuilder;
import io.curvefs.slice.ContentChanges;
import org.jspecify.annotations.Nullable;

/**
 * Remembers the files for whose changes by this mount the leader has sent notices, until a program
 * has waited for them. The commit and the wait may belong to different handles. Thread-safe.
 */
public final class SentNotices {
  private static final int FILES_MAX = 100_000;

  /** Compared by identity, so that a wait ends only the entry that it has seen. */
  private static final class Sent {
    final long number;

    Sent(long number) {
      this.number = number;
    }
  }

  private final Cache<InodeId, Sent> files =
      Caffeine.newBuilder().maximumSize(FILES_MAX).executor(Runnable::run).build();

  private final MetaClient meta;

  SentNotices(MetaClient meta) {
    this.meta = meta;
  }

  /**
   * @param reply null if the request may have been applied without a response
   */
  void record(MutateRequestOrBuilder request, @Nullable MutateReply reply) {
    long inode = ContentChanges.inodeOf(request);
    if (inode != 0 && (reply == null || reply.getChangedBefore())) {
      assume(new InodeId(inode));
    } else if (inode != 0 && reply != null && reply.getNotice() != 0) {
      add(new InodeId(inode), reply.getNotice());
    }
  }

  /** Records that a file may have notices whose number is not known. */
  public void assume(InodeId inode) {
    add(inode, ContentChanges.UNKNOWN_NOTICE);
  }

  private void add(InodeId inode, long number) {
    files
        .asMap()
        .merge(inode, new Sent(number), (old, next) -> new Sent(later(old.number, number)));
  }

  private static long later(long a, long b) {
    return Math.min(a, b) == ContentChanges.UNKNOWN_NOTICE ? Math.min(a, b) : Math.max(a, b);
  }

  /**
   * Waits until the other mounts have acknowledged this mount's changes of a file, or count as
   * unresponsive. Sends no request unless they got a notice.
   *
   * @param whileWaiting runs about once a second
   */
  public void await(InodeId inode, Runnable whileWaiting) throws ErrorCodeException {
    Sent sent = files.getIfPresent(inode);
    if (sent == null) {
      return;
    }
    long number = meta.reads().awaitNotices(inode, sent.number, meta.session().value());
    while (number != 0) {
      whileWaiting.run();
      number = meta.reads().awaitNotices(inode, number, meta.session().value());
    }
    files.asMap().remove(inode, sent);
  }
}
