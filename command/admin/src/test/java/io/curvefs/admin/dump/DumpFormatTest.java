package io.curvefs.admin.dump;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_16;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.id.SliceId;
import io.curvefs.proto.BucketOptions;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileSpan;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileType;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.Quota;
import io.curvefs.proto.SnapshotInfo;
import io.curvefs.proto.SnapshotMark;
import io.curvefs.proto.Timestamp;
import io.curvefs.slice.ImportSources;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.zip.GZIPOutputStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The text of a dump. */
class DumpFormatTest {
  private static final String GOLDEN =
      """
      {"type":"curvefs_dump","version":1,"name":"train","uuid":"3fa85f64-5717-4562-b3fc-2c963f66afa6","cluster":"0f8fad5b-d9cb-469f-a165-70867728950e","time":"2027-01-15T08:00:00.000000005Z","bucket":"data","endpoint":"http://s3:9000","region":"us-east-1","addressing_style":"path","trash_seconds":86400,"next_session":77,"release":"00112233aabbccdd"}
      {"type":"directory","path":"/","mode":"0640","uid":5,"gid":6,"atime":"2027-01-15T08:00:00.000000005Z","mtime":"2027-01-15T08:00:00Z","ctime":"2027-01-15T08:00:00.500Z"}
      {"type":"directory","path":"/d","mode":"2750","uid":5,"gid":6,"atime":"2027-01-15T08:00:00.000000005Z","mtime":"2027-01-15T08:00:00Z","ctime":"2027-01-15T08:00:00.500Z","default_acl":"AgAAAAEABgD/////AgAEAAkAAAAEAAQA/////xAABAD/////IAAAAP////8=","quota_bytes":1073741824,"quota_inodes":0}
      {"type":"file","path":"/d/\\udce9\\u000a\\"\\\\","mode":"0640","uid":5,"gid":6,"atime":"2027-01-15T08:00:00.000000005Z","mtime":"2027-01-15T08:00:00Z","ctime":"2027-01-15T08:00:00.500Z","links":2,"length_bytes":73400320,"acl":"AgAAAAEABgD/////AgAEAAkAAAAEAAQA/////xAABAD/////IAAAAP////8=","capability":"AQAAAg==","promised":[[4096,4096]]}
      {"type":"extents","path":"/d/\\udce9\\u000a\\"\\\\","extents":[[10,100,"0000005a00000001",20,300],[67108864,100,"40030000134a0000",20,300]]}
      {"type":"xattr","path":"/d/\\udce9\\u000a\\"\\\\","name":"user.\\udcff","value":"\\u0000\\udcff💀"}
      {"type":"link","path":"/d-again","target":"/d/\\udce9\\u000a\\"\\\\"}
      {"type":"block_device","path":"/disk","mode":"0640","uid":4294967294,"gid":6,"atime":"2027-01-15T08:00:00.000000005Z","mtime":"2027-01-15T08:00:00Z","ctime":"2027-01-15T08:00:00.500Z","rdev":4294967295}
      {"type":"symlink","path":"/link","mode":"0640","uid":5,"gid":6,"atime":"1969-12-31T23:59:59.000000001Z","mtime":"@9223372036854775807+0ns","ctime":"2027-01-15T08:00:00.500Z","target":"../数"}
      {"type":"character_device","path":"/null","mode":"0640","uid":5,"gid":6,"atime":"2027-01-15T08:00:00.000000005Z","mtime":"2027-01-15T08:00:00Z","ctime":"2027-01-15T08:00:00.500Z","rdev":259}
      {"type":"fifo","path":"/pipe","mode":"0640","uid":5,"gid":6,"atime":"2027-01-15T08:00:00.000000005Z","mtime":"2027-01-15T08:00:00Z","ctime":"2027-01-15T08:00:00.500Z"}
      {"type":"socket","path":"/socket","mode":"0640","uid":5,"gid":6,"atime":"2027-01-15T08:00:00.000000005Z","mtime":"2027-01-15T08:00:00Z","ctime":"2027-01-15T08:00:00.500Z"}
      {"type":"end","lines":12,"inodes":8,"directories":2,"files":1,"length_bytes":73400320,"sha256":"f48597579feb3d683d49a5cf90f78adea94369ca0930d69e65fdab5cbbdba3c1"}
      """;

