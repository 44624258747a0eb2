package io.curvefs.client.file.object;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cache.CachedPlainFile;
import io.curvefs.cache.FileContentVersionId;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.page.PagedBytesRange;
import io.curvefs.client.file.AppendPart;
import io.curvefs.client.file.DurabilityListener;
import io.curvefs.client.file.FileDataListener;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.file.FileWriters;
import io.curvefs.client.file.PendingContent;
import io.curvefs.client.file.ReadPatternTracker;
import io.curvefs.client.file.ServedData;
import io.curvefs.client.file.WriteKind;
import io.curvefs.client.file.cached.CachedBlockReader;
import io.curvefs.client.file.cached.MountReadAhead;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.OpenedInode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Extent;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.SetAttributes;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.FileSpans;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The data of one object-backed file that is open or has uncommitted writes. Shared by all its
 * handles. Thread-safe.
 */
public final class ObjectBackedFileIo implements FileIo {
  private static final Logger log = LoggerFactory.getLogger(ObjectBackedFileIo.class);

  /** The maximum number of chunks in one hole-punching request. */
  private static final int HOLES_PER_REQUEST = 1000;

  private final InodeId inode;
  private final FileExtentCache chunks;
  private final UncommittedFileWrites written;
  private final WriteOverlay overlay;
  private final BlockSink uploader;
  private final ObjectFileWriter writer;
  private final ObjectFileReader reader;
  private final ObjectIoContext store;
  private final ServedDataTracker served;

  private final CachedBlockReader blocks;

  ObjectBackedFileIo(
      ObjectIoContext store,
      InodeId inode,
      FileDataListener listener,
      BlockSinkProvider sinks,
      MountReadAhead readAhead) {
    this.inode = inode;
    this.store = store;
    this.blocks = new CachedBlockReader(readAhead, inode);
    this.chunks = new FileExtentCache(store.namespace(), store.scheduler(), inode, listener);
    this.written = new UncommittedFileWrites(store, inode, chunks);
    this.overlay = written.overlay();
    this.uploader = sinks.of(inode, chunks, written);
    this.writer = new ObjectFileWriter(store, inode, written, uploader, chunks);
    this.reader = new ObjectFileReader(store, inode, overlay, chunks, blocks, null);
    this.served = new ServedDataTracker(store, inode, chunks, written, writer);
  }

  @Override
  public InodeId inode() {
    return inode;
  }

  @Override
  public void opened(OpenedInode opened) {
    int generation = opened.attributes().generation();
    if (chunks.generation() >= 0 && chunks.generation() < generation) {
      // the metadata was restored from a backup, and the inode ID was reused for a new file
      uploader.onFileDeleted();
    }
    chunks.setGeneration(Math.max(chunks.generation(), generation));
    chunks.opened(opened);
  }

  @Override
  public void inherited(int generation) {
    chunks.setGeneration(Math.max(chunks.generation(), generation));
  }

  @Override
  public void setDurabilityListener(DurabilityListener listener) {
    written.setDurabilityListener(listener);
  }

  @Override
  public void setWriters(FileWriters writers) {
    written.setWriters(writers);
  }

  @Override
  public ReadPatternTracker stream(long readAheadBytesMax) {
    return blocks.stream(readAheadBytesMax);
  }

  @Override
  public int read(ReadPatternTracker stream, long offset, ByteBuffer dst, Attributes attributes)
      throws IOException {
    served.mergeBeforeRead(offset, offset + dst.remaining());
    if (overlay.hasAppended()) {
      return readWithPlacedAppends(stream, offset, dst);
    }
    chunks.requireVersion(attributes.dataVersion());
    int length = reader.read(stream, offset, dst, attributes.length(), false);
    if (offset + length == attributes.length()) {
      blocks.onEndRead(stream, dst, length);
    }
    return length;
  }

  @Override
  public int readPages(
      ReadPatternTracker stream, long offset, ByteBuffer dst, Attributes attributes)
      throws IOException {
    int start = dst.position();
    int count = read(stream, offset, dst, attributes);
    if (served.isTracked()) {
      overlay.checksums().onRead(offset, dst.slice(start, count));
    }
    return count;
  }

