package io.curvefs.client.tree.snapshot;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.bulk.BatchClient;
import io.curvefs.client.meta.locks.LockClient;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.HeldFileLocks;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.ReadReply;
import io.curvefs.runtime.time.Scheduler;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A temporary name for a tree that a job builds or removes. The name contains a random number, and
 * the job's session locks that byte of the directory, so any host can tell if the job has died. To
 * remove an abandoned tree, first rename it to a staging name of your own: a job that has merely
 * lost its session can then no longer publish it.
 */
public final class StagingName implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(StagingName.class);

  private final LockClient locks;
  private final HeldFileLocks claim;
  private final FileLock lock;
  private final ByteString name;

  private StagingName(LockClient locks, HeldFileLocks claim, FileLock lock, String prefix) {
    this.locks = locks;
    this.claim = claim;
    this.lock = lock;
    this.name = ByteString.copyFromUtf8(prefix + HexFormat.of().toHexDigits(lock.getFirst()));
  }

  /** Reserves a new name until it is closed. Creates no entry. */
  public static StagingName reserve(
      NamespaceClient namespace, Scheduler scheduler, InodeId directory, String prefix)
      throws ErrorCodeException {
    long number = scheduler.random().nextLong(Long.MAX_VALUE);
    FileLock lock =
        FileLock.newBuilder()
            .setOwner(namespace.locks().jobOwner())
            .setType(FileLock.Type.SHARED)
            .setFirst(number)
            .setLast(number)
            .build();
    LockClient.FirstLockResult result = namespace.locks().first(directory, lock);
    StagingName reserved = new StagingName(namespace.locks(), result.claim(), lock, prefix);
    ErrorCodeException doubt = result.doubt();
    if (doubt != null) {
      reserved.close();
      throw doubt;
    }
    return reserved;
  }

  /** Returns up to a page of the staging names in a directory that no job has reserved. */
  public static List<ByteString> abandoned(
      NamespaceClient namespace, MetaClient meta, InodeId directory, String prefix)
      throws ErrorCodeException {
    Pattern pattern = Pattern.compile(Pattern.quote(prefix) + "([0-9a-f]{16})");
    Map<Long, ByteString> names = new HashMap<>();
    ReadReply page =
        namespace.batches().names(directory, ByteString.copyFromUtf8(prefix), BatchClient.ENTRIES);
    for (DirectoryEntry entry : page.getEntriesList()) {
      Matcher matcher = pattern.matcher(entry.getName().toStringUtf8());
      if (matcher.matches()) {
        names.put(HexFormat.fromHexDigitsToLong(matcher.group(1)), entry.getName());
      }
    }
    if (!names.isEmpty()) {
      int session = meta.session().value();
      // Read after the names, because a name is reserved before it is used.
      for (FileLock held : namespace.locks().of(directory)) {
        if (held.getSession() != session || held.getOwner() == namespace.locks().jobOwner()) {
          names.remove(held.getFirst());
        }
      }
    }
    return List.copyOf(names.values());
  }

  public ByteString name() {
    return name;
  }

  @Override
  public void close() {
    try {
      locks.set(claim, lock.toBuilder().setType(FileLock.Type.NONE).build());
    } catch (ErrorCodeException e) {
      log.info(
          "{} may stay reserved until the session ends: {}", name.toStringUtf8(), e.getMessage());
    } finally {
      locks.end(claim);
    }
  }
}