  static final String GOLDEN_WITH_IMPORTS =
      """
      {"type":"curvefs_dump","version":2,"name":"train","uuid":"3fa85f64-5717-4562-b3fc-2c963f66afa6","cluster":"0f8fad5b-d9cb-469f-a165-70867728950e","time":"2027-01-15T08:00:00.000000005Z","bucket":"data","endpoint":"http://s3:9000","region":"us-east-1","addressing_style":"path","trash_seconds":0,"next_session":77,"sources":[{"id":2016823679,"bucket":"datasets","endpoint":"https://other","region":"eu-west-1","addressing_style":"virtual","prefix":"image net/","credentials":"keys"}]}
      {"type":"directory","path":"/","mode":"0640","uid":5,"gid":6,"atime":"2027-01-15T08:00:00.000000005Z","mtime":"2027-01-15T08:00:00Z","ctime":"2027-01-15T08:00:00.500Z"}
      {"type":"file","path":"/f","mode":"0640","uid":5,"gid":6,"atime":"2027-01-15T08:00:00.000000005Z","mtime":"2027-01-15T08:00:00Z","ctime":"2027-01-15T08:00:00.500Z","length_bytes":73400320,"imported":{"key_hash":"fffffffffffffffe","version_hash":"0000000000000003","modified":true,"materialized":false}}
      {"type":"extents","path":"/f","extents":[[0,100,"0000005a00000001",20,300],[67108864,100,"0000005a00000002",20,300,{"source":2016823679,"key":"a/\\"数\\u000a","size_bytes":6442450944,"etag":"abc-2","version_id":"v1","offset_bytes":5368709120}]]}
      {"type":"end","lines":4,"inodes":2,"directories":1,"files":1,"length_bytes":73400320,"sha256":"8166293504f8e289e7f111f4c30dde7050cf599e32fc599c597b97396a6a285c"}
      """;

  private static final Timestamp TIME =
      Timestamp.newBuilder().setSeconds(1_800_000_000).setNanos(5).build();

  static final DumpHeader HEADER =
      new DumpHeader(
          "train",
          "3fa85f64-5717-4562-b3fc-2c963f66afa6",
          "0f8fad5b-d9cb-469f-a165-70867728950e",
          TIME,
          new DumpHeader.DumpedBucket("data", "http://s3:9000", "us-east-1", false),
          86_400,
          false,
          0,
          77,
          "00112233aabbccdd",
          List.of(),
          null,
          null,
          List.of());

  private static final ByteString ACL =
      ByteString.fromHex(
          "0200000001000600ffffffff020004000900000004000400ffffffff10000400ffffffff20000000ffffffff");

  private static final long SLICE = SliceId.of(new SessionId(90), 1).value();
  private static final long COMPACTED = SliceId.of(new RaftGroupId(3), 1 << 17, 1234).value();

  private static final DumpEntry.InodeEntry ROOT = node("/", inode(FileType.DIRECTORY));

  static final List<DumpEntry> ENTRIES =
      List.of(
          ROOT,
          node(
              "/d",
              inode(FileType.DIRECTORY)
                  .setMode(02750)
                  .setExtras(
                      InodeExtras.newBuilder()
                          .setDefaultAcl(ACL)
                          .setQuota(Quota.newBuilder().setBytesMax(1 << 30)))),
          node(
              "/d/\u00e9\n\"\\",
              inode(FileType.REGULAR)
                  .setNlink(2)
                  .setLength(70 << 20)
                  .setExtras(
                      InodeExtras.newBuilder()
                          .setAcl(ACL)
                          .setCapability(ByteString.fromHex("01000002"))
                          .addPreallocated(FileSpan.newBuilder().setBegin(4096).setEnd(8192)))),
          extents("/d/\u00e9\n\"\\", piece(0, 10, SLICE), piece(1, 0, COMPACTED)),
          new DumpEntry.XattrEntry(
              path("/d/\u00e9\n\"\\"), path("user.\u00ff"), ByteString.fromHex("00fff09f9280")),
          new DumpEntry.HardLinkEntry(path("/d-again"), path("/d/\u00e9\n\"\\")),
          node("/disk", inode(FileType.BLOCK_DEVICE).setRdev(-1).setUid(-2)),
          node(
              "/link",
              inode(FileType.SYMLINK)
                  .setSymlinkTarget(ByteString.copyFromUtf8("../\u6570"))
                  .setAtime(Timestamp.newBuilder().setSeconds(-1).setNanos(1))
                  .setMtime(Timestamp.newBuilder().setSeconds(Long.MAX_VALUE))),
          node("/null", inode(FileType.CHARACTER_DEVICE).setRdev(259)),
          node("/pipe", inode(FileType.FIFO)),
          node("/socket", inode(FileType.SOCKET)));

