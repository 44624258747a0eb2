package io.curvefs.admin.check;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.tuple;

import io.curvefs.admin.check.ObjectIntegrityCheck.DamageKind;
import io.curvefs.admin.inspect.UncachedMetadataReader;
import io.curvefs.admin.sort.OpenSpillFiles;
import io.curvefs.admin.sort.SortSpace;
import io.curvefs.cli.inspect.InspectionFixture;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.proto.ReadRequest;
import java.io.IOException;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;

/** What fsck finds in a bucket, and what it does not mistake for damage. */
class ObjectIntegrityCheckTest extends InspectionFixture {
  @TempDir private Path temporary;

  /** Sorts on disk as soon as there are two records. */
  private SortSpace tiny() {
    return new SortSpace(temporary, 1);
  }

  private ObjectIntegrityCheck.BucketCheckResult check(UncachedMetadataReader through)
      throws IOException {
    return new ObjectIntegrityCheck(through, store, true, TaskProgressListener.NONE)
        .run(tiny(), chunk -> {});
  }

  @Test
  @Tag("extended")
  void files_that_miss_objects_or_have_short_ones_are_named_by_all_their_paths()
      throws IOException {
    useTrash();
    InodeId deep = directory(directory(root, "a"), "b");
    InodeId large = write(deep, "large", random(1, BLOCK + 700));
    mount.namespace.mutator().link(large, root, name("link"));
    InodeId removed = write(deep, "removed", random(2, 300));
    write(root, "whole", random(3, 300));
    assertThat(curvefs("fsck", fileSystem).out())
        .contains("3 files need 4 objects", "is consistent");
    String missing = keysOf(large).get(1);
    String cut = keysOf(removed).get(0);
    vfs.entries().unlink(deep, name("removed"));
    Files.delete(fileOf(missing));
    Files.write(fileOf(cut), new byte[120]);

    Said said = curvefs("fsck", fileSystem);
    assertThat(said.exit()).isEqualTo(1);
    assertThat(said.out().lines())
        .contains(
            "/a/b/large, /link: 700 bytes at offset 4194304: " + missing + " is missing",
            "/a/b/removed (in the trash): 300 bytes at offset 0: "
                + cut
                + " has 120 bytes instead of 300");
    JsonNode json = curvefs("fsck", fileSystem, "--json").json();
    assertThat(json.get("sound").asBoolean()).isFalse();
    assertThat(json.at("/damaged_files/1/state").asString()).isEqualTo("trashed");
    assertThat(json.at("/damaged_files/1/objects/0/problem").asString()).isEqualTo("wrong_length");
  }

  @Test
  void a_flipped_bit_is_found_by_reading_in_the_original_and_in_its_clone() throws IOException {
    byte[] content = random(1, 900);
    InodeId file = write(root, "file", content);
    InodeId clone = cloneTo(file, root, "clone");
    content[17] ^= 1;
    Files.write(fileOf(keysOf(file).get(0)), content);

    assertThat(curvefs("fsck", fileSystem).exit()).isZero();
    ObjectIntegrityCheck.BucketCheckResult found = check(reads);
    assertThat(found.bytesRead()).isEqualTo(900);
    assertThat(found.damages())
        .extracting(
            ObjectIntegrityCheck.DamagedObject::file, ObjectIntegrityCheck.DamagedObject::problem)
        .containsExactly(tuple(file, DamageKind.CORRUPT), tuple(clone, DamageKind.CORRUPT));
  }

  @Test
  void an_object_without_a_checksum_is_not_said_to_match_one() throws IOException {
    byte[] content = random(1, 900);
    Path object = fileOf(keysOf(write(root, "file", content)).get(0));
    write(root, "other", random(2, 900));
    assertThat(curvefs("fsck", fileSystem, "--read").out())
        .contains("matches its checksum")
        .doesNotContain("no checksum");

    Files.delete(object); // with the attributes that hold its user metadata
    Files.write(object, content);

    assertThat(curvefs("fsck", fileSystem, "--read").out())
        .contains("1 objects have no checksum")
        .doesNotContain("matches its checksum");
    JsonNode json = curvefs("fsck", fileSystem, "--read", "--json").json();
    assertThat(json.get("unverified_objects").asInt()).isOne();
  }

  @Test
  @Tag("extended")
  void archived_objects_are_reported_with_all_their_files_until_they_are_restored()
      throws IOException {
    byte[] content = random(1, 900);
    InodeId file = write(root, "file", content);
    InodeId clone = cloneTo(file, root, "clone");
    try (MemoryS3Server s3 = MemoryS3Server.start();
        ObjectStore archive =
            S3ObjectStore.open(s3.location("cold"), S3ConnectionLimits.DEFAULTS)) {
      s3.bucket("cold").putArchived(keysOf(file).get(0), content, "GLACIER");
      // Intelligent-Tiering does not show in listings that an object is archived.
      ObjectStore tiered = combined(store, archive);
      for (List<ObjectIntegrityCheck.DamagedObject> found :
          List.of(damages(archive, false), damages(archive, true), damages(tiered, true))) {
        assertThat(found)
            .extracting(
                ObjectIntegrityCheck.DamagedObject::file,
                ObjectIntegrityCheck.DamagedObject::problem)
            .containsExactly(tuple(file, DamageKind.ARCHIVED), tuple(clone, DamageKind.ARCHIVED));
      }
      // A restored object keeps its storage class.
      assertThat(damages(combined(archive, store), false)).isEmpty();
    }
  }

