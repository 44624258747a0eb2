package io.curvefs.admin.dump;

import com.google.protobuf.ByteString;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectVersion;
import io.curvefs.objectstore.S3RequestOptions;
import io.curvefs.posix.BirthTimes;
import io.curvefs.posix.QuotaOwners;
import io.curvefs.proto.BucketOptions;
import io.curvefs.proto.Deleter;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileType;
import io.curvefs.proto.ImportRecord;
import io.curvefs.proto.ImportedObject;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.QuotaOwner;
import io.curvefs.proto.QuotaUse;
import io.curvefs.proto.SnapshotMark;
import io.curvefs.proto.SourceLocation;
import io.curvefs.proto.SourceUsers;
import io.curvefs.proto.Timestamp;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.ImportSources;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.HexFormat;
import java.util.List;
import java.util.regex.Pattern;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * Parses one line of a dump. Every method throws {@link IllegalArgumentException} with the reason
 * if the line is invalid. No side effects.
 */
final class DumpLineParser {
  private static final JsonMapper MAPPER = new JsonMapper();
  private static final long UNSIGNED_MAX = 0xFFFF_FFFFL;
  private static final Pattern TOKEN_ID = Pattern.compile("[0-9a-f]{1,16}");
  private static final Pattern MODE = Pattern.compile("[0-7]{1,4}");
  private static final Pattern SLICE = Pattern.compile("[0-7][0-9a-f]{15}");
  private static final Pattern TOKEN = Pattern.compile("[0-9a-f]{16}");

  private final JsonNode json;

  DumpLineParser(String text) {
    try {
      json = MAPPER.readTree(text);
    } catch (JacksonException e) {
      throw new IllegalArgumentException("invalid JSON", e);
    }
  }

  /** Parses an object within a line. */
  private DumpLineParser(JsonNode json) {
    this.json = json;
  }

  boolean is(String type) {
    return type.equals(json.path("type").stringValue(""));
  }

  long version() {
    return number("version", Long.MAX_VALUE);
  }

  DumpHeader header() {
    String uuid = text("uuid");
    ObjectKeys.prefix(uuid); // rejects an invalid UUID
    return new DumpHeader(
        text("name"),
        uuid,
        text("cluster"),
        time("time"),
        json.has("bucket") ? bucket() : null,
        (int) number("trash_seconds", Integer.MAX_VALUE),
        json.has("small_writes") && flag("small_writes"),
        json.has("backup_interval_seconds")
            ? (int) number("backup_interval_seconds", Integer.MAX_VALUE)
            : 0,
        (int) number("next_session", Integer.MAX_VALUE),
        json.has("release") ? matching(json.path("release"), "release", TOKEN) : null,
        json.path("sources").valueStream().map(each -> new DumpLineParser(each).source()).toList(),
        json.has("writeback_retention_seconds")
            ? Integer.valueOf((int) number("writeback_retention_seconds", Integer.MAX_VALUE))
            : null,
        json.has("tracks_reads") && flag("tracks_reads") ? Long.valueOf(0) : null,
        json.path("owner_quotas")
            .valueStream()
            .map(each -> new DumpLineParser(each).ownerQuota())
            .toList());
  }

  private QuotaUse ownerQuota() {
    QuotaUse.Builder limit = QuotaUse.newBuilder();
    limit
        .getOwnerBuilder()
        .setId((int) number("id", UNSIGNED_MAX))
        .setKind(
            switch (text("kind")) {
              case "default_user" -> QuotaOwner.Kind.DEFAULT_USER;
              case "user" -> QuotaOwner.Kind.USER;
              case "group" -> QuotaOwner.Kind.GROUP;
              default -> throw invalidValue("kind");
            });
    if (!QuotaOwners.canBeLimited(limit.getOwner())) {
      throw invalidValue("id");
    }
    limit
        .getQuotaBuilder()
        .setBytesMax(number("bytes", Long.MAX_VALUE))
        .setInodesMax(number("inodes", Long.MAX_VALUE));
    return limit.build();
  }