  @TempDir Path directory;

  @Test
  void the_format_is_frozen() throws IOException {
    assertWrittenAs(write(ENTRIES), GOLDEN);
    assertThat(read(GOLDEN.getBytes(UTF_8))).isEqualTo(ENTRIES);
    assertThat(reader(GOLDEN.getBytes(UTF_8)).header()).isEqualTo(HEADER);
  }

  @Test
  void snapshot_marks_are_frozen() throws IOException {
    SnapshotInfo.Builder info =
        SnapshotInfo.newBuilder()
            .setName(path("v1"))
            .setTime(TIME)
            .setCreator(-2)
            .setFiles(3)
            .setDirectories(4)
            .setBytes(5);
    Inode.Builder top = inode(FileType.DIRECTORY);
    top.getExtrasBuilder().getSnapshotBuilder().setInfo(info);
    Inode.Builder file = inode(FileType.REGULAR);
    file.getExtrasBuilder().setSnapshot(SnapshotMark.getDefaultInstance());
    List<DumpEntry> entries = List.of(ROOT, node("/v1", top), node("/v1/f", file));

    assertThat(new String(write(entries), UTF_8))
        .contains(
            """
        "snapshot":{"name":"v1","time":"2027-01-15T08:00:00.000000005Z","creator_uid":4294967294,"files":3,"directories":4,"length_bytes":5}}
        """,
            "\"snapshot\":{}}\n");
    assertThat(read(write(entries))).isEqualTo(entries);

    top.getExtrasBuilder().getSnapshotBuilder().setInfo(info.addOmitted(path("a/b")));
    List<DumpEntry> partial = List.of(ROOT, node("/v1", top));
    assertThat(new String(write(partial), UTF_8)).contains("\"omitted\":[{\"path\":\"a/b\"}]");
    assertThat(read(write(partial))).isEqualTo(partial);
  }

  @Test
  void bucket_options_are_frozen() throws IOException {
    BucketOptions options =
        BucketOptions.newBuilder()
            .setSse("kms")
            .setSseKmsKeyId("alias/train")
            .setStorageClass("STANDARD_IA")
            .setRequesterPays(true)
            .build();
    DumpHeader.DumpedBucket bucket =
        new DumpHeader.DumpedBucket("data", "", "us-east-1", false, options);
    DumpHeader header =
        new DumpHeader(
            "train",
            HEADER.uuid(),
            HEADER.cluster(),
            TIME,
            bucket,
            0,
            false,
            0,
            77,
            null,
            List.of(),
            null,
            null,
            List.of());

    byte[] dump = write(header, List.of(ROOT));

    assertThat(new String(dump, UTF_8))
        .startsWith("{\"type\":\"curvefs_dump\",\"version\":6,")
        .contains(
            "\"addressing_style\":\"path\",\"sse\":\"kms\",\"sse_kms_key_id\":\"alias/train\","
                + "\"storage_class\":\"STANDARD_IA\",\"requester_pays\":true,");
    assertThat(reader(dump).header()).isEqualTo(header);
  }

  @Test
  void a_dump_omits_reads_if_they_were_not_tracked_or_it_is_more_than_a_day_old() {
    FileSystem.Builder source = FileSystem.newBuilder();
    assertThat(DumpHeader.of(source.build(), "", TIME, 0, List.of()).omitsReads(TIME)).isTrue();

    DumpHeader header =
        DumpHeader.of(source.setReadsTrackedSince(0).build(), "", TIME, 0, List.of());
    Timestamp.Builder now = TIME.toBuilder();
    assertThat(header.omitsReads(now.setSeconds(TIME.getSeconds() + 86_400).build())).isFalse();
    assertThat(header.omitsReads(now.setSeconds(TIME.getSeconds() + 86_401).build())).isTrue();
  }

