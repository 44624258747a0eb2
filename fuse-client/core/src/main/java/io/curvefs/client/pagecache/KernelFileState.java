package io.curvefs.client.pagecache;

import static io.curvefs.client.pagecache.KernelAction.Step.AWAIT_DROPS;
import static io.curvefs.client.pagecache.KernelAction.Step.AWAIT_RESET;
import static io.curvefs.client.pagecache.KernelAction.Step.EXPECT_INVALIDATION;
import static io.curvefs.client.pagecache.KernelAction.Step.INVALIDATE_ATTRIBUTES;
import static io.curvefs.client.pagecache.KernelAction.Step.LOCK;
import static io.curvefs.client.pagecache.KernelAction.Step.LOCK_BRIEFLY;
import static io.curvefs.client.pagecache.KernelAction.Step.REFUSE;
import static io.curvefs.client.pagecache.KernelAction.Step.START_DROP;
import static io.curvefs.client.pagecache.KernelAction.Step.START_RESET;
import static io.curvefs.client.pagecache.KernelAction.Step.TRY_LOCK;
import static io.curvefs.client.pagecache.KernelAction.Step.UNLOCK;

import io.curvefs.client.meta.Attributes;
import io.curvefs.client.pagecache.KernelAction.Attempt;
import io.curvefs.client.pagecache.KernelAction.DropPages;
import io.curvefs.client.pagecache.KernelAction.DropPagesBriefly;
import io.curvefs.client.pagecache.KernelAction.DropPagesShortly;
import io.curvefs.client.pagecache.KernelAction.FollowUp;
import io.curvefs.client.pagecache.KernelAction.Idle;
import io.curvefs.client.pagecache.KernelAction.RaiseLength;
import io.curvefs.client.pagecache.KernelAction.Then;
import io.curvefs.client.pagecache.KernelAction.TryRaiseLength;
import io.curvefs.client.pagecache.RecentPageReads.RunningRead;
import io.curvefs.proto.FileSpan;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * What the kernel may have cached of one open file: its lengths and its pages. The methods named
 * {@code on…} are events, and return the {@link KernelAction}s that keep the invariants of {@link
 * PageCache}, if any are needed. This class has no lock, clock or thread, and is not thread-safe.
 */
final class KernelFileState {
  /**
   * Stands for an unknown length or offset. No actual length exceeds it, so the next reply is not
   * treated as an extension and causes no invalidation.
   */
  private static final long UNKNOWN = Long.MAX_VALUE;

  private static final List<KernelAction> NOTHING = List.of();

  private final int pageBytes;

  /** Whether the file has had more than one handle. */
  private boolean isShared;

  /** The length that the kernel was given. No cached page is padded below it. */
  private long length = UNKNOWN;

  /** The least length that an open has found. It stands in for an unknown {@link #length}. */
  private long openedLengthMin = UNKNOWN;

  /** The data version of those lengths, advanced by this mount's own changes. */
  private long version;

  /** The greatest length that the kernel has had since its last truncate, and its version. */
  private long greatestLength;

  private long greatestVersion;

  /** The length that the kernel may have until it has applied the reply to a reset, or 0. */
  private long lengthBeforeReset;

  /**
   * The newest data version whose length the kernel was notified of. A slower open of an older
   * version must not follow it, because its length could undo another host's truncate.
   */
  private long raisedVersion;

  /** The length that the kernel may still have because it includes writes that were lost, or 0. */
  private long staleLength;

  /**
   * The kernel's length after the last direct append, which its offset has revealed, or 0. If
   * another host truncates a log, the kernel here keeps appending at the old length. An ordinary
   * reply may not correct that, because the kernel discards the attributes of a reply that overlaps
   * a write. Only a truncate is certain to lower the length, and so resets this field.
   */
  private long appendedEnd;

  /**
   * The length that the kernel was notified of since the last append began, or 0. The reply to an
   * append is no proof of the kernel's length, because the writer applies it when it next runs.
   */
  private long notifiedLength;

