package io.curvefs.client.meta.cache;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.proto.Extent;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.ImportedObject;
import io.curvefs.slice.ChunkLayout;
import java.util.List;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class FirstChunksCodecTest {
  private static final String MD5 = "9e107d9d372bb6826bd81d3542a419d6";

  private final FirstChunksCodec codec = new FirstChunksCodec(1);

  private static FileChunks imported(int source, String key, String etag, String versionId) {
    return CacheFixture.importedChunks(
        5L << 32 | 7,
        ImportedObject.newBuilder()
            .setSource(source)
            .setKey(key)
            .setSize(2L * ChunkLayout.CHUNK_BYTES + 5)
            .setEtag(etag)
            .setVersionId(versionId)
            .build());
  }

  @ParameterizedTest
  @CsvSource({
    "a/b/c.jpg, " + MD5 + ", ''",
    "plain, " + MD5 + "-112, 3sL4kqtJlcpXroDTDmJ+rmSpXd3dIbrHY",
    "größe/日本語😀, 9E107D9D, 0f8fad5b-d9cb-469f-a165-70867728950e",
    "'', abc, 0",
    "/a//, 0x8D4BCC2E4835CD0, 00",
  })
  void an_unmodified_import_is_packed_and_restored(String key, String etag, String versionId) {
    FileChunks chunks = imported(9, key, etag, versionId);
    FileChunks.Builder cloned = chunks.toBuilder();
    cloned.getChunksBuilderList().forEach(chunk -> chunk.getChunkBuilder().setShared(true));
    for (FileChunks each : List.of(chunks, cloned.build())) {
      byte[] encoded = codec.encode(each);
      assertThat(codec.decode(encoded)).isEqualTo(each);
      assertThat(encoded.length).isLessThan(each.getSerializedSize() / 3);
    }
  }

  @Test
  void a_modified_import_is_restored() {
    List<Consumer<FileChunks.Builder>> changes =
        List.of(
            file -> file.removeChunks(0),
            file -> file.removeChunks(1),
            file -> file.removeChunks(2),
            FileChunks.Builder::clearChunks,
            file -> file.getChunksBuilder(2).getChunkBuilder().getExtentsBuilder(0).setLength(1),
            file -> file.getChunksBuilder(1).getChunkBuilder().setShared(true),
            file -> file.getChunksBuilder(0).getChunkBuilder().setNumber(4),
            file -> file.getChunksBuilder(1).getChunkBuilder().getExtentsBuilder(0).clearImported(),
            file ->
                file.getChunksBuilder(1)
                    .getChunkBuilder()
                    .addExtents(Extent.newBuilder().setLength(10)));
    for (Consumer<FileChunks.Builder> change : changes) {
      FileChunks.Builder file = imported(9, "a/b", MD5, "").toBuilder();
      change.accept(file);
      assertThat(codec.decode(codec.encode(file.build()))).isEqualTo(file.build());
    }
  }

  @Test
  void directories_beyond_the_limit_are_stored_in_each_record() {
    byte[] first = codec.encode(imported(1, "directory-1000/file", MD5, ""));
    byte[] last = first;
    for (int i = 0; i < 2000; i++) {
      FileChunks chunks = imported(1 + i % 2, "directory-" + (1000 + i / 2) + "/file", MD5, "");
      last = codec.encode(chunks);
      assertThat(codec.decode(last)).isEqualTo(chunks);
    }
    assertThat(last.length).isGreaterThan(first.length + "directory-1000/".length());
    assertThat(codec.decode(first)).isEqualTo(imported(1, "directory-1000/file", MD5, ""));
  }
}
