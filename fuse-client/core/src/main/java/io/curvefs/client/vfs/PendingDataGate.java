package io.curvefs.client.vfs;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.file.PendingContent;
import io.curvefs.client.file.PendingManifests;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.namespace.UploadWaiter;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.pagecache.StaleReadGuard;
import io.curvefs.client.text.CheckpointNames;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.JournalMark;
import io.curvefs.proto.PendingWrite;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Shows the length of data that another mount's write-back journal has not uploaded yet, and makes
 * the operations that depend on the data wait for it. This mount's own journal never causes a wait.
 *
 * <p>Invariant: once the kernel has a length that includes a mark, or an open or a lock has seen
 * the mark, the mark is <i>required</i>, and no handle reads or writes the file before it has
 * ended. Marks that only a wait has discovered are not required, so a writer that keeps calling
 * fsync cannot starve a reader. Without a record of a file, all its known marks are required.
 *
 * <p>The exceptions are a reader that gets the mark's {@link PendingContent} from the shared cache,
 * and an append after other appends, whose commit waits instead. Thread-safe.
 */
public final class PendingDataGate implements StaleReadGuard.PendingUploads {
  private static final int FILES_MAX = 10_000;

  /** More appended data than this is no log's tail, but part of a download or the like. */
  private static final long LOG_TAIL_BYTES_MAX = 1 << 20;

  private final NamespaceClient namespace;
  private final MetaClient meta;
  private final @Nullable PendingManifests manifests;
  private final PendingDataLog log;

  /** The number of operations that wait, by file. */
  private final Map<InodeId, Integer> waiting = new ConcurrentHashMap<>();

  private final Cache<InodeId, Required> required =
      Caffeine.newBuilder().maximumSize(FILES_MAX).executor(Runnable::run).build();

  private volatile Requests requests = wait -> wait.run(() -> {});

  /**
   * The marks of one version of a file.
   *
   * @param length the length that includes them
   * @param marks empty once they have ended
   */
  private record Required(long version, long dataVersion, long length, List<PendingWrite> marks) {}

  /** Runs the waits of the kernel's requests. */
  @FunctionalInterface
  public interface Requests {
    /** The request has changed nothing so far, so a successor of this worker may repeat it. */
    void runIdle(Wait wait) throws ErrorCodeException;
  }

  /** A wait of unlimited duration. */
  @FunctionalInterface
  public interface Wait {
    void run(Cancellation cancellation) throws ErrorCodeException;
  }

  /** Throws if the caller has gone. */
  @FunctionalInterface
  public interface Cancellation {
    void check() throws ErrorCodeException;
  }

  /** One wait's attempts to use a mark's content. */
  private static final class ContentReader implements UploadWaiter.CacheReader {
    private final PendingManifests manifests;
    private final InodeId inode;
    private final Predicate<PendingContent> use;
    private @Nullable PendingContent used;

    ContentReader(PendingManifests manifests, InodeId inode, Predicate<PendingContent> use) {
      this.manifests = manifests;
      this.inode = inode;
      this.use = use;
    }

    @Override
    public long clusterId() {
      return manifests.cache().clusterId();
    }

    @Override
    public boolean tryRead(JournalMark mark) {
      try {
        PendingContent content = manifests.find(inode, mark);
        used = content != null && use.test(content) ? content : null;
      } catch (IOException e) {
        used = null; // as after a miss
      }
      return used != null;
    }
  }

  PendingDataGate(
      NamespaceClient namespace,
      MetaClient meta,
      @Nullable PendingManifests manifests,
      InodeId root) {
    this.manifests = manifests;
    this.namespace = namespace;
    this.meta = meta;
    this.log = new PendingDataLog(namespace, root);
  }

  /** Connects the kernel's requests. Call it before they are served. */
  public void setRequests(String mountPoint, Requests newRequests) {
    log.setMountPoint(mountPoint);
    requests = newRequests;
  }

  /** Returns the number of operations that are waiting. */
  public int waiting() {
    return waiting.values().stream().mapToInt(Integer::intValue).sum();
  }

  boolean isAwaited(InodeId inode) {
    return waiting.containsKey(inode);
  }

  PendingDataLog log() {
    return log;
  }

  List<PendingWrite> foreignMarks(Attributes file) {
    return file.pending().isEmpty()
        ? List.of()
        : file.pending().stream()
            .filter(mark -> !meta.pendingWrites().holds(mark.getWriter()))
            .toList();
  }

  /** Whether another mount has data of the file that these attributes lack. */
  @Override
  public boolean isPending(Attributes file) {
    return !foreignMarks(file).isEmpty();
  }

  /** Whether all that other mounts have pending are appends. */
  boolean hasOnlyAppends(Attributes file) {
    return foreignMarks(file).stream().allMatch(PendingWrite::getAppended);
  }

  /**
   * Whether a new appender may go on even if the pending data is lost. A program that resumes from
   * the file's length would leave a gap, so the file must look like a log, by its name or its data.
   * Otherwise the appender waits, and gets an error after a loss.
   */
  boolean isLogTail(Attributes file, String name) {
    boolean hasLines =
        foreignMarks(file).stream().allMatch(PendingWrite::getEndsLine)
            && requirementOf(file).length - file.length() <= LOG_TAIL_BYTES_MAX;
    return hasOnlyAppends(file) && (hasLines || CheckpointNames.isLog(name));
  }

