package io.curvefs.client.vfs;

import io.curvefs.client.file.FileIo;
import io.curvefs.client.file.ServedData;
import io.curvefs.client.file.WriteKind;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.FileWatch;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.session.WatchClient;
import io.curvefs.client.pagecache.PageCache;
import io.curvefs.client.state.FileHandleRecord;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.ChangeNotice;
import io.curvefs.proto.FileSpan;
import io.curvefs.slice.FileSpans;
import java.time.Duration;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Makes the files that programs have open for reading follow other hosts' writes; see
 * docs/internals/shared-files.md. Thread-safe.
 *
 * <p>Invariant: data and lengths are served from the last known version only as far as the file's
 * {@link FileWatch} covers them, and only while writers wait for this mount. Everything else is
 * served after a request.
 */
final class RemoteChanges {
  private static final Logger log = LoggerFactory.getLogger(RemoteChanges.class);

  /** How often the kernel is given a length that no notice brings. */
  private static final Duration LENGTH_REFRESH = Duration.ofSeconds(2);

  private final NamespaceClient namespace;
  private final MetaClient meta;
  private final WatchClient watches;
  private final OpenFiles files;
  private final PendingDataGate pending;
  private final PageCache cache;
  private final NoticeQueue notices;
  private final Set<InodeId> refreshing = ConcurrentHashMap.newKeySet();

  RemoteChanges(NamespaceClient namespace, MetaClient meta, OpenFiles files) {
    this.namespace = namespace;
    this.meta = meta;
    this.watches = meta.watches();
    this.files = files;
    this.pending = files.pending();
    this.cache = files.pageCache;
    this.notices = new NoticeQueue(meta.scheduler(), this::apply);
  }

  /** Call it once the kernel can be notified. */
  void start() {
    watches.start(this::onNotice);
  }

  private CompletableFuture<?> onNotice(ChangeNotice notice, boolean isLate, long polledAt) {
    Attributes now = Attributes.of(notice.getFile());
    namespace.cacheIfNewer(now);
    files.extensions.invalidateIfShared(now.id());
    ServedData served = servedData(now.id());
    long version = now.dataVersion();
    notice
        .getOverwrittenList()
        .forEach(span -> served.onChangedElsewhere(span, version, !notice.getWidened()));
    if (notice.getOverwrittenCount() > 0) {
      served.onOtherWriter();
    }
    served.onChangedElsewhere(notice.getGrown(), version, false);
    if (notice.getUnknown()) {
      served.onChangedElsewhere(FileSpans.ALL, version, false);
    }
    boolean mayBeShorter = notice.getUnknown() || notice.getTruncated();
    boolean isSynced = notice.getSynced() || mayBeShorter || !served.isTracked();
    if (isSynced && (isLate || notice.getUnknown())) {
      served.onSyncMissed(mayBeShorter ? OptionalLong.empty() : earliestSync(notice, polledAt));
    }
    if (isSynced) {
      served.onSyncedElsewhere();
    }
    if (mayBeShorter) {
      served.onEndsAt(now.lengthWithPending(), version);
    }
    FileWatch watch = watches.watchOf(now.id());
    if (watch != null && (isSynced || notice.hasGrown() || notice.getOverwrittenCount() > 0)) {
      watch.setWantsSync(!isSynced);
    }
    return notices.add(notice, isLate);
  }

  /** Allows the two clocks' rates to differ by a hundredth. */
  private static OptionalLong earliestSync(ChangeNotice notice, long polledAt) {
    long age = Duration.ofMillis(notice.getSyncAgeMillis()).toNanos();
    return age == 0 ? OptionalLong.empty() : OptionalLong.of(polledAt - age - age / 100);
  }

  private ServedData servedData(InodeId inode) {
    FileIo data = files.find(inode);
    return data == null ? ServedData.NONE : data.served();
  }

  // ---- requests ----

  /** Returns the kind of a write(2) that may repeat served data. */
  WriteKind kindOfRewrite(FileIo data) {
    InodeId inode = data.inode();
    if (watches.watchOf(inode) == null) {
      return WriteKind.CACHED;
    }
    if (!watches.isCurrent(inode)) {
      return data.isInBucket() ? WriteKind.UNWATCHED : WriteKind.CACHED;
    }
    return notices.isLate(inode) ? WriteKind.CACHED : WriteKind.REWRITE;
  }

  /** Drops the pages of a write that may repeat bytes which another host has changed already. */
  void afterRewrite(InodeId inode, long begin, long end) {
    if (servedData(inode).isOvertaken(begin, end)) {
      ChangeNotice.Builder drop = notice(inode).addOverwritten(FileSpans.of(begin, end));
      var unused = notices.add(drop.build(), false);
    }
  }

  /** Records a lock, which orders later writes after changes whose notices are still to come. */
  void onLocked(Attributes now) {
    ServedData served = servedData(now.id());
    served.onChangedElsewhere(FileSpans.ALL, now.dataVersion(), false);
    served.onSyncedElsewhere();
  }

