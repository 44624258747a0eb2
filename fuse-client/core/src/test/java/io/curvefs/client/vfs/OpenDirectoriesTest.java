package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.session.MetadataReader;
import io.curvefs.client.state.MountState;
import io.curvefs.client.testing.Crowd;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Listings and positions in them. */
@Timeout(120)
class OpenDirectoriesTest extends OnLocalMount {
  @Test
  @Tag("extended")
  void a_large_directory_is_listed_in_pages_and_its_stats_ask_nothing() throws Exception {
    Duration second = Duration.ofSeconds(1);
    MetaOptions leases =
        new MetaOptions(
            second,
            second,
            Duration.ZERO,
            Duration.ZERO,
            Duration.ofMinutes(1),
            MetaOptions.KNOWN_FILES,
            true,
            null);
    mount.close();
    mount = new LocalMount(cluster, fileSystem, leases, MountState.inMemory());
    vfs = mount.vfs;
    WritebackFixture.awaitThat(
        "a lease",
        () -> mount.namespace.leasedAttributes(mount.namespace.freshAttributes(root).id()) != null);

    int count = PAGES_AND_MORE;
    Crowd.make(
        count, i -> vfs.entries().make(CALLER, root, name("file-" + i), FileType.REGULAR, 0644, 0));
    mount.dropCaches();
    double before = mount.requests("LIST_DIRECTORY");
    long handle = vfs.directories().open(root);
    double others = mount.requests("LOOKUP") + mount.requests("GET_INODES");
    List<ByteString> names = new ArrayList<>();
    long[] next = {0};
    long last = -1;
    while (next[0] != last) {
      last = next[0];
      int[] room = {100};
      vfs.directories()
          .read(
              handle,
              last,
              (entry, inode, type, behind) -> {
                if (room[0]-- == 0) {
                  return false;
                }
                names.add(entry);
                next[0] = behind;
                return true;
              });
    }
    vfs.directories().release(handle);

    assertThat(names).hasSize(count + 2).doesNotHaveDuplicates();
    assertThat(mount.requests("LIST_DIRECTORY") - before)
        .isEqualTo(Math.ceil(count / (double) MetadataReader.LIST_PAGE));
    for (ByteString entry : names.subList(2, names.size())) {
      Attributes attributes = vfs.attributes().get(vfs.paths().child(root, entry));
      assertThat(attributes.mode()).isEqualTo(0644);
    }
    assertThat(mount.requests("LOOKUP") + mount.requests("GET_INODES") - others).isZero();
  }

  /** Up to so many names from an offset on, with the offset behind each. */
  private Map<ByteString, Long> list(long handle, long offset, int room) throws ErrorCodeException {
    Map<ByteString, Long> behind = new LinkedHashMap<>();
    vfs.directories()
        .read(
            handle,
            offset,
            (entry, inode, type, next) ->
                behind.size() < room && behind.putIfAbsent(entry, next) == null);
    return behind;
  }

  /** Offsets behind all names, taken at the walk's beginning. */
  private Map<ByteString, Long> listAll(long handle) throws ErrorCodeException {
    Map<ByteString, Long> all = new LinkedHashMap<>();
    long at = 0;
    while (true) {
      Map<ByteString, Long> some = list(handle, at, 100);
      if (some.isEmpty()) {
        return all;
      }
      all.putAll(some);
      at = lastOffset(some);
    }
  }

  private static long lastOffset(Map<ByteString, Long> listed) {
    return List.copyOf(listed.values()).get(listed.size() - 1);
  }

  @Test
  void a_32_bit_program_can_seek_to_a_truncated_offset() throws Exception {
    makeNumbered(20);
    Map<ByteString, Long> offsets = reopenAndList(2, 20);
    for (int i = 0; i < 19; i++) {
      int truncated = offsets.get(numbered(i)).intValue();
      assertThat(truncated).isPositive();
      assertThat(reopenAndList(truncated, 1)).containsOnlyKeys(numbered(i + 1));
    }
  }

