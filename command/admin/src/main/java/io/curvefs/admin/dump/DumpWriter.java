package io.curvefs.admin.dump;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.posix.Acl;
import io.curvefs.posix.BirthTimes;
import io.curvefs.posix.QuotaOwners;
import io.curvefs.proto.Deleter;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileType;
import io.curvefs.proto.ImportRecord;
import io.curvefs.proto.ImportedObject;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.QuotaUse;
import io.curvefs.proto.SnapshotInfo;
import io.curvefs.proto.SnapshotMark;
import io.curvefs.proto.SourceLocation;
import io.curvefs.slice.ImportSources;
import io.curvefs.slice.PendingWrites;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.HexFormat;
import java.util.List;
import java.util.StringJoiner;
import java.util.function.Function;

/**
 * Writes the lines of a dump. Generates the JSON itself, so the same tree yields the same bytes
 * regardless of library versions. Not thread-safe.
 */
public final class DumpWriter {
  private static final int BUFFER_BYTES = 1 << 16;
  private static final HexFormat HEX = HexFormat.of();

  private final OutputStream out;
  private final DumpTotals.TotalsAccumulator counter = new DumpTotals.TotalsAccumulator();

  /**
   * Writes the header line.
   *
   * @param out the output, which the caller must close
   */
  public DumpWriter(OutputStream out, DumpHeader header) throws IOException {
    this.out = new BufferedOutputStream(out, BUFFER_BYTES);
    JsonLineBuilder line =
        new JsonLineBuilder("curvefs_dump")
            .raw("version", DumpHeader.VERSION_MAX)
            .text("name", header.name())
            .text("uuid", header.uuid())
            .text("cluster", header.cluster())
            .text("time", DumpTextCodec.of(header.time()));
    DumpHeader.DumpedBucket bucket = header.bucket();
    if (bucket != null) {
      addBucket(line, bucket);
    }
    line.raw("trash_seconds", header.trashSeconds()).raw("next_session", header.nextSession());
    if (header.smallWrites()) {
      line.raw("small_writes", true);
    }
    if (header.backupIntervalSeconds() > 0) {
      line.raw("backup_interval_seconds", header.backupIntervalSeconds());
    }
    if (header.writebackRetentionSeconds() != null) {
      line.raw("writeback_retention_seconds", header.writebackRetentionSeconds());
    }
    if (header.readsTrackedSince() != null) {
      line.raw("tracks_reads", true);
    }
    if (header.release() != null) {
      line.text("release", header.release());
    }
    if (!header.sources().isEmpty()) {
      line.raw("sources", array(header.sources(), DumpWriter::source));
    }
    if (!header.ownerQuotas().isEmpty()) {
      line.raw("owner_quotas", array(header.ownerQuotas(), DumpWriter::ownerQuota));
    }
    counter.add(write(line));
  }

  private static JsonLineBuilder ownerQuota(QuotaUse limit) {
    return new JsonLineBuilder()
        .text("kind", QuotaOwners.kindName(limit.getOwner()))
        .raw("id", Integer.toUnsignedLong(limit.getOwner().getId()))
        .raw("bytes", limit.getQuota().getBytesMax())
        .raw("inodes", limit.getQuota().getInodesMax());
  }

  private static void addBucket(JsonLineBuilder line, DumpHeader.DumpedBucket bucket) {
    line.text("bucket", bucket.name())
        .text("endpoint", bucket.endpoint())
        .text("region", bucket.region())
        .text("addressing_style", bucket.virtualHost() ? "virtual" : "path");
    if (bucket.hasOptions()) {
      line.text("sse", bucket.options().getSse())
          .text("sse_kms_key_id", bucket.options().getSseKmsKeyId())
          .text("storage_class", bucket.options().getStorageClass())
          .raw("requester_pays", bucket.options().getRequesterPays());
      if (bucket.options().getSdkClient()) {
        line.text("s3_client", "sdk");
      }
    }
  }

  private static JsonLineBuilder source(DumpedSource source) {
    JsonLineBuilder json = new JsonLineBuilder().raw("id", source.id());
    addBucket(json, source.bucket());
    if (!source.profile().isEmpty()) {
      json.text("profile", source.profile());
    }
    if (ImportSources.needsStoredId(source.toSource())) {
      json.raw("former_locations", array(source.formerLocations(), DumpWriter::location));
    }
    if (source.token() != 0) {
      json.text("token", Long.toHexString(source.token()));
    }
    if (source.toSource().hasUsers()) {
      json.raw("allowed_uids", array(source.users().getUidsList(), Integer::toUnsignedLong));
      json.raw("allowed_gids", array(source.users().getGidsList(), Integer::toUnsignedLong));
    }
    return json.text("prefix", source.prefix()).text("credentials", source.credentials().text());
  }

  private static JsonLineBuilder location(SourceLocation location) {
    return new JsonLineBuilder()
        .text("bucket", location.getBucket())
        .text("endpoint", location.getEndpoint());
  }