  /** Fetches the inode of a file that may have changed outside its former watch. */
  private void catchUp(InodeId inode, FileWatch watch) throws ErrorCodeException {
    FileSpan watched = watch.unbrokenSpan();
    Attributes now = namespace.freshAttributes(inode);
    pending.show(now);
    ServedData served = servedData(inode);
    long version = now.dataVersion();
    long end = now.lengthWithPending();
    served.onChangedElsewhere(FileSpans.of(0, watched.getBegin()), version, false);
    served.onChangedElsewhere(FileSpans.of(watched.getEnd(), end), version, false);
    served.onSyncedElsewhere();
  }

  /** Records a program's handle, before the reply to its open. */
  void onOpened(FileHandle open, boolean keepsPages) throws ErrorCodeException {
    InodeId inode = open.data.inode();
    FileWatch watch = watches.watchOf(inode);
    FileHandleRecord access = open.saved;
    if (watch == null || access == null) {
      return;
    }
    long widening = access.mayWriteInPlace() ? watch.addWriterInPlace() : FileWatch.COVERED;
    if (access.mayRead()) {
      watches.awaitFirstPoll(inode);
      boolean isFirst = !watch.isRead();
      boolean hasPages = keepsPages && cache.versions().mayHavePages(inode);
      widening = Math.max(widening, watch.addReader(open.cached.openedVersion(), hasPages));
      open.isWatchedReader = true;
      if (isFirst && !watches.isCurrent(inode)) {
        cache.invalidateAttributes(inode); // without a reader, they had the ordinary timeout
      }
    }
    if (widening != FileWatch.COVERED) {
      watches.widen(
          inode,
          watch,
          widening,
          () -> {
            catchUp(inode, watch);
            cache.kernel().runIdle(() -> apply(notice(inode).setUnknown(true).build()));
          });
    }
  }

  /** Call it while the file still counts as open. */
  void onReleased(FileHandle open) {
    FileWatch watch = open.isWatchedReader ? watches.watchOf(open.data.inode()) : null;
    if (watch != null) {
      watch.removeReader();
    }
  }

  /** Must precede each read for a program. */
  void beforeRead(InodeId inode, long begin, long end) throws ErrorCodeException {
    FileWatch watch = watches.watchOf(inode);
    if (watch != null
        && !cover(inode, watch, begin, end)
        && watch.isRead()
        && (isBehind(inode) || lacksNotice(inode, watch))) {
      fetch(inode);
    }
  }

  /** Must precede each write without O_APPEND, because fcntl(2) can clear that flag. */
  void beforeWriteInPlace(FileHandle open) throws ErrorCodeException {
    FileHandleRecord access = open.saved;
    if (access == null || access.mayWriteInPlace()) {
      return;
    }
    InodeId inode = open.data.inode();
    FileWatch watch = watches.watchOf(inode);
    long widening = watch == null ? FileWatch.COVERED : watch.addWriterInPlace();
    if (watch != null && widening != FileWatch.COVERED) {
      watches.widen(inode, watch, widening, () -> catchUp(inode, watch));
      cache.dropPagesBriefly(inode);
    }
    access.setAccess(!access.mayRead(), /* appends= */ false, access.isDirect());
  }

  /** Must precede each write that leaves its data in the kernel's cache. */
  void beforeBufferedWrite(InodeId inode, long begin, long end) throws ErrorCodeException {
    FileWatch watch = watches.watchOf(inode);
    if (watch != null) {
      var unused = cover(inode, watch, begin, end);
    }
  }

  /** Returns whether that has taken a request. */
  private boolean cover(InodeId inode, FileWatch watch, long begin, long end)
      throws ErrorCodeException {
    long widening = watch.use(begin, end);
    if (widening != FileWatch.COVERED) {
      watches.widen(inode, watch, widening, () -> catchUp(inode, watch));
    }
    return widening != FileWatch.COVERED;
  }

  private boolean isBehind(InodeId inode) {
    return !watches.isCurrent(inode) || notices.isLate(inode);
  }

  /** A full cache can lose the inode of a notice, and then accept an older response. */
  private boolean lacksNotice(InodeId inode, FileWatch watch) {
    Attributes last = watch.noticedVersion() == 0 ? null : namespace.lastCached(inode);
    return last != null && last.dataVersion() < watch.noticedVersion();
  }

  private void fetch(InodeId inode) throws ErrorCodeException {
    pending.show(namespace.freshAttributes(inode));
  }

  /** Whether no notice would end the kernel's cached attributes of a file that has readers. */
  boolean needsRequests(InodeId inode) {
    FileWatch watch = cache.isOpen(inode) ? watches.watchOf(inode) : null;
    return watch != null && watch.isRead() && (watch.missesGrowth() || isBehind(inode));
  }