  @Test
  void a_requester_pays_source_is_frozen() throws IOException {
    ImportSource.Builder source = ImportSource.newBuilder().setId(ImportSources.id("", "paid", ""));
    source
        .getStoreBuilder()
        .setBucket("paid")
        .setRegion("us-east-1")
        .setVirtualHost(false)
        .getOptionsBuilder()
        .setRequesterPays(true);
    List<DumpedSource> sources = List.of(DumpedSource.of(source.build()));
    DumpHeader header =
        new DumpHeader(
            "train",
            HEADER.uuid(),
            HEADER.cluster(),
            TIME,
            HEADER.bucket(),
            0,
            false,
            0,
            77,
            null,
            sources,
            null,
            null,
            List.of());

    byte[] dump = write(header, List.of(ROOT));

    assertThat(new String(dump, UTF_8))
        .startsWith("{\"type\":\"curvefs_dump\",\"version\":6,")
        .contains("\"requester_pays\":true,\"prefix\":\"\"");
    assertThat(reader(dump).header().sources())
        .map(DumpedSource::toSource)
        .containsExactly(source.build());
  }

  @Test
  void a_source_keeps_its_users_and_its_token() throws IOException {
    ImportSource.Builder source =
        ImportSource.newBuilder()
            .setId(ImportSources.id("", "datasets", ""))
            .setToken(0xabcdef012345L);
    source.getStoreBuilder().setBucket("datasets").setRegion("us-east-1").setVirtualHost(false);
    source.getUsersBuilder().addUids(1000).addUids(-2).addGids(50);
    DumpHeader header =
        new DumpHeader(
            "train",
            HEADER.uuid(),
            HEADER.cluster(),
            TIME,
            HEADER.bucket(),
            0,
            false,
            0,
            77,
            null,
            List.of(DumpedSource.of(source.build())),
            null,
            null,
            List.of());

    assertThat(reader(write(header, List.of(ROOT))).header().sources())
        .map(DumpedSource::toSource)
        .containsExactly(source.build());
  }

  @Test
  void version_2_with_imported_files_is_frozen() throws IOException {
    DumpedSource source =
        new DumpedSource(
            new DumpHeader.DumpedBucket("datasets", "https://other", "eu-west-1", true),
            "image net/",
            DumpedSource.CredentialKind.KEYS,
            "");
    DumpHeader header =
        new DumpHeader(
            "train",
            HEADER.uuid(),
            HEADER.cluster(),
            TIME,
            HEADER.bucket(),
            0,
            false,
            0,
            77,
            null,
            List.of(source),
            null,
            null,
            List.of());
    Inode.Builder file = inode(FileType.REGULAR).setLength(70 << 20);
    file.getExtrasBuilder().getImportedBuilder().setKeyHash(-2).setVersionHash(3).setModified(true);
    Extent.Builder imported = piece(1, 0, SLICE + 1).extent().toBuilder();
    imported
        .getImportedBuilder()
        .setSource(source.id())
        .setKey("a/\"\u6570\n")
        .setSize(6L << 30)
        .setEtag("abc-2")
        .setVersionId("v1")
        .setOffset(5L << 30);
    List<DumpEntry> entries =
        List.of(
            ROOT,
            node("/f", file),
            extents("/f", piece(0, 0, SLICE), new DumpEntry.ChunkExtent(1, imported.build())));
    byte[] golden = GOLDEN_WITH_IMPORTS.getBytes(UTF_8);

    assertWrittenAs(write(header, entries), GOLDEN_WITH_IMPORTS);
    assertThat(read(golden)).isEqualTo(entries);
    assertThat(reader(golden).header()).isEqualTo(header);
    assertRefused(
        GOLDEN_WITH_IMPORTS.replace("https://other", "https://moved").getBytes(UTF_8),
        "does not match its location");
    assertRefused(
        GOLDEN_WITH_IMPORTS.replace("6442450944", "5368709121").getBytes(UTF_8), "'offset_bytes'");
  }

