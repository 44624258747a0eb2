package io.curvefs.client.meta;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.WireFormat;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.Timestamp;
import java.io.IOException;
import java.util.List;
import java.util.stream.Stream;

/**
 * Decodes attributes directly from a serialized {@link Inode}. A listing contains thousands of
 * inodes, and building the messages first takes several times as long. Not thread-safe.
 */
public final class InodeDecoder {
  private final CodedInputStream in;
  private long id;
  private FileType type = FileType.FILE_TYPE_UNKNOWN;
  private int mode;
  private int uid;
  private int gid;
  private int nlink;
  private long length;
  private final DecodedTimestamp atime = new DecodedTimestamp();
  private final DecodedTimestamp mtime = new DecodedTimestamp();
  private final DecodedTimestamp ctime = new DecodedTimestamp();
  private long birthNanos;
  private int rdev;
  private ByteString symlinkTarget = ByteString.EMPTY;
  private long parent;
  private long version;
  private long dataVersion;
  private long allocated;
  private String poolSet = "";
  private int generation;
  private InodeExtras extras = InodeExtras.getDefaultInstance();
  private List<PendingWrite> pending = List.of();

  private static final class DecodedTimestamp {
    long seconds;
    int nanos;
  }

  private InodeDecoder(ByteString inode) {
    this.in = inode.newCodedInput();
  }

  /** Equivalent to parsing the bytes and calling {@link Attributes#of}. */
  public static Attributes attributes(ByteString inode) {
    InodeDecoder read = new InodeDecoder(inode);
    try {
      for (int tag = read.in.readTag(); tag != 0; tag = read.in.readTag()) {
        read.field(tag);
      }
    } catch (IOException e) {
      throw new IllegalArgumentException("not an inode", e);
    }
    return read.attributes();
  }

  private void field(int tag) throws IOException {
    switch (WireFormat.getTagFieldNumber(tag)) {
      case Inode.ID_FIELD_NUMBER -> id = in.readUInt64();
      case Inode.TYPE_FIELD_NUMBER -> {
        FileType known = FileType.forNumber(in.readEnum());
        type = known == null ? FileType.UNRECOGNIZED : known;
      }
      case Inode.MODE_FIELD_NUMBER -> mode = in.readUInt32();
      case Inode.UID_FIELD_NUMBER -> uid = in.readUInt32();
      case Inode.GID_FIELD_NUMBER -> gid = in.readUInt32();
      case Inode.NLINK_FIELD_NUMBER -> nlink = in.readUInt32();
      case Inode.LENGTH_FIELD_NUMBER -> length = in.readUInt64();
      case Inode.ATIME_FIELD_NUMBER -> read(atime);
      case Inode.MTIME_FIELD_NUMBER -> read(mtime);
      case Inode.CTIME_FIELD_NUMBER -> read(ctime);
      case Inode.BIRTH_NANOS_FIELD_NUMBER -> birthNanos = in.readSFixed64();
      case Inode.RDEV_FIELD_NUMBER -> rdev = in.readUInt32();
      case Inode.SYMLINK_TARGET_FIELD_NUMBER -> symlinkTarget = in.readBytes();
      case Inode.PARENT_FIELD_NUMBER -> parent = in.readUInt64();
      case Inode.VERSION_FIELD_NUMBER -> version = in.readUInt64();
      case Inode.DATA_VERSION_FIELD_NUMBER -> dataVersion = in.readUInt64();
      case Inode.ALLOCATED_FIELD_NUMBER -> allocated = in.readUInt64();
      case Inode.POOL_SET_FIELD_NUMBER -> poolSet = in.readStringRequireUtf8();
      case Inode.GENERATION_FIELD_NUMBER -> generation = in.readUInt32();
      case Inode.EXTRAS_FIELD_NUMBER -> extras = InodeExtras.parseFrom(in.readBytes());
      case Inode.PENDING_FIELD_NUMBER ->
          pending =
              Stream.concat(pending.stream(), Stream.of(PendingWrite.parseFrom(in.readBytes())))
                  .toList();
      default -> in.skipField(tag);
    }
  }

  private void read(DecodedTimestamp time) throws IOException {
    int outer = in.pushLimit(in.readRawVarint32());
    for (int tag = in.readTag(); tag != 0; tag = in.readTag()) {
      switch (WireFormat.getTagFieldNumber(tag)) {
        case Timestamp.SECONDS_FIELD_NUMBER -> time.seconds = in.readSInt64();
        case Timestamp.NANOS_FIELD_NUMBER -> time.nanos = in.readUInt32();
        default -> in.skipField(tag);
      }
    }
    in.popLimit(outer);
  }

  private Attributes attributes() {
    return new Attributes(
        new InodeId(id),
        type,
        mode,
        uid,
        gid,
        nlink,
        length,
        atime.seconds,
        atime.nanos,
        mtime.seconds,
        mtime.nanos,
        ctime.seconds,
        ctime.nanos,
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
        pending);
  }
}
