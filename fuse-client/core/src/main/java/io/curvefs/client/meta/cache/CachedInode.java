package io.curvefs.client.meta.cache;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.table.RecordReader;
import io.curvefs.client.meta.table.RecordWriter;
import io.curvefs.id.InodeId;
import io.curvefs.posix.BirthTimes;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.FileType;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.SnapshotMark;
import io.curvefs.proto.Timestamp;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;

/** The cached attributes of an inode, and the first chunks of the same version. */
final class CachedInode extends CachedValue {
  static final long NOT_REQUESTED = -1;

  private static final byte[] NO_CHUNKS = {};

  /** A version is usually a little above its generation shifted by this many bits. */
  private static final int GENERATION_SHIFT = 20;

  long version;

  /** See {@link InodeCache#currentSequence}; negative unless requested by id or name. */
  long requestSequence;

  /** The sequence number when the attributes were cached. */
  long cachedSequence;

  /** The epoch of the lease that covers the chunks, or 0. */
  int chunksEpoch;

  /** When the chunks were requested, on the lease clock. Only set with {@code open_cache}. */
  long chunksRequestedAt;

  private byte[] attributes;
  private byte[] chunks = NO_CHUNKS;

  CachedInode(Attributes of) {
    version = of.version();
    attributes = encodeAttributes(of);
  }

  CachedInode(byte[] record) {
    RecordReader in = new RecordReader(record);
    readExpiry(in);
    version = in.unsigned();
    cachedSequence = in.unsigned();
    long delay = in.unsigned();
    requestSequence = delay == 0 ? NOT_REQUESTED : cachedSequence - delay;
    attributes = in.bytes();
    if (in.hasMore()) {
      chunksEpoch = (int) in.unsigned();
      chunksRequestedAt = in.signed();
      chunks = in.bytes();
    }
  }

  byte[] encode() {
    RecordWriter out =
        writeExpiry()
            .unsigned(version)
            .unsigned(cachedSequence)
            .unsigned(requestSequence < 0 ? 0 : cachedSequence - requestSequence)
            .bytes(attributes);
    if (hasChunks()) {
      out.unsigned(chunksEpoch).signed(chunksRequestedAt).bytes(chunks);
    }
    return out.toBytes();
  }

  /** Encodes most fields as the difference from another field that usually has a similar value. */
  private static byte[] encodeAttributes(Attributes of) {
    RecordWriter out =
        new RecordWriter()
            .signed(of.type() == FileType.UNRECOGNIZED ? -1 : of.type().getNumber())
            .unsigned(Integer.toUnsignedLong(of.mode()))
            .unsigned(Integer.toUnsignedLong(of.uid()))
            .unsigned(Integer.toUnsignedLong(of.gid()))
            .unsigned(Integer.toUnsignedLong(of.nlink()))
            .unsigned(of.length())
            .signed(of.mtimeSeconds())
            .signed(of.mtimeNanos())
            .signed(of.atimeSeconds() - of.mtimeSeconds())
            .signed(of.atimeNanos() - of.mtimeNanos())
            .signed(of.ctimeSeconds() - of.mtimeSeconds())
            .signed(of.ctimeNanos() - of.mtimeNanos())
            .unsigned(encodeBirth(of))
            .signed(of.dataVersion() - of.version())
            .signed(of.allocated() - of.length())
            .signed(of.generation() - (of.version() >>> GENERATION_SHIFT));
    // Only commands need an import record, and they read it from the metaserver.
    InodeExtras extras =
        of.extras().hasImported() ? of.extras().toBuilder().clearImported().build() : of.extras();
    if (extras.hasSnapshot()) { // likewise for the contents of the mark
      extras = extras.toBuilder().setSnapshot(SnapshotMark.getDefaultInstance()).build();
    }
    if (of.rdev() != 0
        || !of.symlinkTarget().isEmpty()
        || of.parent() != 0
        || !of.poolSet().isEmpty()
        || extras.getSerializedSize() > 0
        || !of.pending().isEmpty()) {
      out.signed(of.rdev())
          .bytes(of.symlinkTarget().toByteArray())
          .unsigned(of.parent())
          .bytes(of.poolSet().getBytes(StandardCharsets.UTF_8))
          .bytes(extras.toByteArray());
      of.pending().forEach(mark -> out.bytes(mark.toByteArray()));
    }
    return out.toBytes();
  }

  /** Returns 0 if it is unknown, and otherwise one more than the bits that differ from ctime. */
  private static long encodeBirth(Attributes of) {
    return of.birthNanos() == BirthTimes.UNKNOWN
        ? 0
        : (of.birthNanos() ^ BirthTimes.nanos(of.ctimeSeconds(), of.ctimeNanos())) + 1;
  }