  public void add(DumpEntry entry) throws IOException {
    counter.add(write(line(entry)));
    counter.add(entry);
  }

  /** Writes the trailer and flushes the output. */
  public DumpTotals end() throws IOException {
    DumpTotals totals = counter.totals();
    write(
        new JsonLineBuilder("end")
            .raw("lines", totals.lines())
            .raw("inodes", totals.inodes())
            .raw("directories", totals.directories())
            .raw("files", totals.files())
            .raw("length_bytes", totals.lengthBytes())
            .text("sha256", totals.sha256()));
    out.flush();
    return totals;
  }

  @CanIgnoreReturnValue
  private String write(JsonLineBuilder line) throws IOException {
    String text = line.toString();
    out.write(text.getBytes(StandardCharsets.UTF_8));
    out.write('\n');
    return text;
  }

  private static JsonLineBuilder line(DumpEntry entry) {
    if (entry instanceof DumpEntry.InodeEntry node) {
      return node(node.path(), node.inode());
    }
    if (entry instanceof DumpEntry.HardLinkEntry link) {
      return new JsonLineBuilder("link").bytes("path", link.path()).bytes("target", link.target());
    }
    if (entry instanceof DumpEntry.XattrEntry xattr) {
      return new JsonLineBuilder("xattr")
          .bytes("path", xattr.path())
          .bytes("name", xattr.name())
          .bytes("value", xattr.value());
    }
    return new JsonLineBuilder("extents")
        .bytes("path", entry.path())
        .raw("extents", array(((DumpEntry.ExtentsEntry) entry).pieces(), DumpWriter::piece));
  }

  private static JsonLineBuilder node(ByteString path, Inode inode) {
    String octal = Integer.toOctalString(inode.getMode());
    JsonLineBuilder line =
        new JsonLineBuilder(DumpTextCodec.of(inode.getType()))
            .bytes("path", path)
            .text("mode", "0".repeat(Math.max(0, 4 - octal.length())) + octal)
            .raw("uid", Integer.toUnsignedLong(inode.getUid()))
            .raw("gid", Integer.toUnsignedLong(inode.getGid()))
            .text("atime", DumpTextCodec.of(inode.getAtime()))
            .text("mtime", DumpTextCodec.of(inode.getMtime()))
            .text("ctime", DumpTextCodec.of(inode.getCtime()));
    if (inode.getBirthNanos() != BirthTimes.UNKNOWN) {
      line.text("btime", DumpTextCodec.of(BirthTimes.time(inode.getBirthNanos())));
    }
    if (inode.getType() != FileType.DIRECTORY && inode.getNlink() > 1) {
      line.raw("links", inode.getNlink());
    }
    if (inode.getType() == FileType.REGULAR) {
      line.raw("length_bytes", inode.getLength());
    }
    if (inode.getPendingCount() > 0) {
      PendingWrite mark = PendingWrites.withLostMark(inode).getPending(0);
      line.raw(
          "pending",
          new JsonLineBuilder()
              .raw("length_bytes", mark.getLength())
              .text("host", mark.getHost())
              .text("mount_point", mark.getMountPoint()));
    }
    if (inode.hasTrashed()) {
      line.raw("removed", deleter(inode.getTrashed().getDeleter()));
    }
    if (inode.getType() == FileType.SYMLINK) {
      line.bytes("target", inode.getSymlinkTarget());
    }
    if (inode.getRdev() != 0) {
      line.raw("rdev", Integer.toUnsignedLong(inode.getRdev()));
    }
    addExtras(line, inode.getExtras(), inode.getMode());
    return line;
  }

  private static JsonLineBuilder deleter(Deleter deleter) {
    JsonLineBuilder json = new JsonLineBuilder();
    if (deleter.hasUid()) {
      json.raw("uid", Integer.toUnsignedLong(deleter.getUid()));
    }
    return json.text("host", deleter.getHost()).text("job", deleter.getJob());
  }

  private static void addExtras(JsonLineBuilder line, InodeExtras extras, int mode) {
    if (!extras.getAcl().isEmpty()) {
      line.base64("acl", new Acl(extras.getAcl()).withMode(mode).bytes());
    }
    if (!extras.getDefaultAcl().isEmpty()) {
      line.base64("default_acl", extras.getDefaultAcl());
    }
    if (!extras.getCapability().isEmpty()) {
      line.base64("capability", extras.getCapability());
    }
    if (extras.hasQuota()) {
      line.raw("quota_bytes", extras.getQuota().getBytesMax())
          .raw("quota_inodes", extras.getQuota().getInodesMax());
      if (extras.getQuota().hasSnapshotBytesMax()) {
        line.raw("quota_snapshot_bytes", extras.getQuota().getSnapshotBytesMax());
      }
    }
    if (extras.hasWriteback()) {
      line.raw("writeback", extras.getWriteback());
    }
    if (extras.hasTrashSeconds()) {
      line.raw("trash_seconds", extras.getTrashSeconds());
    }
    if (extras.getPreallocatedCount() > 0) {
      line.raw(
          "promised",
          array(
              extras.getPreallocatedList(),
              span -> "[" + span.getBegin() + "," + (span.getEnd() - span.getBegin()) + "]"));
    }
    if (extras.hasImported()) {
      ImportRecord record = extras.getImported();
      line.raw(
          "imported",
          new JsonLineBuilder()
              .text("key_hash", HEX.toHexDigits(record.getKeyHash()))
              .text("version_hash", HEX.toHexDigits(record.getVersionHash()))
              .raw("modified", record.getModified())
              .raw("materialized", record.getMaterialized()));
    }
    if (extras.hasSnapshot()) {
      line.raw("snapshot", snapshot(extras.getSnapshot()));
    }
  }