  /** Lists through a new handle, as an NFS server does. */
  private Map<ByteString, Long> reopenAndList(long offset, int room) throws ErrorCodeException {
    long handle = vfs.directories().open(root);
    try {
      return list(handle, offset, room);
    } finally {
      vfs.directories().release(handle);
    }
  }

  @Test
  @Tag("extended")
  void a_listing_that_reopens_for_each_read_has_every_name_once_while_another_host_changes_some()
      throws Exception {
    makeNumbered(PAGES_AND_MORE);
    List<ByteString> names = new ArrayList<>();
    try (LocalMount other = new LocalMount(cluster, fileSystem)) {
      for (Map<ByteString, Long> some = reopenAndList(2, 128); !some.isEmpty(); ) {
        names.addAll(some.keySet());
        other.vfs.entries().unlink(root, names.get(names.size() - 1));
        other.vfs.entries().unlink(root, names.get(names.size() - 3));
        other.vfs.entries().make(CALLER, root, name("a" + names.size()), FileType.REGULAR, 0644, 0);
        double before = mount.requests("LIST_DIRECTORY");
        some = reopenAndList(lastOffset(some), 128);
        assertThat(mount.requests("LIST_DIRECTORY") - before).isLessThanOrEqualTo(3);
      }
    }
    assertThat(names)
        .isEqualTo(IntStream.range(0, PAGES_AND_MORE).mapToObj(i -> numbered(i)).toList());
  }

  @Test
  @Tag("extended")
  void a_new_mount_finds_the_offset_of_an_existing_entry_and_rejects_others() throws Exception {
    makeNumbered(PAGES_AND_MORE);
    Map<ByteString, Long> offsets = reopenAndList(2, PAGES_AND_MORE);
    vfs.entries().unlink(root, numbered(1));
    mount.close();
    mount = new LocalMount(cluster, fileSystem);
    vfs = mount.vfs;

    assertThat(reopenAndList(offsets.get(numbered(PAGES_AND_MORE - 2)), 9))
        .containsExactly(Map.entry(numbered(PAGES_AND_MORE - 1), lastOffset(offsets)));
    for (long unknown : List.of(offsets.get(numbered(1)), 5L, Long.MAX_VALUE)) {
      assertThat(refusal(() -> reopenAndList(unknown, 9))).isEqualTo(ErrorCode.EINVAL);
    }
  }

  private void makeNumbered(int count) throws Exception {
    Crowd.make(
        count, i -> vfs.entries().make(CALLER, root, numbered(i), FileType.REGULAR, 0644, 0));
  }

  private static ByteString numbered(int number) {
    return name("f-%06d".formatted(number));
  }

  @Test
  @Tag("extended")
  void an_offset_of_an_open_directory_leads_to_the_same_place_whatever_is_removed_and_added()
      throws Exception {
    makeNumbered(PAGES_AND_MORE);
    long handle = vfs.directories().open(root);
    Map<ByteString, Long> behind = listAll(handle);
    assertThat(behind).hasSize(PAGES_AND_MORE + 2);

    Set<Integer> removed = new HashSet<>();
    Random random = new Random(7);
    for (int i = 0; i < 250; i++) {
      removed.add(i);
      removed.add(random.nextInt(PAGES_AND_MORE));
    }
    List<Integer> changed = List.copyOf(removed);
    Crowd.make(
        changed.size(),
        i -> {
          int number = changed.get(i);
          vfs.entries().unlink(root, numbered(number));
          vfs.entries()
              .make(CALLER, root, name("f-%06d-new".formatted(number)), FileType.REGULAR, 0644, 0);
        });

    List<Integer> seeks =
        new ArrayList<>(List.of(1_000, 0, PAGES_AND_MORE - 2, 2_047, 2_048, 249, 2_100));
    for (int i = 0; i < 20; i++) {
      seeks.add(random.nextInt(PAGES_AND_MORE - 1));
    }
    for (int number : seeks) {
      List<ByteString> next =
          IntStream.range(number + 1, PAGES_AND_MORE)
              .filter(i -> !removed.contains(i))
              .limit(150)
              .mapToObj(OpenDirectoriesTest::numbered)
              .toList();
      assertThat(
              list(handle, behind.get(numbered(number)), 700).keySet().stream()
                  .filter(behind::containsKey)
                  .limit(150))
          .as("names behind number %s", number)
          .containsExactlyElementsOf(next);
    }
    vfs.directories().release(handle);
  }