  /**
   * Serves a read of a file to which this mount has appended. The result includes the appends that
   * were accepted before the call. It omits concurrent ones whose offsets are not known yet.
   */
  private int readWithPlacedAppends(ReadPatternTracker stream, long offset, ByteBuffer dst)
      throws IOException {
    long end = offset + dst.remaining();
    boolean hasWaited = commitAppends(end);
    long moves = overlay.possibleMoves();
    long uncommittedEnd = overlay.endWithoutAppends();
    Attributes committed = store.namespace().lastKnown(inode);
    long appendsEnd = Math.max(shownAppendsEnd(committed), written.readableAppendsEnd(committed));
    if (appendsEnd == 0
        && end > committed.length()
        && ((!hasWaited && overlay.showsAppends()) || written.hasMarkedBlocks())
        && overlay.hasUncommittedAppends()) {
      writer.drain(); // another appender has appeared, or a commit has just ended
    }
    committed = appendsEnd == 0 ? store.namespace().lastKnown(inode) : committed;
    chunks.requireVersion(committed.dataVersion());
    long length = Math.max(committed.length(), Math.max(uncommittedEnd, appendsEnd));
    int start = dst.position();
    int count = reader.read(stream, offset, dst, length, appendsEnd > 0);
    if (appendsEnd > 0 && overlay.possibleMoves() != moves) {
      // Later appends may have covered the end of one that moved during the read.
      return readWithPlacedAppends(stream, offset, dst.position(start));
    }
    return count;
  }

  /** See {@link WriteOverlay#shownAppendsEnd}. A commit that is ending is no other appender. */
  private long shownAppendsEnd(Attributes committed) throws ErrorCodeException {
    long end = overlay.shownAppendsEnd(committed);
    if (end > 0 || !overlay.showsAppends()) {
      return end;
    }
    written.awaitAppendCommit(committed.length());
    return overlay.shownAppendsEnd(store.namespace().lastKnown(inode));
  }

  @Override
  public boolean tryReadPending(
      ReadPatternTracker stream, long offset, ByteBuffer dst, PendingContent content) {
    try {
      Attributes before = store.namespace().lastKnown(inode);
      // A write could not be merged against data that has no committed extents.
      if (!content.completes(before) || isDirty() || served.isTracked()) {
        return false;
      }
      chunks.requireVersion(content.dataVersion());
      long length = before.lengthWithPending();
      int count = reader.with(content).read(stream, offset, dst.duplicate(), length, false);
      long extentsVersion = chunks.knownVersion();
      Attributes after = store.namespace().lastKnown(inode);
      if (!content.completes(after) || after.dataVersion() < extentsVersion) {
        return false;
      }
      dst.position(dst.position() + count);
      return true;
    } catch (IOException e) {
      log.debug("a read of inode {} waits for the upload: {}", inode, e.getMessage());
      return false;
    }
  }

  @Override
  public @Nullable PagedBytesRange borrow(
      ReadPatternTracker stream, long offset, int length, Attributes attributes)
      throws IOException {
    chunks.requireVersion(attributes.dataVersion());
    return reader.borrow(stream, offset, length, attributes.length());
  }

  @Override
  public @Nullable CachedPlainFile localCopy(Attributes attributes) {
    if (attributes.length() == 0) {
      return null;
    }
    // blocks of an older version must not be used for this one
    chunks.requireVersion(attributes.dataVersion());
    if (attributes.length() < FileContentVersionId.BYTES_MIN) {
      return copyOfOnlyBlock((int) attributes.length());
    }
    FileContentVersionId file =
        new FileContentVersionId(inode.value(), attributes.dataVersion(), attributes.length());
    CachedPlainFile copy = store.cache().localCopy(file);
    if (copy == null) {
      store.wholeFiles().keep(file, chunks::extentsAt);
    }
    return copy;
  }

  private @Nullable CachedPlainFile copyOfOnlyBlock(int length) {
    try {
      List<SliceBlockId> blocks = ExtentBlocks.wholeOnly(inode, chunks.extents(0), length);
      return blocks.size() == 1 ? store.cache().localCopy(blocks.get(0)) : null;
    } catch (ErrorCodeException e) {
      return null; // the reads will report the error
    }
  }

  @Override
  public boolean isInBucket() {
    return true;
  }

  @Override
  public void write(long offset, ByteBuffer src, long failuresSeen) throws IOException {
    writer.write(offset, src, WriteKind.PLAIN, null, failuresSeen);
  }

  @Override
  public void append(long offset, ByteBuffer src, AppendPart part, long failuresSeen)
      throws IOException {
    writer.write(offset, src, WriteKind.PLAIN, part, failuresSeen);
  }