  private List<ObjectIntegrityCheck.DamagedObject> damages(ObjectStore bucket, boolean read)
      throws IOException {
    return new ObjectIntegrityCheck(reads, bucket, read, TaskProgressListener.NONE)
        .run(tiny(), chunk -> {})
        .damages();
  }

  /** Returns a store that takes its listings from one store and its objects from another. */
  private static ObjectStore combined(ObjectStore listings, ObjectStore objects) {
    return (ObjectStore)
        Proxy.newProxyInstance(
            ObjectStore.class.getClassLoader(),
            new Class<?>[] {ObjectStore.class},
            (proxy, method, arguments) -> {
              try {
                return method.invoke(
                    method.getName().equals("list") ? listings : objects, arguments);
              } catch (InvocationTargetException e) {
                throw e.getCause();
              }
            });
  }

  @Test
  void an_object_that_later_writes_hide_is_not_needed() throws IOException {
    InodeId file = write(root, "file", random(1, 900));
    String hidden = keysOf(file).get(0);
    overwrite(file, 0, random(2, 900));
    store.delete(List.of(hidden));

    assertThat(check(reads).damaged()).isZero();
  }

  @Test
  void what_is_written_or_removed_between_its_steps_raises_no_alarm() throws IOException {
    InodeId first = directoryIn(1);
    write(first, "listed", random(1, 900));
    AtomicInteger step = new AtomicInteger();

    ObjectIntegrityCheck.BucketCheckResult found =
        check(
            meddled(
                (group, request) -> {
                  if (scansChunks(request) && group == 1 && step.compareAndSet(0, 1)) {
                    write(first, "late", random(2, 900));
                    write(first, "passing", random(3, 900));
                  } else if (scansChunks(request) && step.compareAndSet(1, 2)) {
                    vfs.entries().unlink(first, name("listed"));
                    removeForGood(first, "passing");
                  }
                }));

    assertThat(step).hasValue(2);
    assertThat(found.objects()).isEqualTo(3);
    assertThat(found.damages()).isEmpty();
  }

  @Test
  @Tag("extended")
  void the_metadata_is_read_once_with_the_same_result_in_any_memory() throws IOException {
    leakIntoFirstDirectory();
    List<InodeId> broken = new ArrayList<>();
    for (int i = 0; i < 12; i++) {
      InodeId file = write(root, "file" + i, random(i, 50));
      InodeId clone = cloneTo(file, root, "clone" + i);
      if (i % 3 == 0) {
        store.delete(keysOf(file));
      } else if (i % 3 == 1) {
        Files.write(fileOf(keysOf(file).get(0)), new byte[50]);
      } else {
        continue;
      }
      broken.addAll(List.of(file, clone));
    }
    List<ObjectIntegrityCheck.BucketCheckResult> results = new ArrayList<>();
    List<Integer> requests = new ArrayList<>();

    for (long memory : List.of(Long.MAX_VALUE, 500L, 1L)) {
      List<ReadRequest.Builder> sent = new CopyOnWriteArrayList<>();
      results.add(
          new ObjectIntegrityCheck(
                  meddled((group, request) -> sent.add(request)),
                  store,
                  true,
                  TaskProgressListener.NONE)
              .run(new SortSpace(temporary, memory), chunk -> {}));
      assertThat(sent.stream().filter(InspectionFixture::scansChunks)).hasSize(3);
      requests.add(sent.size());
    }

    ObjectIntegrityCheck.BucketCheckResult found = results.get(0);
    assertThat(results).containsOnly(found);
    assertThat(requests).containsOnly(requests.get(0));
    assertThat(found.files()).isEqualTo(24);
    assertThat(found.objects()).isEqualTo(12);
    assertThat(found.bytesRead()).isEqualTo(8 * 50);
    assertThat(found.damages())
        .extracting(ObjectIntegrityCheck.DamagedObject::file)
        .containsExactlyInAnyOrderElementsOf(broken);
  }

  @Test
  void a_damaged_temporary_file_fails_the_check() throws IOException {
    write(root, "file", random(1, 50));
    leak(1);
    UncachedMetadataReader damaging =
        meddled(
            (group, request) -> {
              if (group == 1 && scansChunks(request)) {
                OpenSpillFiles.damage(temporary);
              }
            });

    assertThatThrownBy(() -> check(damaging)).hasMessageContaining("is damaged");
  }
}