  @Test
  @Tag("extended")
  void a_directory_that_is_emptied_while_it_is_read_shows_every_name_once() throws Exception {
    makeNumbered(PAGES_AND_MORE);
    double before = mount.requests("LIST_DIRECTORY");
    long handle = vfs.directories().open(root);
    long at = lastOffset(list(handle, 0, 2));
    List<ByteString> names = new ArrayList<>();
    while (true) {
      Map<ByteString, Long> some = list(handle, at, 100);
      if (some.isEmpty()) {
        break;
      }
      List<ByteString> found = List.copyOf(some.keySet());
      Crowd.make(found.size(), i -> vfs.entries().unlink(root, found.get(i)));
      names.addAll(found);
      at = lastOffset(some);
    }

    assertThat(names).hasSize(PAGES_AND_MORE).doesNotHaveDuplicates();
    assertThat(mount.requests("LIST_DIRECTORY") - before)
        .isEqualTo(Math.ceil(PAGES_AND_MORE / (double) MetadataReader.LIST_PAGE));
    assertThat(list(handle, 0, 10)).as("after rewinddir").hasSize(2);
    vfs.directories().release(handle);
  }

  @Test
  void a_directory_that_another_mount_has_removed_is_stale_and_not_empty() throws IOException {
    InodeId directory =
        vfs.entries().make(CALLER, root, name("d"), FileType.DIRECTORY, 0755, 0).id();
    write(directory, "f", random(1, 10));
    try (LocalMount other = new LocalMount(cluster, fileSystem)) {
      other.vfs.entries().unlink(directory, name("f"));
      other.vfs.entries().removeDirectory(root, name("d"));
    }
    assertThat(refusal(() -> vfs.directories().open(directory))).isEqualTo(ErrorCode.ESTALE);
    assertThat(refusal(() -> vfs.entries().unlink(directory, name("f"))))
        .isEqualTo(ErrorCode.ESTALE);
    mount.dropCaches();
    assertThat(refusal(() -> vfs.directories().open(directory))).isEqualTo(ErrorCode.ESTALE);
  }

  @Test
  void a_directory_that_was_removed_here_lists_as_empty_to_who_works_in_it() throws IOException {
    InodeId directory =
        vfs.entries().make(CALLER, root, name("d"), FileType.DIRECTORY, 0755, 0).id();
    vfs.entries().removeDirectory(root, name("d"));
    long handle = vfs.directories().open(directory);
    List<String> names = new ArrayList<>();
    vfs.directories().read(handle, 0, (name, inode, type, next) -> names.add(name.toStringUtf8()));
    vfs.directories().release(handle);
    assertThat(names).containsExactly(".", "..");
  }

  @Test
  void a_seek_brings_few_names_with_attributes_and_reading_on_all_others() throws Exception {
    makeNumbered(50);
    long handle = vfs.directories().open(root);
    List<Long> all = List.copyOf(listAll(handle).values());
    List<Long> offsets = new ArrayList<>();

    vfs.directories()
        .readWithAttributes(
            handle, all.get(9), (name, inode, type, next, known, leased) -> offsets.add(next));
    assertThat(offsets).isEqualTo(all.subList(10, 14));
    vfs.directories()
        .readWithAttributes(
            handle, all.get(13), (name, inode, type, next, known, leased) -> offsets.add(next));
    assertThat(offsets).hasSize(42).doesNotHaveDuplicates();
    vfs.directories().release(handle);
  }
}