  /** The kernel may have appends at provisional offsets from here on; or {@link #UNKNOWN}. */
  private long provisionalFrom = UNKNOWN;

  /** Whether the kernel has copied an append into its pages, and so may do that again. */
  private boolean cachesAppends;

  /** Where the last write has ended according to the kernel. */
  private long writtenEnd;

  /** The offset of the direct write in progress, or {@link #UNKNOWN}. */
  private long writingAt = UNKNOWN;

  /** Where the running {@link DropPagesShortly} actions start, or {@link #UNKNOWN}. */
  private long droppingFrom = UNKNOWN;

  private int runningDrops;

  /** The greatest length that the kernel was offered since the newest data version appeared. */
  private long offeredLength;

  private long offeredVersion;

  /** The kernel has no page that starts at or after this offset. */
  private long cachedEnd;

  /** The value of {@link #cachedEnd} once the drop for the current direct write has ended. */
  private long cachedEndAfterDrop;

  /** Whether {@link #cachedEnd} accounts for the pages from before the first handle. */
  private boolean knowsPages;

  /** The newest data version for which a drop of the pages was started. */
  private long droppedVersion;

  /** The reads that have locked their pages but are not recorded yet, so that appends pass them. */
  private int waitingReads;

  /** The notifications in progress that drop pages. */
  private int invalidations;

  /** The number of drops that have begun, including those that the kernel makes after a reply. */
  private long drops;

  /** Whether pages may have been dropped since the last buffered write ended. */
  private boolean mayHaveDroppedPages;

  private boolean hasWrittenBack;

  /** Null until the file is opened for writing, because no earlier read can overtake a write. */
  private @Nullable RecentPageReads reads;

  KernelFileState(int pageBytes) {
    this.pageBytes = pageBytes;
  }

  // ---- opens ----

  void onHandleAdded(boolean isWritable, boolean isFirst) {
    if (isWritable && reads == null) {
      reads = new RecentPageReads();
    }
    isShared |= !isFirst;
  }

  /** A handle comes from an earlier worker, which has left unknown pages and this stale length. */
  void onHandleInherited(long savedStaleLength) {
    staleLength = Math.max(staleLength, savedStaleLength);
    recordPages(UNKNOWN);
  }

  /**
   * A program opens the file while no other one writes it. Losing writes invalidates the kernel's
   * attributes, so the permission check of this open has fetched them again. The kernel has
   * accepted that length, because no write has overlapped the request.
   */
  void onOpenWithoutWriter() {
    staleLength = 0;
  }

  /** An open has found these attributes. A reset's reply would undo a greater length in them. */
  List<KernelAction> onOpenBegun(Attributes now) {
    return List.of(AWAIT_RESET, new Then(() -> dropExposedPage(now)));
  }

  /**
   * An open needs the kernel to have at least this length. An older one must be raised, not just
   * invalidated: sendfile, splice, copy_file_range and page faults use it without requesting the
   * attributes. A length of a later version is left unchanged, because it may come from a truncate.
   *
   * @param cached the versions that the kernel had before the open
   */
  List<KernelAction> onOpen(Attributes now, CachedVersions cached) {
    boolean hasLength = cached.length() == now.dataVersion();
    boolean isOlder = !hasLength && cached.lastLength() <= now.dataVersion();
    if (isOlder && cached.bytesMax() > now.length()) {
      recordIfGreatest(cached.bytesMax(), now.dataVersion() - 1);
    }
    // The reply to the open drops the pages in time for the opener, but not for other readers.
    boolean othersHaveOldPages = isOlder && isShared && cached.pages() < now.dataVersion();
    return then(
        isOlder || isExtended(now) ? idle(extend(now, othersHaveOldPages, isOlder)) : NOTHING,
        () -> {
          if (length == UNKNOWN) {
            version = Math.max(version, now.dataVersion());
            openedLengthMin = Math.min(openedLengthMin, now.length());
            if (hasLength) {
              recordLength(now);
            }
          }
          return NOTHING;
        });
  }