  private DumpHeader.DumpedBucket bucket() {
    return new DumpHeader.DumpedBucket(
        text("bucket"),
        text("endpoint"),
        text("region"),
        text("addressing_style").equals("virtual"),
        bucketOptions());
  }

  private BucketOptions bucketOptions() {
    boolean requesterPays = json.has("requester_pays") && flag("requester_pays");
    BucketOptions options =
        BucketOptions.newBuilder()
            .setSse(textOrEmpty("sse"))
            .setSseKmsKeyId(textOrEmpty("sse_kms_key_id"))
            .setStorageClass(textOrEmpty("storage_class"))
            .setRequesterPays(requesterPays)
            .setSdkClient(textOrEmpty("s3_client").equals("sdk"))
            .build();
    S3RequestOptions.requireValid(options);
    return options;
  }

  private DumpedSource source() {
    DumpedSource source =
        new DumpedSource(
            (int) number("id", Integer.MAX_VALUE),
            bucket(),
            text("prefix"),
            Arrays.stream(DumpedSource.CredentialKind.values())
                .filter(kind -> kind.text().equals(text("credentials")))
                .findAny()
                .orElseThrow(() -> invalidValue("credentials")),
            textOrEmpty("profile"),
            json.path("former_locations")
                .valueStream()
                .map(each -> new DumpLineParser(each).location())
                .toList(),
            json.has("token")
                ? Long.parseUnsignedLong(matching(json.path("token"), "token", TOKEN_ID), 16)
                : 0,
            SourceUsers.newBuilder()
                .addAllUids(ids("allowed_uids"))
                .addAllGids(ids("allowed_gids"))
                .build());
    if (!json.has("former_locations") && ImportSources.needsStoredId(source.toSource())) {
      throw new IllegalArgumentException("a source's id does not match its location");
    }
    return source;
  }

  private List<Integer> ids(String key) {
    return json.path(key).valueStream().map(id -> (int) number(id, key, 0xffff_ffffL)).toList();
  }

  private SourceLocation location() {
    return SourceLocation.newBuilder()
        .setBucket(text("bucket"))
        .setEndpoint(text("endpoint"))
        .build();
  }

  DumpTotals totals() {
    return new DumpTotals(
        number("lines", Long.MAX_VALUE),
        number("inodes", Long.MAX_VALUE),
        number("directories", Long.MAX_VALUE),
        number("files", Long.MAX_VALUE),
        number("length_bytes", Long.MAX_VALUE),
        text("sha256"));
  }

  DumpEntry entry() {
    String type = text("type");
    return switch (type) {
      case "link" -> new DumpEntry.HardLinkEntry(bytes("path"), bytes("target"));
      case "xattr" -> new DumpEntry.XattrEntry(bytes("path"), bytes("name"), bytes("value"));
      case "extents" -> new DumpEntry.ExtentsEntry(bytes("path"), pieces());
      default -> {
        FileType known = DumpTextCodec.type(type);
        if (known == null) {
          throw invalidValue("type");
        }
        yield new DumpEntry.InodeEntry(bytes("path"), inode(known));
      }
    };
  }

  private Inode inode(FileType type) {
    Inode.Builder inode =
        Inode.newBuilder()
            .setType(type)
            .setMode(Integer.parseInt(matching(json.path("mode"), "mode", MODE), 8))
            .setUid((int) number("uid", UNSIGNED_MAX))
            .setGid((int) number("gid", UNSIGNED_MAX))
            .setAtime(time("atime"))
            .setMtime(time("mtime"))
            .setCtime(time("ctime"))
            .setBirthNanos(json.has("btime") ? BirthTimes.nanos(time("btime")) : BirthTimes.UNKNOWN)
            .setNlink(json.has("links") ? (int) number("links", Integer.MAX_VALUE) : 1)
            .setRdev(json.has("rdev") ? (int) number("rdev", UNSIGNED_MAX) : 0);
    if (type == FileType.REGULAR) {
      inode.setLength(number("length_bytes", ChunkLayout.FILE_BYTES_MAX));
      if (json.has("pending")) {
        inode.addPending(new DumpLineParser(json.path("pending")).pendingMark());
      }
    }
    if (type == FileType.SYMLINK) {
      inode.setSymlinkTarget(bytes("target"));
    }
    if (json.has("removed")) {
      inode.getTrashedBuilder().setDeleter(new DumpLineParser(json.path("removed")).deleter());
    }
    InodeExtras extras = extras();
    return (extras.getSerializedSize() == 0 ? inode : inode.setExtras(extras)).build();
  }