  @Test
  void what_editors_and_gzip_make_of_it_reads_the_same() throws IOException {
    assertThat(read(("\uFEFF" + GOLDEN.replace("\n", " \r\n\r\n")).getBytes(UTF_8)))
        .isEqualTo(ENTRIES);
    assertThat(read(GOLDEN.strip().getBytes(UTF_8))).isEqualTo(ENTRIES);
    assertThat(read(GOLDEN.getBytes(UTF_16))).isEqualTo(ENTRIES);
    assertThat(read(gzip(GOLDEN.getBytes(UTF_8)))).isEqualTo(ENTRIES);
  }

  @Test
  @Tag("extended")
  void cut_anywhere_it_is_refused() throws IOException {
    for (byte[] whole : List.of(GOLDEN.strip().getBytes(UTF_8), gzip(GOLDEN.getBytes(UTF_8)))) {
      for (int length = 0; length < whole.length; length++) {
        byte[] cut = Arrays.copyOf(whole, length);
        assertThatThrownBy(() -> read(cut), "cut at %d", length)
            .isInstanceOf(IOException.class)
            .hasMessageMatching("it (is truncated at line|is not a dump|is empty).*");
      }
    }
  }

  @Test
  @Tag("extended")
  void with_any_byte_changed_it_is_refused() {
    byte[] whole = GOLDEN.strip().getBytes(UTF_8);
    for (int at = 0; at < whole.length; at++) {
      byte[] changed = whole.clone();
      changed[at] ^= (byte) (1 << (at % 8));
      assertThatThrownBy(() -> read(changed), "byte %d", at).isInstanceOf(IOException.class);
    }
  }

  @Test
  void what_is_no_whole_dump_is_named_for_what_it_is() {
    assertRefused(GOLDEN.replaceFirst(".*/pipe.*\n", "").getBytes(UTF_8), "has 11 lines");
    assertRefused((GOLDEN + GOLDEN).getBytes(UTF_8), "line 14: it follows the end marker");
    assertRefused(GOLDEN.replace("\"version\":1", "\"version\":7").getBytes(UTF_8), "upgrade");
    assertRefused(HexFormat.of().parseHex("28b52ffd0458"), "zstd -dc FILE | curvefs load");
    assertRefused(HexFormat.of().parseHex("fd377a585a0000"), "xz -dc FILE | curvefs load");
    assertRefused("CURVEFSB\0\0".getBytes(UTF_8), "curvefs restore");
    assertRefused("{\"Setting\": {}}\n".getBytes(UTF_8), "is not a dump");
  }

  @Test
  void what_is_no_tree_is_refused_whatever_its_checksum() throws IOException {
    DumpEntry file = node("/f", inode(FileType.REGULAR).setLength(200));
    assertRefused(write(List.of()), "the root directory is missing");
    assertRefused(write(List.of(file)), "the root directory is missing");
    assertRefused(write(List.of(ROOT, file, file)), "line 4: its name is duplicated");
    for (String path : List.of("f", "//f", "/f/", "/..", "/a\0", "/", "")) {
      assertRefused(write(List.of(ROOT, node(path, inode(FileType.FIFO)))), "its path is invalid");
    }
    assertRefused(
        write(List.of(ROOT, file, node("/f/g", inode(FileType.FIFO)))), "follow its directory");
    assertRefused(
        write(List.of(ROOT, file, new DumpEntry.HardLinkEntry(path("/g"), path("/f")))),
        "no further hard link");
    assertRefused(write(List.of(ROOT, extents("/f", piece(0, 0, SLICE)))), "line of its file");
    assertRefused(
        write(List.of(ROOT, file, extents("/f", piece(0, 0, SLICE), piece(0, 99, SLICE)))),
        "overlap");
    assertRefused(write(List.of(ROOT, file, extents("/f", piece(0, 101, SLICE)))), "past the end");
  }

