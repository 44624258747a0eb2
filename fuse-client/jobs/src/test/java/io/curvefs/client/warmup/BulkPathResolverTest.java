package io.curvefs.client.warmup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.client.job.JobBudget;
import io.curvefs.client.job.JobReservation;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;

/** A page of {@link FakeTree} has 100 names; a lookup of a path in a directory asks for both. */
class BulkPathResolverTest {
  private final FakeTree tree = new FakeTree();
  private final WarmupPathResolver paths =
      new WarmupPathResolver(tree, ByteString.copyFromUtf8("/mnt"));

  private List<String> files(int directories, int filesOfEach) throws ErrorCodeException {
    List<String> files = new ArrayList<>();
    for (int d = 0; d < directories; d++) {
      InodeId directory = tree.directory(tree.root().id(), "d%04d".formatted(d));
      for (int f = 0; f < filesOfEach; f++) {
        tree.file(directory, "f%04d".formatted(f), files.size());
        files.add("/d%04d/f%04d".formatted(d, f));
      }
    }
    return files;
  }

  /** Looks up all paths, each of which must be the file of its number; returns lookups. */
  private int lookups(BulkPathResolver listed, List<String> order, List<String> files)
      throws IOException {
    int before = tree.lookups.get();
    for (String path : order) {
      assertThat(listed.resolve(ByteString.copyFromUtf8(path)).length())
          .as(path)
          .isEqualTo(files.indexOf(path));
    }
    return tree.lookups.get() - before;
  }

  /** A reservation that is not admitted grants only the included bytes. */
  private BulkPathResolver withRoomFor(long names) {
    JobReservation none = new JobBudget(0, 1).newReservation(0, 0, 0);
    return new BulkPathResolver(tree, paths, none.allowance(names * BulkPathResolver.NAME_BYTES));
  }

  @Test
  void a_list_in_any_order_costs_a_few_lookups_for_each_page_of_its_directories()
      throws IOException {
    List<String> files = files(5, 400);
    assertThat(lookups(withRoomFor(50_000), files, files)).isLessThan(200);

    List<String> order = new ArrayList<>(files);
    Collections.reverse(order);
    assertThat(lookups(withRoomFor(50_000), order, files)).isLessThan(400);

    Collections.shuffle(order, new Random(1));
    assertThat(lookups(withRoomFor(50_000), order, files)).isLessThan(400);
  }

  @Test
  void a_directory_larger_than_what_is_remembered_is_still_cheap_in_order() throws IOException {
    List<String> files = files(1, 2000);
    assertThat(lookups(withRoomFor(250), files, files)).isLessThan(100);

    List<String> order = new ArrayList<>(files);
    Collections.shuffle(order, new Random(1));
    assertThat(lookups(withRoomFor(250), order, files))
        .as("two for each, and one for each page")
        .isLessThan(2 * files.size() + 20);
  }

  @Test
  void directories_with_a_file_each_are_not_listed_and_many_are_forgotten() throws IOException {
    List<String> files = files(1000, 1);
    assertThat(lookups(withRoomFor(50), files, files)).isEqualTo(2 * files.size());
  }

  @Test
  void what_is_not_there_is_not_found_and_what_is_new_is() throws IOException {
    List<String> files = files(1, 50);
    BulkPathResolver listed = withRoomFor(50_000);
    lookups(listed, files, files);

    assertThatThrownBy(() -> listed.resolve(ByteString.copyFromUtf8("/d0000/none")))
        .isInstanceOf(ErrorCodeException.class);
    tree.file(tree.child(tree.root().id(), ByteString.copyFromUtf8("d0000")).id(), "new", 7);
    assertThat(listed.resolve(ByteString.copyFromUtf8("/d0000/new")).length()).isEqualTo(7);
    assertThat(listed.resolve(ByteString.copyFromUtf8("/")).isDirectory()).isTrue();
    assertThat(listed.resolve(ByteString.copyFromUtf8("/d0000/.")).isDirectory()).isTrue();
  }
}
