package io.curvefs.slice;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.proto.Extent;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportRecord;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ImportedObject;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.testing.TestSeed;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ImportedFilesTest {
  private static final String ENDPOINT = "http://s3.lan:9000";
  private static final ImportSource SOURCE = source(ENDPOINT, "imagenet/");

  private static ImportSource source(String endpoint, String prefix) {
    return ImportSource.newBuilder()
        .setId(ImportSources.id(endpoint, "datasets", prefix))
        .setStore(ObjectStoreConfig.newBuilder().setEndpoint(endpoint).setBucket("datasets"))
        .setPrefix(prefix)
        .build();
  }

  private static ImportRecord record(ImportSource source, String key, String etag) {
    return ImportedFiles.record(source, ImportedFiles.object(source, key, 10, etag, "v1"));
  }

  @Test
  void the_hashes_are_frozen() {
    ImportRecord record = record(SOURCE, "imagenet/ä.jpg", "e1");
    assertThat(SOURCE.getId()).isEqualTo(241241472);
    assertThat(record.getKeyHash()).isEqualTo(0xae84b03523e59129L);
    assertThat(record.getVersionHash()).isEqualTo(0xafcfea9ddf053d56L);
  }

  @ParameterizedTest
  @CsvSource({
    "HTTP://S3.Lan:80/, http://s3.lan",
    "https://s3.lan:443/Base//, https://s3.lan/Base",
    "http://s3.lan:443, http://s3.lan:443",
    "https://s3.eu-west-1.amazonaws.com, ''",
    "https://s3.dualstack.us-east-1.amazonaws.com/, ''",
    "https://s3.amazonaws.com.example, https://s3.amazonaws.com.example",
    "'', ''"
  })
  void the_spellings_of_an_endpoint_are_normalized(String typed, String normalized) {
    assertThat(ImportSources.normalizeEndpoint(typed)).isEqualTo(normalized);
  }

  @Test
  void sources_are_found_by_endpoint_bucket_and_longest_prefix() {
    ImportSource bucket = source(ENDPOINT, "");
    FileSystem fileSystem = FileSystem.newBuilder().addSources(SOURCE).addSources(bucket).build();
    assertThat(ImportSources.covering(fileSystem, ENDPOINT + "/", "datasets", "imagenet/val/"))
        .contains(SOURCE);
    assertThat(ImportSources.covering(fileSystem, ENDPOINT, "datasets", "coco/")).contains(bucket);
    assertThat(ImportSources.covering(fileSystem, "", "datasets", "imagenet/")).isEmpty();
    assertThat(ImportSources.overlapping(fileSystem, ENDPOINT, "datasets", ""))
        .containsExactly(SOURCE, bucket);
    assertThat(ImportSources.overlapping(fileSystem, ENDPOINT, "datasets", "coco/"))
        .containsExactly(bucket);
    assertThat(ImportSources.overlapping(fileSystem, ENDPOINT, "models", "")).isEmpty();
    assertThatThrownBy(() -> record(SOURCE, "coco/a", "e1"))
        .hasMessageContaining("is not in s3://datasets/imagenet/");
  }

  @Test
  void a_file_is_compared_by_key_and_version_whichever_source_lists_it() {
    String key = "imagenet/val/a";
    Inode.Builder file = Inode.newBuilder();
    assertThat(ImportedFiles.compare(file.build(), record(SOURCE, key, "e1")))
        .isEqualTo(ImportedFiles.Status.OTHER_FILE);
    file.getExtrasBuilder().setImported(record(SOURCE, key, "e1"));

    assertThat(
            Stream.of(
                    record(source(ENDPOINT, "imagenet/val/"), key, "e1"),
                    record(SOURCE, key, "e2"),
                    record(source("", "imagenet/"), key, "e1"),
                    record(SOURCE, key + "b", "e1"))
                .map(listed -> ImportedFiles.compare(file.build(), listed)))
        .containsExactly(
            ImportedFiles.Status.UNCHANGED,
            ImportedFiles.Status.CHANGED_AT_SOURCE,
            ImportedFiles.Status.CHANGED_AT_SOURCE,
            ImportedFiles.Status.OTHER_FILE);
    file.getExtrasBuilder().getImportedBuilder().setModified(true);
    assertThat(ImportedFiles.compare(file.build(), record(SOURCE, key, "e2")))
        .isEqualTo(ImportedFiles.Status.CHANGED_LOCALLY);
    assertThat(ImportedFiles.isImportOf(file.build(), "datasets", key)).isTrue();
    assertThat(ImportedFiles.isImportOf(file.build(), "models", key)).isFalse();
  }

  @Test
  void the_underlay_and_the_own_extents_yield_the_chunk() {
    for (long seed : TestSeed.range(500)) {
      Random random = new Random(seed);
      List<Extent> all = new ArrayList<>();
      for (int i = 1 + random.nextInt(10); i > 0; i--) {
        int kind = random.nextInt(3);
        Extent.Builder extent =
            Extent.newBuilder()
                .setChunkOffset(random.nextInt(40))
                .setLength(1 + random.nextInt(30));
        if (kind > 0) {
          extent.setSlice(i).setSliceLength(30);
        }
        if (kind > 1) {
          extent.setImported(ImportedObject.newBuilder().setKey("k" + i));
        }
        all.add(extent.build());
      }
      List<Extent> visible = VisibleExtents.of(all).flattened();
      List<Extent> underlay = ImportedExtents.underlay(all);
      List<Extent> after = new ArrayList<>(underlay);
      after.addAll(ImportedExtents.own(visible));

      assertThat(VisibleExtents.of(after).flattened()).as("seed %d", seed).isEqualTo(visible);
      assertThat(all)
          .as("seed %d", seed)
          .containsAll(underlay.stream().filter(Extent::hasImported).toList());
      assertThat(ReferencedObjectSet.of(underlay).isEmpty()).as("seed %d", seed).isTrue();
    }
  }
}