  /**
   * A reader opens a file that another host has truncated below this mount's appends. The length is
   * lowered now, because otherwise a read would get EINTR, which stdio does not retry.
   */
  List<KernelAction> onOpenBelowAppends() {
    return List.of(START_RESET, AWAIT_RESET);
  }

  /**
   * Any other open is about to be answered. If another host has truncated the file, a short read
   * may not lower the kernel's length, because Linux ignores its result if it overlaps another one
   * or a notification. The reset that lowers it may be waiting for a metaserver, and until it ends,
   * the kernel pads short reads. The open is then refused the page cache. Beside a writer, only a
   * read-only open lowers the length, and not one that appends or lost writes have left.
   */
  List<KernelAction> onOpenEnding(
      long openedVersion, long openedLength, boolean isWritable, BooleanSupplier hasWriter) {
    BooleanSupplier mayLower =
        () -> !isWritable && appendedEnd == 0 && !cachesAppends && staleLength == 0;
    BooleanSupplier hasShrunk =
        () ->
            isTooLongFor(openedVersion, openedLength)
                && (!hasWriter.getAsBoolean() || mayLower.getAsBoolean());
    if (!hasShrunk.getAsBoolean()) {
      return NOTHING;
    }
    FollowUp refuse = () -> hasShrunk.getAsBoolean() ? List.of(REFUSE) : NOTHING;
    Attempt await = new Attempt(AWAIT_RESET, () -> NOTHING, refuse);
    // A reset that is already running may have fetched an older length.
    FollowUp repeat = () -> hasShrunk.getAsBoolean() ? List.of(START_RESET, await) : NOTHING;
    return List.of(
        new Attempt(
            START_RESET,
            () -> List.of(await),
            () -> List.of(new Attempt(AWAIT_RESET, repeat, refuse))));
  }

  private boolean isTooLongFor(long openedVersion, long openedLength) {
    return (openedVersion > greatestVersion && openedLength < greatestLength)
        || openedLength < lengthBeforeReset;
  }

  /**
   * The reply to an open is sent.
   *
   * @param hadPages whether the kernel may have pages from before the first handle
   */
  List<KernelAction> onOpenReply(boolean keepsPages, BooleanSupplier hadPages) {
    if (keepsPages && !knowsPages && hadPages.getAsBoolean()) {
      recordPages(UNKNOWN);
    }
    knowsPages = true;
    return keepsPages ? NOTHING : expectInvalidation();
  }

  boolean isShared() {
    return isShared;
  }

  long greatestLength() {
    return greatestLength;
  }

  // ---- replies with attributes ----

  /**
   * A request for attributes has found these. If appends have left the kernel's length too great,
   * it is lowered, so that the next read does not fail with EINTR. The request waits only for a
   * reset that it has started: a reset requests the attributes too, and must not wait for itself.
   *
   * @param earlierAppendedEnd the {@link #appendedEnd()} from before the attributes were fetched
   */
  List<KernelAction> onAttributesFetched(Attributes now, long earlierAppendedEnd) {
    return now.length() < earlierAppendedEnd
        ? List.of(new Attempt(START_RESET, () -> List.of(AWAIT_RESET), () -> NOTHING))
        : NOTHING;
  }

  /** A reply with these attributes is about to be sent, which the kernel may apply or discard. */
  List<KernelAction> onReply(Attributes now) {
    return then(dropExposedPage(now), () -> then(protectLaterAppends(now), () -> giveLength(now)));
  }

  /** Whether {@link #onReply} would have to drop pages or to wait for one. */
  boolean exposesPadding(Attributes now) {
    return isExtended(now)
        || isAppendMoved(now)
        || isCachedAppendMoved(now)
        || mayOvertakeAppend(now)
        || exposesWrite(now);
  }

  /**
   * Drops the page that a direct write in progress is changing, if these attributes would expose
   * its padding. Another request's reply can give the kernel the new length before the write has
   * dropped that page itself.
   */
  private List<KernelAction> dropExposedPage(Attributes now) {
    long from = pageStart(Math.min(writingAt, droppingFrom));
    return exposesWrite(now) ? idle(List.of(new DropPages(from))) : NOTHING;
  }