  /** Omits the source's id and versions, which a load does not preserve. */
  private static JsonLineBuilder snapshot(SnapshotMark mark) {
    if (!mark.hasInfo()) {
      return new JsonLineBuilder();
    }
    SnapshotInfo info = mark.getInfo();
    JsonLineBuilder line =
        new JsonLineBuilder()
            .bytes("name", info.getName())
            .text("time", DumpTextCodec.of(info.getTime()))
            .raw("creator_uid", Integer.toUnsignedLong(info.getCreator()))
            .raw("files", info.getFiles())
            .raw("directories", info.getDirectories())
            .raw("length_bytes", info.getBytes());
    if (info.getOmittedCount() > 0) {
      line.raw(
          "omitted",
          array(info.getOmittedList(), path -> new JsonLineBuilder().bytes("path", path)));
    }
    return info.getCharged() ? line.raw("charged", true) : line;
  }

  /** Joins the string forms of the converted elements, which must be valid JSON. */
  private static <T> StringJoiner array(List<T> elements, Function<T, Object> toJson) {
    StringJoiner all = new StringJoiner(",", "[", "]");
    elements.forEach(element -> all.add(toJson.apply(element).toString()));
    return all;
  }

  private static StringJoiner piece(DumpEntry.ChunkExtent piece) {
    Extent extent = piece.extent();
    StringJoiner fields =
        new StringJoiner(",", "[", "]")
            .add(Long.toString(piece.offset()))
            .add(Integer.toString(extent.getLength()))
            .add('"' + HEX.toHexDigits(extent.getSlice()) + '"')
            .add(Integer.toString(extent.getSliceOffset()))
            .add(Integer.toString(extent.getSliceLength()));
    if (extent.hasImported()) {
      fields.add(importedObject(extent.getImported()).toString());
    }
    return fields;
  }

  private static JsonLineBuilder importedObject(ImportedObject object) {
    JsonLineBuilder json =
        new JsonLineBuilder()
            .raw("source", object.getSource())
            .text("key", object.getKey())
            .raw("size_bytes", object.getSize())
            .text("etag", object.getEtag());
    if (!object.getVersionId().isEmpty()) {
      json.text("version_id", object.getVersionId());
    }
    return json.raw("offset_bytes", object.getOffset());
  }

  /** Builds a line, or an object within a line. */
  private static final class JsonLineBuilder {
    private final StringBuilder json = new StringBuilder(256).append('{');

    JsonLineBuilder() {}

    JsonLineBuilder(String type) {
      text("type", type);
    }

    @Override
    public String toString() {
      return json + "}";
    }

    /**
     * Appends a member without quoting.
     *
     * @param value an object whose string form is valid JSON
     */
    @CanIgnoreReturnValue
    JsonLineBuilder raw(String key, Object value) {
      json.append(json.length() == 1 ? "\"" : ",\"").append(key).append("\":").append(value);
      return this;
    }

    @CanIgnoreReturnValue
    JsonLineBuilder bytes(String key, ByteString value) {
      return text(key, DumpTextCodec.of(value));
    }

    void base64(String key, ByteString value) {
      text(key, Base64.getEncoder().encodeToString(value.toByteArray()));
    }

    @CanIgnoreReturnValue
    JsonLineBuilder text(String key, String value) {
      raw(key, '"');
      for (int i = 0; i < value.length(); ) {
        int point = value.codePointAt(i);
        i += Character.charCount(point);
        if (point == '"' || point == '\\') {
          json.append('\\').append((char) point);
        } else if (isUnsafe(point)) {
          json.append("\\u").append(HEX.toHexDigits((char) point));
        } else {
          json.appendCodePoint(point);
        }
      }
      json.append('"');
      return this;
    }

    /**
     * Returns whether a character must be escaped: control characters, line separators, and
     * surrogates, which UTF-8 cannot encode.
     */
    private static boolean isUnsafe(int point) {
      return Character.isISOControl(point)
          || point == 0x2028
          || point == 0x2029
          || (point >= Character.MIN_SURROGATE && point <= Character.MAX_SURROGATE);
    }
  }
}