  @Test
  void slices_of_two_files_are_shared_and_their_ids_are_known() throws IOException {
    Inode.Builder file = inode(FileType.REGULAR).setLength(1000);
    DumpEntry.ExtentsEntry alone = extents("/a", piece(0, 0, COMPACTED), piece(0, 500, COMPACTED));
    DumpEntry.ExtentsEntry original = extents("/b", piece(0, 0, SLICE));
    DumpEntry.ExtentsEntry clone = extents("/c", piece(0, 0, SLICE));
    Path dump = directory.resolve("dump");
    Files.write(
        dump,
        write(
            List.of(
                ROOT,
                node("/a", file),
                alone,
                node("/b", file),
                original,
                node("/c", file),
                clone)));

    DumpObjectReferences objects = CheckedDump.ofFile("it", dump, lines -> {}).objects();

    assertThat(List.of(alone, original, clone).stream().map(objects::areShared))
        .containsExactly(false, true, true);
    assertThat(objects.count()).isEqualTo(2);
    assertThat(objects.sessionMax()).isEqualTo(90);
    assertThat(objects.leaderSecondsMax()).isEqualTo(1234);
  }

  @Test
  void a_dump_that_is_replaced_between_two_readings_is_refused() throws IOException {
    Path file = Files.write(directory.resolve("dump"), write(ENTRIES));
    CheckedDump dump = CheckedDump.ofFile("it", file, lines -> {});
    Files.write(file, write(List.of(ROOT)));

    assertThatThrownBy(() -> dump.read(entry -> {}, lines -> {})).hasMessageContaining("replaced");
  }

  private static void assertRefused(byte[] dump, String why) {
    assertThatThrownBy(() -> read(dump)).isInstanceOf(IOException.class).hasMessageContaining(why);
  }

  private static ByteString path(String latin1) {
    return ByteString.copyFrom(latin1, ISO_8859_1);
  }

  static Inode.Builder inode(FileType type) {
    return Inode.newBuilder()
        .setType(type)
        .setMode(0640)
        .setUid(5)
        .setGid(6)
        .setNlink(1)
        .setAtime(TIME)
        .setMtime(TIME.toBuilder().setNanos(0))
        .setCtime(TIME.toBuilder().setNanos(500_000_000));
  }

  static DumpEntry.InodeEntry node(String path, Inode.Builder inode) {
    return new DumpEntry.InodeEntry(path(path), inode.build());
  }

  private static DumpEntry.ExtentsEntry extents(String path, DumpEntry.ChunkExtent... pieces) {
    return new DumpEntry.ExtentsEntry(path(path), List.of(pieces));
  }

  static DumpEntry.ChunkExtent piece(int chunk, int offset, long slice) {
    return new DumpEntry.ChunkExtent(
        chunk,
        Extent.newBuilder()
            .setChunkOffset(offset)
            .setLength(100)
            .setSlice(slice)
            .setSliceOffset(20)
            .setSliceLength(300)
            .build());
  }

  static byte[] write(List<DumpEntry> entries) throws IOException {
    return write(HEADER, entries);
  }

  private static byte[] write(DumpHeader header, List<DumpEntry> entries) throws IOException {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    DumpWriter writer = new DumpWriter(bytes, header);
    for (DumpEntry entry : entries) {
      writer.add(entry);
    }
    writer.end();
    return bytes.toByteArray();
  }

  /** A new dump differs from an earlier one only in its version, and so in its checksum. */
  private static void assertWrittenAs(byte[] dump, String earlier) throws IOException {
    String checksum = "\"sha256\":\"\\w+";
    assertThat(new String(dump, UTF_8).replaceFirst(checksum, ""))
        .isEqualTo(
            earlier.replaceFirst("\"version\":\\d", "\"version\":6").replaceFirst(checksum, ""));
    assertThat(read(dump)).isEqualTo(read(earlier.getBytes(UTF_8)));
  }

  private static DumpReader reader(byte[] dump) throws IOException {
    return new DumpReader("it", new ByteArrayInputStream(dump));
  }

  private static List<DumpEntry> read(byte[] dump) throws IOException {
    DumpReader reader = reader(dump);
    List<DumpEntry> entries = new ArrayList<>();
    for (DumpEntry entry = reader.next(); entry != null; entry = reader.next()) {
      entries.add(entry);
    }
    return entries;
  }

  static byte[] gzip(byte[] plain) throws IOException {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    try (OutputStream out = new GZIPOutputStream(bytes)) {
      out.write(plain);
    }
    return bytes.toByteArray();
  }
}