  private boolean exposesWrite(Attributes now) {
    return now.length() > droppingFrom
        || (now.length() > writingAt && cachedEnd > pageStart(writingAt));
  }

  /**
   * Keeps a reply from raising the kernel's length of a file that is being appended to. The kernel
   * would wait for a running read of the last page, and then zero that page from the reply's length
   * on. Appends can complete meanwhile, so readers would get zeros in their place.
   */
  private List<KernelAction> protectLaterAppends(Attributes now) {
    if (isAppendMoved(now) || isCachedAppendMoved(now)) {
      // A notification zeroes nothing. It makes the kernel discard the reply, and keep its pages.
      long padded = isAppendMoved(now) ? appendedEnd : length;
      return idle(concat(List.of(new DropPages(padded)), raise(now, true, false)));
    }
    if (appendedEnd != 0 && now.length() >= appendedEnd && waitingReads > 0) {
      // The reply could overtake that of the last append, which has the same length.
      return List.of(INVALIDATE_ATTRIBUTES);
    }
    if (mayOvertakeAppend(now)) {
      Attempt notify = new Attempt(TRY_LOCK, () -> notifyAppendedLength(now), () -> NOTHING);
      return List.of(INVALIDATE_ATTRIBUTES, new Idle(List.of(notify, UNLOCK)));
    }
    return NOTHING;
  }

  /**
   * Whether the kernel's length is too short although the file is not {@linkplain #isExtended
   * extended}, because this mount's last append has landed after another host's.
   */
  private boolean isAppendMoved(Attributes now) {
    return appendedEnd != 0
        && now.length() > appendedEnd
        && (length == UNKNOWN || (now.dataVersion() == version && now.length() > length));
  }

  /**
   * Like {@link #isAppendMoved}, for appends through the page cache. The kernel has chosen the
   * offset of one before a notification raised its length, and so has not counted its bytes.
   */
  private boolean isCachedAppendMoved(Attributes now) {
    return cachesAppends && now.dataVersion() <= version && now.length() > length;
  }

  /**
   * Whether a reply with these attributes could raise the kernel's length ahead of the reply to
   * this mount's last append, while another handle may read the file.
   */
  private boolean mayOvertakeAppend(Attributes now) {
    return isShared
        && appendedEnd != 0
        && now.length() >= appendedEnd
        && now.length() <= length
        && now.length() != notifiedLength;
  }

  /**
   * Gives the kernel the length of the last append, so that it may keep the replies that follow.
   * That is left to a later reply if it would have to wait, because a stalled read must not block
   * stat(2), and a delayed notification could undo a truncate.
   */
  private List<KernelAction> notifyAppendedLength(Attributes now) {
    if (!beginRaise(now, true)) {
      return NOTHING;
    }
    FollowUp onNotified =
        () -> {
          notifiedLength = now.length();
          return NOTHING;
        };
    return List.of(new Attempt(new TryRaiseLength(now.length()), onNotified, () -> NOTHING));
  }

  private List<KernelAction> giveLength(Attributes now) {
    recordOffer(now);
    boolean isNews =
        length == UNKNOWN
            || now.dataVersion() > version
            || (now.dataVersion() == version && now.length() != length);
    if (!isNews) {
      return NOTHING;
    }
    Then record = new Then(() -> recordReply(now));
    FollowUp extendFirst =
        () -> idle(concat(extend(now, false, false), List.of(LOCK, record, UNLOCK)));
    return isExtended(now)
        ? extendFirst.apply()
        : List.of(new Attempt(TRY_LOCK, () -> List.of(record, UNLOCK), extendFirst));
  }

  // ---- extensions ----

  /** Whether another host has extended the file beyond the length that the kernel was given. */
  private boolean isExtended(Attributes now) {
    return now.dataVersion() > version
        && now.length() > (length == UNKNOWN ? openedLengthMin : length);
  }