  @Override
  public void setAppending(boolean isAppending) {
    written.setAppending(isAppending);
  }

  @Override
  public void onWritesReturned() {
    written.endOpenPart();
  }

  @Override
  public Attributes withAllAppends(AttributeSource committed) throws ErrorCodeException {
    return withUncommitted(
        () -> {
          Attributes fetched = committed.get();
          if (overlay.hasAppended()) {
            written.awaitAppendCommit(fetched.length());
          }
          return fetched;
        });
  }

  @Override
  public boolean hasAppendedPastEnd(long kernelLength) throws ErrorCodeException {
    return overlay.hasAppended()
        && overlay.appendsStart(kernelLength)
            > store.namespace().lastKnown(inode).lengthWithPending();
  }

  @CanIgnoreReturnValue
  @Override
  public boolean commitAppends(long end) throws IOException {
    if (!overlay.hasUncommittedAppends()) {
      return false;
    }
    Attributes committed = store.namespace().lastKnown(inode);
    long readableEnd = written.readableAppendsEnd(committed);
    if (end <= Math.max(committed.length(), readableEnd)
        || shownAppendsEnd(committed) > 0
        || (readableEnd > 0 && !written.hasUnacknowledged())) {
      return false;
    }
    writer.makeDurable();
    if (readableEnd == 0) {
      written.awaitCommitBriefly();
    }
    uploader.tryAnnounce();
    if (overlay.hasSealed()
        && written.readableAppendsEnd(store.namespace().lastKnown(inode)) == 0) {
      writer.drain();
    }
    return true;
  }

  @Override
  public void appendAfter(List<PendingWrite> marks) {
    written.appendAfter(marks);
  }

  @Override
  public void write(long offset, ByteBuffer src, WriteKind kind, long failuresSeen)
      throws IOException {
    writer.write(offset, src, kind, null, failuresSeen);
  }

  @Override
  public ServedData served() {
    return served;
  }

  @Override
  public void flush() throws IOException {
    writer.flush();
  }

  @Override
  public void makeDurable() throws IOException {
    writer.makeDurable();
  }

  /** Makes all writes durable, and returns {@link BlockSink#keepAppends}. */
  boolean flushForUnmount() throws IOException {
    writer.makeDurable();
    return uploader.keepAppends();
  }

  @Override
  public void markJournaled() throws IOException {
    uploader.tryAnnounce();
  }

  @Override
  public void drain() throws IOException {
    writer.drain();
  }

  @Override
  public boolean attachToCommit(SetAttributes.Builder set) {
    chunks.passGenerationTo(set::setGeneration);
    return written.attachToCommit(set.build());
  }

  @Override
  public Attributes setAttributes(SetAttributes.Builder set, AttributeSource action)
      throws IOException {
    boolean hasPendingAttributes = overlay.hasAttributes();
    boolean ofContent = set.hasLength() || set.hasMtime() || set.hasAtime();
    if (!hasPendingAttributes && !(ofContent && overlay.hasPending())) {
      return sendSetAttributes(set, action);
    }
    writer.makeDurable();
    Optional<Attributes> changed = uploader.change(set, action);
    if (changed.isPresent()) {
      return recordLength(set, changed.get());
    }
    if (set.hasLength()) {
      writer.drain();
    }
    return sendSetAttributes(set, action);
  }

  private Attributes sendSetAttributes(SetAttributes.Builder set, AttributeSource action)
      throws ErrorCodeException {
    chunks.passGenerationTo(set::setGeneration);
    return recordLength(set, action.get());
  }

  private Attributes recordLength(SetAttributes.Builder set, Attributes after) {
    if (set.hasLength()) {
      overlay.served().onChangedLocally(after);
      overlay.checksums().remove(set.getLength(), Long.MAX_VALUE);
      served.onEndsAt(set.getLength(), after.dataVersion());
    }
    return after;
  }