  private InodeExtras extras() {
    InodeExtras.Builder extras =
        InodeExtras.newBuilder()
            .setAcl(base64("acl"))
            .setDefaultAcl(base64("default_acl"))
            .setCapability(base64("capability"));
    if (json.has("quota_bytes") || json.has("quota_inodes")) {
      extras
          .getQuotaBuilder()
          .setBytesMax(number("quota_bytes", Long.MAX_VALUE))
          .setInodesMax(number("quota_inodes", Long.MAX_VALUE));
    }
    if (json.has("quota_snapshot_bytes")) {
      extras.getQuotaBuilder().setSnapshotBytesMax(number("quota_snapshot_bytes", Long.MAX_VALUE));
    }
    if (json.has("writeback")) {
      extras.setWriteback(flag("writeback"));
    }
    if (json.has("trash_seconds")) {
      extras.setTrashSeconds((int) number("trash_seconds", Integer.MAX_VALUE));
    }
    for (JsonNode span : json.path("promised")) {
      long begin = number(span.path(0), "promised", ChunkLayout.FILE_BYTES_MAX);
      long length = number(span.path(1), "promised", ChunkLayout.FILE_BYTES_MAX - begin);
      extras.addPreallocatedBuilder().setBegin(begin).setEnd(begin + length);
    }
    if (json.has("imported")) {
      extras.setImported(new DumpLineParser(json.path("imported")).importRecord());
    }
    if (json.has("snapshot")) {
      extras.setSnapshot(new DumpLineParser(json.path("snapshot")).snapshotMark());
    }
    return extras.build();
  }

  private Deleter deleter() {
    Deleter.Builder deleter = Deleter.newBuilder().setHost(text("host")).setJob(text("job"));
    return (json.has("uid") ? deleter.setUid((int) number("uid", UNSIGNED_MAX)) : deleter).build();
  }

  private PendingWrite pendingMark() {
    return PendingWrite.newBuilder()
        .setSequence(1)
        .setLength(number("length_bytes", ChunkLayout.FILE_BYTES_MAX))
        .setHost(text("host"))
        .setMountPoint(text("mount_point"))
        .build();
  }

  private SnapshotMark snapshotMark() {
    SnapshotMark.Builder mark = SnapshotMark.newBuilder();
    if (json.has("name")) {
      mark.getInfoBuilder()
          .setName(bytes("name"))
          .setTime(time("time"))
          .setCreator((int) number("creator_uid", UNSIGNED_MAX))
          .setFiles(number("files", Long.MAX_VALUE))
          .setDirectories(number("directories", Long.MAX_VALUE))
          .setBytes(number("length_bytes", Long.MAX_VALUE))
          .setCharged(json.has("charged") && flag("charged"));
      for (JsonNode omitted : json.path("omitted")) {
        mark.getInfoBuilder().addOmitted(new DumpLineParser(omitted).bytes("path"));
      }
    }
    return mark.build();
  }

  private ImportRecord importRecord() {
    return ImportRecord.newBuilder()
        .setKeyHash(hash("key_hash"))
        .setVersionHash(hash("version_hash"))
        .setModified(flag("modified"))
        .setMaterialized(flag("materialized"))
        .build();
  }