  /**
   * Raises the kernel's length if another host has extended the file.
   *
   * <p>If a reply has a greater length, the kernel adopts that length before it drops the padded
   * page. For example, if a file grows from 100 to 200 bytes, a concurrent reader could copy the
   * cached zeros at offsets 100 to 199. The pages are therefore dropped first.
   *
   * <p>A drop makes the kernel discard the attributes of replies in flight, so the new length is
   * then sent in a notification, which the kernel never discards. No notification can lower a
   * length, but the kernel does that itself at the first short read.
   *
   * @param orUnknown whether the pages must also be dropped if the kernel's length is unknown
   * @param evenIfKnown see {@link #beginRaise}
   */
  private List<KernelAction> extend(Attributes now, boolean orUnknown, boolean evenIfKnown) {
    return concat(
        List.of(LOCK, new Then(() -> unlockAndDropPadding(now, orUnknown))),
        raise(now, evenIfKnown, false));
  }

  private List<KernelAction> unlockAndDropPadding(Attributes now, boolean orUnknown) {
    if (!isExtended(now) && !(orUnknown && length == UNKNOWN)) {
      return List.of(UNLOCK);
    }
    long padded = length == UNKNOWN ? 0 : length;
    // A stalled read elsewhere in the file must not block stat(2), so after a timeout, drop only
    // the pages from the padded one on.
    Attempt await = new Attempt(AWAIT_DROPS, () -> NOTHING, () -> List.of(new DropPages(padded)));
    if (now.dataVersion() <= droppedVersion) {
      return List.of(UNLOCK, await); // another request has started the drop
    }
    droppedVersion = now.dataVersion();
    // Confirm the old length first, because the drop may discard the reply that brings it to an
    // opener.
    return concat(raiseTo(padded), List.of(START_DROP, UNLOCK, await));
  }

  /**
   * Notifies the kernel of a length if necessary. The kernel keeps a greater length of its own, so
   * the new one is recorded only if it is certain or extends the file.
   */
  private List<KernelAction> raise(Attributes now, boolean evenIfKnown, boolean isCertain) {
    FollowUp onRaised =
        () -> {
          notifiedLength = now.length();
          if (isCertain || isExtended(now)) {
            recordLength(now);
          }
          return NOTHING;
        };
    FollowUp notify =
        () -> beginRaise(now, evenIfKnown) ? then(raiseTo(now.length()), onRaised) : NOTHING;
    return List.of(LOCK, new Then(notify), UNLOCK);
  }

  /**
   * Returns whether the kernel must be notified of this length, as after another host's extension.
   *
   * @param evenIfKnown whether to notify it even of a length that it was already given, because it
   *     may have discarded that reply
   */
  private boolean beginRaise(Attributes now, boolean evenIfKnown) {
    if (length == UNKNOWN) {
      version = Math.max(version, now.dataVersion()); // ignore older replies
    }
    boolean raises =
        now.dataVersion() >= raisedVersion
            && (isExtended(now) || (evenIfKnown && now.dataVersion() >= version));
    if (raises) {
      raisedVersion = now.dataVersion();
      recordOffer(now);
      recordIfGreatest(now.length(), now.dataVersion());
    }
    return raises;
  }

  private static List<KernelAction> raiseTo(long newLength) {
    return newLength > 0 ? List.of(new RaiseLength(newLength)) : NOTHING;
  }

  /** A lock was granted at this version, and the older pages have been dropped. */
  List<KernelAction> onDroppedForLock(Attributes now) {
    return raise(now, true, true);
  }