  /** Fails if data of a file is lost. Costs no request unless other mounts have marks. */
  void requireNotLost(InodeId inode, boolean toleratesAppends) throws ErrorCodeException {
    Attributes known = namespace.lastCached(inode);
    if (known == null || !isPending(known) || (toleratesAppends && hasOnlyAppends(known))) {
      return;
    }
    List<PendingWrite> marks = foreignMarks(namespace.freshAttributes(inode));
    UploadWaiter.@Nullable Upload lost = namespace.uploads().findLost(inode, marks);
    if (lost != null) {
      throw log.onLost(inode, lost);
    }
  }

  private Required requirementOf(Attributes file) {
    List<PendingWrite> marks = foreignMarks(file);
    long length =
        marks.stream().mapToLong(PendingWrite::getLength).reduce(file.length(), Math::max);
    return new Required(file.version(), file.dataVersion(), length, marks);
  }

  /** Requires the marks of a file, and returns its attributes with their length. */
  @CanIgnoreReturnValue
  Attributes show(Attributes file) {
    if (!isPending(file)) {
      return file;
    }
    Required now = requirementOf(file);
    required.asMap().merge(file.id(), now, (old, next) -> old.version < next.version ? next : old);
    return file.withPendingLength(now.length);
  }

  /**
   * Like {@link #show}, for a read that has reached the kernel's length. If the file has the length
   * that was required earlier, it requires no further marks, or the reader of a log would never
   * reach the end.
   */
  Attributes showToReader(Attributes file) {
    Required earlier = isPending(file) ? required.getIfPresent(file.id()) : null;
    if (earlier == null
        || earlier.dataVersion >= file.dataVersion()
        || earlier.length > file.length()) {
      return show(file);
    }
    // The earlier version makes the next open refresh the kernel's length.
    return file.withPendingLength(file.length()).withContent(file.length(), file.dataVersion() - 1);
  }

  @Override
  public boolean wasShownAt(long dataVersion, Attributes file) {
    Required shown = required.getIfPresent(file.id());
    return shown != null
        && shown.dataVersion == dataVersion
        && shown.length == requirementOf(file).length;
  }

  /**
   * Waits for the required marks of a file.
   *
   * @param known the last known attributes
   * @return whether the last known attributes may have changed
   * @throws ErrorCodeException EHOSTDOWN if the data is lost; EINTR if the caller was killed
   */
  @CanIgnoreReturnValue
  boolean awaitRequired(Attributes known) throws ErrorCodeException {
    if (!isPending(known)) {
      return false;
    }
    awaitRequired(known, false, null);
    return true; // also if another thread has waited since the caller read the attributes
  }

  /**
   * Waits for the required marks of a file that {@link #isPending}, but only until the caller has
   * made use of their content in the shared cache.
   *
   * @param use null if the caller needs the commit
   * @return the content that was used; null if the marks have ended
   */
  @CanIgnoreReturnValue
  @Nullable PendingContent awaitRequired(
      Attributes known, boolean followsRewrites, @Nullable Predicate<PendingContent> use)
      throws ErrorCodeException {
    Required awaited = Objects.requireNonNull(required.get(known.id(), id -> requirementOf(known)));
    if (awaited.marks.isEmpty()) {
      return null;
    }
    ContentReader reader =
        use == null || manifests == null || manifests.cache().clusterId() == 0
            ? null
            : new ContentReader(manifests, known.id(), use);
    await(known.id(), awaited.marks, followsRewrites, reader);
    if (reader != null && reader.used != null) {
      return reader.used;
    }
    required
        .asMap()
        .replace(
            known.id(),
            awaited,
            new Required(awaited.version, awaited.dataVersion, awaited.length, List.of()));
    return null;
  }

  /** Like {@link #awaitRequired(Attributes)}. Costs no request in a file system without marks. */
  void awaitRequired(InodeId inode) throws ErrorCodeException {
    Attributes known = namespace.lastCached(inode);
    if (known != null) {
      awaitRequired(known);
    } else if (meta.pendingWrites().isEnabled()) {
      awaitRequired(namespace.attributes(inode));
    }
  }

  /** Waits for all marks in these attributes; see {@link #awaitRequired(Attributes)}. */
  @CanIgnoreReturnValue
  boolean awaitAll(Attributes file) throws ErrorCodeException {
    show(file);
    return awaitRequired(file);
  }

  /**
   * Like {@link #awaitAll} for a file that {@link #isPending}, but waits for the next content if
   * the file is overwritten meanwhile. Only for an open for reading: other requests hold kernel
   * locks that a writer on this host would need.
   *
   * @return the content if it is in the shared cache; null if it is committed
   */
  @Nullable PendingContent awaitComplete(Attributes file) throws ErrorCodeException {
    show(file);
    return awaitRequired(file, true, content -> true);
  }

  /** Waits for the marks that a file has now, before a change that must follow their data. */
  void awaitCurrent(InodeId inode) throws ErrorCodeException {
    if (meta.pendingWrites().isEnabled()) {
      Attributes leased = namespace.leasedAttributes(inode);
      awaitAll(leased != null ? leased : namespace.freshAttributes(inode));
    } else {
      awaitRequired(inode);
    }
  }

  private void await(
      InodeId inode,
      List<PendingWrite> marks,
      boolean followsRewrites,
      @Nullable ContentReader reader)
      throws ErrorCodeException {
    waiting.merge(inode, 1, Integer::sum);
    try {
      requests.runIdle(
          cancellation -> {
            UploadWaiter.@Nullable Upload lost =
                namespace
                    .uploads()
                    .awaitUnlessLost(
                        inode,
                        marks,
                        followsRewrites,
                        reader,
                        upload -> {
                          cancellation.check();
                          log.onWaiting(inode, upload);
                        });
            if (lost != null) {
              throw log.onLost(inode, lost);
            }
          });
    } finally {
      waiting.computeIfPresent(inode, (same, count) -> count == 1 ? null : count - 1);
    }
  }
}