  Attributes attributes(InodeId id) {
    RecordReader in = new RecordReader(attributes);
    FileType type =
        Objects.requireNonNullElse(FileType.forNumber((int) in.signed()), FileType.UNRECOGNIZED);
    int mode = (int) in.unsigned();
    int uid = (int) in.unsigned();
    int gid = (int) in.unsigned();
    int nlink = (int) in.unsigned();
    long length = in.unsigned();
    long mtimeSeconds = in.signed();
    int mtimeNanos = (int) in.signed();
    long atimeSeconds = mtimeSeconds + in.signed();
    int atimeNanos = mtimeNanos + (int) in.signed();
    long ctimeSeconds = mtimeSeconds + in.signed();
    int ctimeNanos = mtimeNanos + (int) in.signed();
    long birth = in.unsigned();
    long birthNanos =
        birth == 0 ? BirthTimes.UNKNOWN : (birth - 1) ^ BirthTimes.nanos(ctimeSeconds, ctimeNanos);
    long dataVersion = version + in.signed();
    long allocated = length + in.signed();
    int generation = (int) ((version >>> GENERATION_SHIFT) + in.signed());
    boolean hasRareFields = in.hasMore();
    int rdev = hasRareFields ? (int) in.signed() : 0;
    ByteString symlinkTarget = hasRareFields ? ByteString.copyFrom(in.bytes()) : ByteString.EMPTY;
    long parent = hasRareFields ? in.unsigned() : 0;
    String poolSet = hasRareFields ? new String(in.bytes(), StandardCharsets.UTF_8) : "";
    InodeExtras extras = hasRareFields ? extras(in.bytes()) : InodeExtras.getDefaultInstance();
    return new Attributes(
        id,
        type,
        mode,
        uid,
        gid,
        nlink,
        length,
        atimeSeconds,
        atimeNanos,
        mtimeSeconds,
        mtimeNanos,
        ctimeSeconds,
        ctimeNanos,
        birthNanos,
        rdev,
        symlinkTarget,
        parent,
        version,
        dataVersion,
        dataVersion - 1,
        allocated,
        poolSet,
        generation,
        extras,
        in.hasMore() ? pending(in) : List.of());
  }

  private static List<PendingWrite> pending(RecordReader in) {
    List<PendingWrite> marks = new ArrayList<>();
    try {
      while (in.hasMore()) {
        marks.add(PendingWrite.parseFrom(in.bytes()));
      }
    } catch (InvalidProtocolBufferException e) {
      throw new IllegalStateException("written by this process", e);
    }
    return List.copyOf(marks);
  }

  private static InodeExtras extras(byte[] encoded) {
    try {
      return encoded.length == 0
          ? InodeExtras.getDefaultInstance()
          : InodeExtras.parseFrom(encoded);
    } catch (InvalidProtocolBufferException e) {
      throw new IllegalStateException("written by this process", e);
    }
  }

  boolean hasLostLease(int currentEpoch) {
    return isEarlier(epoch, currentEpoch) || isEarlier(chunksEpoch, currentEpoch);
  }

  void revalidate(long currentVersion, int currentEpoch) {
    if (version == currentVersion) {
      epoch = isEarlier(epoch, currentEpoch) ? currentEpoch : epoch;
      chunksEpoch = isEarlier(chunksEpoch, currentEpoch) ? currentEpoch : chunksEpoch;
    }
  }

  /** Applies a read, unless the attributes are of a later change, which may have set the atime. */
  boolean tryApplyRead(InodeId id, Timestamp time) {
    Attributes known = attributes(id);
    boolean isChangedLater =
        known.ctimeSeconds() != time.getSeconds()
            ? known.ctimeSeconds() > time.getSeconds()
            : known.ctimeNanos() > time.getNanos();
    if (isChangedLater || known.atimeSeconds() >= time.getSeconds()) {
      return false;
    }
    attributes = encodeAttributes(known.withAtime(time.getSeconds()));
    return true;
  }

  boolean hasChunks() {
    return chunks.length > 0;
  }

  FileChunks chunks(FirstChunksCodec codec) {
    return codec.decode(chunks);
  }

  void setChunks(FirstChunksCodec codec, FileChunks first, long requestedAt) {
    chunks = codec.encode(first);
    chunksRequestedAt = requestedAt;
  }

  void clearChunks() {
    chunks = NO_CHUNKS;
  }

  /**
   * Merges a later response into this value. Attributes requested after the others were cached win,
   * even if their version is lower, as after a restore from a backup. Otherwise the higher version
   * wins, and the later response wins a tie. Chunks are kept only with their own version.
   */
  CachedInode merge(CachedInode later) {
    boolean staysCurrent =
        requestSequence >= later.cachedSequence
            || (later.requestSequence < cachedSequence && version > later.version);
    CachedInode newest = staysCurrent ? this : later;
    if (version == later.version) {
      CachedInode source = later.hasChunks() ? later : this;
      newest.chunks = source.chunks;
      newest.chunksEpoch = source.chunksEpoch;
      newest.chunksRequestedAt = source.chunksRequestedAt;
    }
    return newest;
  }
}