  /**
   * Another host has changed these ranges, or the file is only checked for growth. A greater length
   * of the kernel is lowered first, so that it discards the dirty pages beyond the new end instead
   * of writing them back. A reset that is already running may have fetched an older length.
   */
  List<KernelAction> onRemoteChange(Attributes now, List<FileSpan> changed, boolean mayBeShorter) {
    if (changed.isEmpty() && length != UNKNOWN && !exposesPadding(now)) {
      return NOTHING;
    }
    List<KernelAction> actions = new ArrayList<>();
    if (mayBeShorter && now.length() < greatestLength) {
      actions.addAll(List.of(AWAIT_RESET, START_RESET, AWAIT_RESET));
    }
    changed.forEach(span -> actions.add(new DropPages(span.getBegin(), span.getEnd())));
    actions.add(new Then(() -> dropPadding(now)));
    return concat(actions, raise(now, true, true));
  }

  /**
   * Drops the pages whose padding this length would expose, and those of this mount's appends,
   * which the other host's data has displaced.
   */
  private List<KernelAction> dropPadding(Attributes now) {
    long padded = Math.min(Math.min(length, writingAt), appendedEnd == 0 ? UNKNOWN : appendedEnd);
    padded = Math.min(padded, droppingFrom);
    if (padded >= now.length()) {
      return NOTHING;
    }
    long from = Math.min(padded, provisionalFrom);
    provisionalFrom = UNKNOWN;
    return List.of(new DropPages(from));
  }

  // ---- truncations ----

  /** This mount has set the length. The kernel always accepts the one in a truncate's reply. */
  void onTruncated() {
    staleLength = 0;
  }

  /**
   * The reply to a truncate is about to be sent. The kernel blocks the write-back of dirty pages
   * meanwhile, so they cannot be dropped. It is safe to continue without the lock: a notification
   * that is waiting for a page has already set its length, and so cannot undo the truncate.
   */
  List<KernelAction> onTruncateReply(Attributes now) {
    FollowUp record =
        () -> {
          appendedEnd = 0;
          greatestLength = 0;
          return recordReply(now);
        };
    return List.of(LOCK_BRIEFLY, new Then(record), UNLOCK);
  }

  /**
   * The reply to a reset is about to be sent. It is refused if it may raise the length, because
   * that would expose the padding of the last page, which cannot be dropped now.
   */
  List<KernelAction> onResetReply(Attributes now) {
    boolean mayRaise =
        now.length() > appendedEnd && (isExtended(now) || now.length() > greatestLength);
    if (mayRaise) {
      return List.of(REFUSE);
    }
    lengthBeforeReset = greatestLength;
    return onTruncateReply(now);
  }

  /** A reset has ended, with or without success. */
  void onResetEnded() {
    lengthBeforeReset = 0;
    appendedEnd = 0;
  }

  // ---- reads ----

  /** A read into the page cache has arrived, and may wait for this mount's appends. */
  void onReadWaiting() {
    waitingReads++;
  }

  void onReadWaitEnded() {
    waitingReads--;
  }

  /** The data for a read into the page cache is about to be fetched. */
  void onRead(long request, long offset, long bytes) {
    recordPages(offset + bytes);
    if (reads != null) {
      reads.add(request, offset, bytes, mayHaveDroppedPages ? drops : 0);
    }
  }

  void onReadBegun(RunningRead read) {
    if (reads != null) {
      reads.begin(read);
    }
  }

  /** Returns whether the read may lack a write that it has overtaken. */
  boolean onReadEnded(RunningRead read) {
    return reads != null && reads.end(read);
  }

  /**
   * A read has found the end of the file. It is refused if appends have left the kernel's length
   * greater, as after another host's truncation, because the kernel might pad the data with zeros.
   */
  List<KernelAction> onShortRead(long end) {
    return end < appendedEnd ? List.of(START_RESET, REFUSE) : NOTHING;
  }

  // ---- writes ----

  /** The kernel has copied a write into its pages. */
  void onBufferedWrite(long end) {
    recordPages(end);
  }

  /** That write is an append, and so starts at the kernel's length. */
  void onBufferedAppend(long offset) {
    cachesAppends = true;
    length = length == UNKNOWN ? offset : length;
  }