  /** Returns the current attributes of a file if it {@link #needsRequests}, and otherwise null. */
  @Nullable Attributes attributesIfNeeded(InodeId inode) throws ErrorCodeException {
    if (!needsRequests(inode)) {
      return null;
    }
    boolean wasBehind = isBehind(inode);
    Attributes now = current(inode);
    wasBehind |= isBehind(inode);
    if (!watches.isCurrent(inode)) {
      watches.awaitCurrent(inode); // or the next writer would not wait for this mount either
      now = current(inode);
    }
    if (wasBehind && !cache.versions().isCurrent(now)) {
      pending.show(now);
      cache.dropPagesBriefly(inode);
    }
    return now;
  }

  private Attributes current(InodeId inode) throws ErrorCodeException {
    Attributes leased = namespace.leasedAttributes(inode);
    return leased != null ? leased : namespace.freshAttributes(inode);
  }

  /** Drops the pages that a stalled mount has kept, as a program expects after a sync. */
  void afterSync(InodeId inode) throws ErrorCodeException {
    if (isBehind(inode)) {
      var unused = attributesIfNeeded(inode);
    }
  }

  /** Waits until other hosts' readers see this mount's commits. The caller must hold no lock. */
  void awaitReaders(InodeId inode) throws ErrorCodeException {
    meta.sentNotices().await(inode, () -> {});
  }

  /**
   * Like {@link #awaitReaders}, during a truncation. The kernel then writes back no page, so a drop
   * of dirty pages here, for another host that is truncating too, would wait for this call.
   */
  void awaitReadersOfTruncation(InodeId inode) throws ErrorCodeException {
    meta.sentNotices()
        .await(
            inode,
            () -> {
              if (cache.mayBeMapped(inode)) {
                notices.giveUpWaiting(inode);
              }
            });
  }

  // ---- notices ----

  private static ChangeNotice.Builder notice(InodeId inode) {
    return ChangeNotice.newBuilder().setInode(inode.value());
  }

  /** Brings the kernel's caches up to date. A notice without any change refreshes the length. */
  private void apply(ChangeNotice notice) {
    InodeId inode = new InodeId(notice.getInode());
    FileIo data = files.find(inode);
    if (data == null || !cache.isOpen(inode)) {
      return; // an open in progress compares its version with the notice's
    }
    boolean onlyGrew = notice.getOverwrittenCount() == 0 && !notice.getUnknown();
    // A reader that had to wait for each new line's upload would never reach the end of a busy log.
    boolean isPostponed = onlyGrew && pending.isAwaited(inode);
    try {
      if (isPostponed) {
        cache.invalidateAttributes(inode);
      } else {
        update(data, notice);
      }
    } catch (ErrorCodeException e) {
      log.debug("cannot get the changed attributes of inode {}: {}", inode, e.getMessage());
      cache.dropPages(inode);
    }
    if (notice.hasFile()) {
      onPagesCurrent(data, notice.getFile().getDataVersion());
    }
    if (notice.getFlush()) {
      files.extensions.flush(data);
    }
    data.served().mergeSoon();
    FileWatch watch = watches.watchOf(inode);
    if (watch != null
        && watch.isRead()
        && (isPostponed || watch.missesGrowth())
        && refreshing.add(inode)) {
      meta.scheduler().after(LENGTH_REFRESH).execute(() -> refreshLength(inode));
    }
  }

  /** A dirty page needs its base, so surplus bases are forgotten only after a drop. */
  private void onPagesCurrent(FileIo data, long version) {
    if (data.served().hasTooManyBases()) {
      cache.dropPages(data.inode());
      data.served().onPagesDropped(version);
    }
    // The drop of an old kernel does not wait for a write-back that is under way.
    if (!cache.kernel().queuesMappedPages() || !data.isDirty()) {
      files.onPagesCurrent(data.inode(), version);
    }
  }

  private void refreshLength(InodeId inode) {
    refreshing.remove(inode);
    var unused = notices.add(notice(inode).build(), false);
  }

  private void update(FileIo data, ChangeNotice notice) throws ErrorCodeException {
    InodeId inode = data.inode();
    if (!notice.hasFile() && !notice.getUnknown()) {
      try {
        var unused = namespace.attributes(inode);
      } catch (ErrorCodeException e) {
        return; // the next refresh tries again, and no page is known to be stale
      }
    }
    Attributes now =
        cache.reported(data.withAllAppends(() -> pending.show(namespace.lastKnown(inode))));
    FileSpans changed = new FileSpans();
    notice.getOverwrittenList().forEach(changed::add);
    changed.add(notice.getGrown());
    if (notice.getUnknown()) {
      cache.catchUp(now);
    }
    if (!notice.getUnknown() || !changed.toList().isEmpty()) {
      cache.follow(now, changed.toList(), notice.getTruncated());
    }
  }
}