  private ImportedObject importedObject(int sliceLength) {
    long size = number("size_bytes", ChunkLayout.FILE_BYTES_MAX);
    String etag = text("etag");
    if (!ObjectVersion.isUsableEtag(etag)) {
      throw invalidValue("etag");
    }
    return ImportedObject.newBuilder()
        .setSource((int) number("source", Integer.MAX_VALUE))
        .setKey(text("key"))
        .setSize(size)
        .setEtag(etag)
        .setVersionId(textOrEmpty("version_id"))
        .setOffset(number("offset_bytes", size - sliceLength))
        .build();
  }

  private List<DumpEntry.ChunkExtent> pieces() {
    String key = "extents";
    List<DumpEntry.ChunkExtent> pieces = new ArrayList<>();
    for (JsonNode piece : json.path(key)) {
      long offset = number(piece.path(0), key, ChunkLayout.FILE_BYTES_MAX);
      int chunkOffset = ChunkLayout.chunkOffset(offset);
      int length = (int) number(piece.path(1), key, ChunkLayout.CHUNK_BYTES - chunkOffset);
      long slice = HexFormat.fromHexDigitsToLong(matching(piece.path(2), key, SLICE));
      int sliceLength = (int) number(piece.path(4), key, ChunkLayout.CHUNK_BYTES);
      int sliceOffset = (int) number(piece.path(3), key, sliceLength - length);
      if (length == 0 || slice == 0) {
        throw invalidValue(key);
      }
      Extent.Builder extent =
          Extent.newBuilder()
              .setChunkOffset(chunkOffset)
              .setLength(length)
              .setSlice(slice)
              .setSliceOffset(sliceOffset)
              .setSliceLength(sliceLength);
      if (piece.has(5)) {
        extent.setImported(new DumpLineParser(piece.path(5)).importedObject(sliceLength));
      }
      pieces.add(new DumpEntry.ChunkExtent(ChunkLayout.chunkIndex(offset), extent.build()));
    }
    if (pieces.isEmpty() || pieces.size() > DumpEntry.ExtentsEntry.PIECES_MAX) {
      throw invalidValue(key);
    }
    return pieces;
  }

  private String text(String key) {
    JsonNode value = json.path(key);
    if (!value.isString()) {
      throw invalidValue(key);
    }
    return value.stringValue();
  }

  private String textOrEmpty(String key) {
    return json.has(key) ? text(key) : "";
  }

  private static String matching(JsonNode value, String key, Pattern form) {
    if (!value.isString() || !form.matcher(value.stringValue()).matches()) {
      throw invalidValue(key);
    }
    return value.stringValue();
  }

  private long hash(String key) {
    return HexFormat.fromHexDigitsToLong(matching(json.path(key), key, TOKEN));
  }

  private boolean flag(String key) {
    if (!json.path(key).isBoolean()) {
      throw invalidValue(key);
    }
    return json.path(key).booleanValue();
  }

  private ByteString bytes(String key) {
    return DumpTextCodec.bytes(text(key));
  }

  /** Decodes a base64 value; empty if the key is absent. */
  private ByteString base64(String key) {
    try {
      return ByteString.copyFrom(Base64.getDecoder().decode(textOrEmpty(key)));
    } catch (IllegalArgumentException e) {
      throw new IllegalArgumentException("'" + key + "' is not valid base64", e);
    }
  }

  private Timestamp time(String key) {
    Timestamp time = DumpTextCodec.time(text(key));
    if (time == null) {
      throw invalidValue(key);
    }
    return time;
  }

  private long number(String key, long max) {
    return number(json.path(key), key, max);
  }

  private static long number(JsonNode value, String key, long max) {
    if (!(value.isInt() || value.isLong()) || value.longValue() < 0 || value.longValue() > max) {
      throw invalidValue(key);
    }
    return value.longValue();
  }

  private static IllegalArgumentException invalidValue(String key) {
    return new IllegalArgumentException("'" + key + "' is missing or has no valid value");
  }
}