  /**
   * The data of a buffered write is stored, at an offset that may differ from the kernel's. The
   * pages are dropped if they may now be wrong. That is assumed for a request that is resent after
   * a restart, because the reads that the previous worker has served are unknown.
   */
  List<KernelAction> onBufferedWriteStored(KernelWrite write, long at, boolean isResent) {
    if (at != write.offset()) {
      return List.of(START_DROP);
    }
    List<KernelAction> otherwise =
        write.appends() ? NOTHING : dropRefetched(at, at + write.bytes());
    if ((reads != null && reads.haveOvertaken(write.id(), at, write.bytes())) || isResent) {
      return List.of(START_DROP, AWAIT_DROPS);
    }
    return otherwise;
  }

  /**
   * Drops the pages that may have been fetched again while a write was waiting in the kernel. After
   * it has filled its last page, it waits only for the write-back of mapped pages. It has that page
   * locked if it fills only a part, and a further drop has followed the read.
   */
  private List<KernelAction> dropRefetched(long begin, long end) {
    if (reads == null || !mayHaveDroppedPages) {
      return NOTHING;
    }
    long lastPage = pageStart(end - 1);
    List<KernelAction> actions = new ArrayList<>();
    if (reads.followedDrop(begin, lastPage) > 0) {
      actions.add(new DropPagesBriefly(begin, lastPage, false));
    }
    long followed = hasWrittenBack ? reads.followedDrop(lastPage, end) : 0;
    if (followed > 0) {
      boolean isPartial = begin > lastPage || end < lastPage + pageBytes;
      actions.add(new DropPagesBriefly(lastPage, end, isPartial && followed < drops));
    }
    return actions;
  }

  /** The kernel writes back pages of a mapping. */
  void onWriteBack() {
    hasWrittenBack = true;
  }

  /** The reply to a buffered write is about to be sent, before which the next one cannot begin. */
  void onBufferedWriteEnded() {
    mayHaveDroppedPages = invalidations > 0;
  }

  void onInvalidationBegun() {
    invalidations++;
    drops++;
    mayHaveDroppedPages = true;
  }

  void onInvalidationEnded() {
    invalidations--;
  }

  /** An append has arrived that the kernel may cache before its commit has placed it. */
  void onShownAppend(long offset) {
    provisionalFrom = Math.min(provisionalFrom, offset);
  }

  /** Uncommitted writes were lost, or placed elsewhere. No action of this event blocks. */
  List<KernelAction> onWritesMoved() {
    boolean mayBeCached = provisionalFrom != UNKNOWN;
    provisionalFrom = UNKNOWN;
    return mayBeCached ? List.of(START_DROP) : NOTHING;
  }

  /** A write of any kind is stored, and ends at this offset according to the kernel. */
  void onWritten(long end) {
    length = Math.max(length, end);
    writtenEnd = end;
    recordIfGreatest(end, version);
  }

  /** This mount's own change has advanced the data version. */
  void onChangedLocally(long previous, long dataVersion) {
    if (version == previous) {
      version = dataVersion;
    }
  }

  boolean isWritingDirectly() {
    return writingAt != UNKNOWN;
  }

  /**
   * Returns whether an append has arrived too early: the kernel has placed it after data that the
   * mount has not received yet.
   */
  boolean isEarly(long offset, long actualLength) {
    return offset != writtenEnd
        && offset != actualLength
        && offset > offeredLength
        && offset > (length == UNKNOWN ? actualLength : length);
  }

  /** A write to a direct handle starts. No other one is in progress. */
  void onDirectWrite(long offset, boolean appends) {
    writingAt = offset;
    notifiedLength = 0;
    appendedEnd = appends ? offset : 0;
  }

  /**
   * A direct write has changed the file from this offset on, or has failed. Old kernels would keep
   * their stale pages of it.
   *
   * @param mayContinue whether reads wait for the rest of this append. The kernel sends that only
   *     after the reply, which therefore must not wait for the pages that they have locked
   */
  List<KernelAction> onDirectWriteStored(long offset, boolean mayContinue) {
    long from = pageStart(Math.min(offset, droppingFrom));
    cachedEndAfterDrop = Math.min(cachedEnd, from);
    if (cachedEnd <= from && runningDrops == 0) {
      return NOTHING;
    }
    if (!mayContinue) {
      return idle(List.of(new DropPages(from)));
    }
    droppingFrom = from;
    runningDrops++;
    return idle(List.of(new DropPagesShortly(from)));
  }