  @Override
  public Optional<Attributes> punchHole(long offset, long length) throws IOException {
    writer.makeDurable();
    writer.drain();
    Attributes after = store.namespace().freshAttributes(inode);
    long end = Math.min(offset + length, after.length());
    if (offset >= end) {
      return Optional.empty();
    }
    for (long at = offset; at < end; ) {
      CommitExtents.Builder holes = CommitExtents.newBuilder().setInode(inode.value());
      chunks.passGenerationTo(holes::setGeneration);
      for (int i = 0; i < HOLES_PER_REQUEST && at < end; i++) {
        int from = ChunkLayout.chunkOffset(at);
        int count = (int) Math.min(ChunkLayout.CHUNK_BYTES - from, end - at);
        holes.addChunks(
            ChunkExtents.newBuilder()
                .setIndex(ChunkLayout.chunkIndex(at))
                .addExtents(Extent.newBuilder().setChunkOffset(from).setLength(count)));
        at += count;
      }
      after = store.namespace().content().commit(holes);
      overlay.served().onChangedLocally(after);
    }
    long version = after.dataVersion();
    overlay.served().onServed(FileSpans.of(offset, end), WriteOrigin.zeros(version), version);
    overlay.checksums().remove(offset, end);
    chunks.invalidate();
    return Optional.of(after);
  }

  @Override
  public void changed() {
    chunks.invalidate();
  }

  @Override
  public void setBypassesJournal(boolean bypasses) {
    written.setBypassesJournal(bypasses);
  }

  @Override
  public BooleanSupplier journaled() {
    return written.journaled();
  }

  @Override
  public boolean isDirty() {
    return overlay.uncommitted() != null;
  }

  @Override
  public Attributes withUncommitted(AttributeSource committed) throws ErrorCodeException {
    written.awaitRecovered();
    awaitLateAppends();
    WriteOverlay.UncommittedChanges uncommitted = overlay.uncommitted();
    Attributes attributes = committed.get();
    if (uncommitted != null
        && (uploader.dropObsolete(attributes) || hasShrunk(uncommitted, attributes))) {
      return withUncommitted(committed);
    }
    return uncommitted == null
        ? attributes
        : attributes.withUncommitted(
            Math.max(lengthWithAppends(attributes), uncommitted.end()),
            uncommitted.mtime(),
            uncommitted.changed(),
            uncommitted.attributes());
  }

  private long lengthWithAppends(Attributes committed) {
    return overlay.hasAppended()
        ? overlay.lengthWithAppends(committed, committed.dataVersion() >= chunks.knownVersion())
        : committed.length();
  }

  /**
   * Settles the appends of dead writers from a lost session before the file's length is reported.
   * For example, a job that is restarted after a network partition resumes from the length that it
   * sees, so that length must not include appends that are about to be dropped.
   */
  private void awaitLateAppends() throws ErrorCodeException {
    if (!overlay.hasUncommittedAppends()
        || !written.hasUnacknowledged()
        || (store.meta().hasSession() && !written.hasLostSession())
        || !written.writers().areDead(true)) {
      return;
    }
    // Waiting for a session reveals whether the session of those appends has ended.
    var unused = store.meta().session();
    if (written.hasLostSession() && written.isWriteThrough() && written.hasOpenRequest()) {
      try {
        uploader.awaitCommitted();
      } catch (IOException e) {
        log.debug("the late appends of inode {} are not committed: {}", inode, e.getMessage());
      }
    }
  }

  /**
   * Returns whether the uncommitted data now ends before the end that the caller saw earlier. That
   * happens if a concurrent caller has dropped obsolete blocks, for example.
   */
  private boolean hasShrunk(WriteOverlay.UncommittedChanges earlier, Attributes committed) {
    if (earlier.end() <= committed.length()) {
      return false;
    }
    WriteOverlay.UncommittedChanges now = overlay.uncommitted();
    return now == null || now.end() < earlier.end();
  }

  /**
   * Waits until the sealed blocks are committed. If they were dropped, or are on a failed journal
   * disk, this method returns normally, because only the users of that file should get the error.
   */
  void awaitVisible() throws IOException {
    try {
      uploader.awaitCommitted();
    } catch (IOException e) {
      if (overlay.hasPending() && !written.hasLostBlocks()) {
        throw e;
      }
    }
  }

  /** Returns whether the file must be retained even when it is not open. */
  boolean hasPending() {
    return overlay.hasPending();
  }

  /**
   * Called after the last handle is closed. Data that is not durable is dropped, and the loss is
   * logged.
   */
  void abandon() {
    writer.abandon();
    blocks.onLastClose();
  }

  /** See {@link CachedBlockReader#renew}. */
  void renewReadAhead() {
    blocks.renew();
  }

  void flushOlderThan(Duration age) {
    writer.flushOlderThan(age);
    uploader.scheduleCommitIfDue(); // A commit that was due may have been skipped during a backoff.
  }

  @Override
  public long failures() {
    return written.failures();
  }

  @Override
  public boolean isCold() {
    return reader.isCold();
  }
}