  /** A {@link DropPagesShortly} has dropped its pages. */
  void onDropEnded() {
    droppingFrom = --runningDrops == 0 ? UNKNOWN : droppingFrom;
  }

  /** A direct write has ended, with or without success. */
  void onDirectWriteEnded() {
    writingAt = UNKNOWN;
    cachedEnd = cachedEndAfterDrop;
  }

  /** The successful reply to a direct write that ends at this offset is about to be sent. */
  void onDirectWriteReply(long end, boolean appends) {
    appendedEnd = appends ? end : 0;
  }

  long appendedEnd() {
    return appendedEnd;
  }

  // ---- lost data ----

  /** Writes up to this offset were lost. */
  void onDataLost(long end) {
    staleLength = Math.max(staleLength, end);
  }

  /** The kernel appends at its own length, so an append shows whether that is still too great. */
  void onAppendAfterLoss(long kernelLength, long actualLength) {
    staleLength = kernelLength > actualLength ? kernelLength : 0;
  }

  long staleLength() {
    return staleLength;
  }

  /**
   * Returns whether the kernel might pad the file with zeros if a read ends at this offset. For
   * example, if the last 2 MiB of a 10 MiB file were lost, the kernel still expects 10 MiB, and
   * could show zeros after 8 MiB.
   *
   * <p>A short read makes the kernel correct its length instead, but only if no write overlaps the
   * read. The mount cannot rule out such a write, which may still be in the kernel, waiting for the
   * page that is being read.
   */
  boolean wouldPad(long end) {
    return end < staleLength;
  }

  // ---- records ----

  /** Records the length in a reply. If it has changed, the kernel will drop all pages. */
  private List<KernelAction> recordReply(Attributes now) {
    boolean changes = now.length() != length;
    recordLength(now);
    return changes ? expectInvalidation() : NOTHING;
  }

  /** An open drops the pages before its handle is used, so only other handles can be writing. */
  private List<KernelAction> expectInvalidation() {
    drops++;
    mayHaveDroppedPages |= isShared;
    return List.of(EXPECT_INVALIDATION);
  }

  /** Records a length that the kernel has, or is about to get. */
  private void recordLength(Attributes now) {
    recordOffer(now);
    recordIfGreatest(now.length(), now.dataVersion());
    if (now.dataVersion() >= version) {
      version = now.dataVersion();
      length = now.length();
    }
  }

  private void recordOffer(Attributes now) {
    offeredLength = Math.max(now.length(), now.dataVersion() > offeredVersion ? 0 : offeredLength);
    offeredVersion = Math.max(offeredVersion, now.dataVersion());
  }

  private void recordIfGreatest(long newLength, long dataVersion) {
    if (newLength > greatestLength) {
      greatestLength = newLength;
      greatestVersion = dataVersion;
    }
  }

  /** Records that the kernel may have pages up to this offset. */
  private void recordPages(long end) {
    cachedEnd = Math.max(cachedEnd, end);
    cachedEndAfterDrop = Math.max(cachedEndAfterDrop, end);
  }

  private long pageStart(long offset) {
    return offset - offset % pageBytes;
  }

  /** Decides what follows once the actions have ended, or at once if there are none. */
  private static List<KernelAction> then(List<KernelAction> actions, FollowUp next) {
    return actions.isEmpty() ? next.apply() : concat(actions, List.of(new Then(next)));
  }

  private static List<KernelAction> idle(List<KernelAction> actions) {
    return List.of(new Idle(actions));
  }

  private static List<KernelAction> concat(List<KernelAction> first, List<KernelAction> second) {
    List<KernelAction> all = new ArrayList<>(first);
    all.addAll(second);
    return all;
  }
}
