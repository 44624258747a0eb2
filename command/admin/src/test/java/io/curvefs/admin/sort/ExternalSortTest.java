package io.curvefs.admin.sort;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.CodedOutputStream;
import io.curvefs.client.inspect.TaskProgressListener;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class ExternalSortTest {
  private static final int RECORD_BYTES = 8;
  private static final int BLOCK = SpillFile.BLOCK_BYTES;

  @TempDir private Path directory;
  private final List<Long> model = new ArrayList<>();
  private final List<Long> visited = new ArrayList<>();
  private int decoded;
  private int encoded;

  private final class Codec implements SpillCodec<Long> {
    @Override
    public void write(Long record, CodedOutputStream out) throws IOException {
      encoded++;
      out.writeInt64NoTag(record);
    }

    @Override
    public Long read(CodedInputStream in) throws IOException {
      decoded++;
      return in.readInt64();
    }

    @Override
    public int heapBytes(Long record) {
      return RECORD_BYTES;
    }
  }

  private ExternalSort<Long> filled(int count, int inMemory) throws IOException {
    ExternalSort<Long> sort =
        new ExternalSort<>(
            new SortSpace(directory, (long) inMemory * RECORD_BYTES),
            Comparator.<Long>naturalOrder(),
            new Codec());
    for (long value : new SplittableRandom(1).longs(count, -count - 1, count).toArray()) {
      sort.add(value);
      model.add(value);
    }
    model.sort(null);
    return sort;
  }

  @ParameterizedTest
  @CsvSource({"0,1,0", "100,100,0", "101,100,1", "64,1,6", "100000,40000,1", "100000,20000,3"})
  void records_arrive_in_order_after_as_few_merges_as_the_memory_allows(
      int count, int inMemory, int merges) throws IOException {
    long[] shown = {0};
    try (ExternalSort<Long> sort = filled(count, inMemory)) {
      assertThat(count - encoded).isLessThanOrEqualTo(inMemory);
      sort.drain("task", (task, done, total) -> shown[0] = done, visited::add);
    }

    assertThat(visited).isEqualTo(model);
    assertThat(decoded).isEqualTo(merges * count);
    assertThat(shown[0]).isEqualTo(count);
    assertThat(OpenSpillFiles.in(directory)).isEmpty();
  }

  @Test
  void the_file_is_private_and_has_no_name_that_a_kill_could_leave() throws IOException {
    ExternalSort<Long> sort = filled(10, 2);
    List<Path> open = OpenSpillFiles.in(directory);
    assertThat(open).hasSize(1);
    assertThat(Files.getPosixFilePermissions(open.get(0)))
        .isEqualTo(PosixFilePermissions.fromString("rw-------"));
    assertThat(directory).isEmptyDirectory();

    sort.close();
    assertThat(OpenSpillFiles.in(directory)).isEmpty();
  }

  @ParameterizedTest
  @ValueSource(strings = {"flipped", "zeroed", "misplaced", "truncated"})
  void a_damaged_file_fails_before_the_first_record(String damage) throws IOException {
    try (ExternalSort<Long> sort = filled(100_000, 40_000);
        RandomAccessFile file =
            new RandomAccessFile(OpenSpillFiles.in(directory).get(0).toFile(), "rw")) {
      byte[] block = new byte[BLOCK];
      if (damage.equals("misplaced")) {
        file.readFully(block);
      }
      file.seek(BLOCK);
      switch (damage) {
        case "flipped" -> {
          int first = file.read();
          file.seek(BLOCK);
          file.write(first ^ 1);
        }
        case "truncated" -> file.setLength(file.length() - 1);
        default -> file.write(block);
      }

      assertThatThrownBy(() -> sort.drain("task", TaskProgressListener.NONE, visited::add))
          .hasMessageContainingAll(directory + " is damaged", "--temp-dir");
    }
    assertThat(visited).isEmpty();
  }

  @Test
  void damage_during_the_merge_fails_before_a_record_is_skipped() throws IOException {
    try (ExternalSort<Long> sort = filled(100_000, 50_000)) {
      assertThatThrownBy(
              () ->
                  sort.drain(
                      "task",
                      TaskProgressListener.NONE,
                      record -> {
                        if (visited.isEmpty()) {
                          OpenSpillFiles.damage(directory);
                        }
                        visited.add(record);
                      }))
          .hasMessageContaining("is damaged");
    }
    assertThat(visited).isNotEmpty().isEqualTo(model.subList(0, visited.size()));
  }

  @Test
  void a_full_disk_or_a_missing_directory_is_reported_with_the_fix() throws IOException {
    try (SpillFile full = new SpillFile(new RandomAccessFile("/dev/full", "rw"), directory)) {
      assertThatThrownBy(() -> full.append().close())
          .hasMessageContainingAll(directory.toString(), "free up space", "--temp-dir");
    }
    assertThatThrownBy(() -> SpillFile.createIn(directory.resolve("missing")))
        .hasMessageContainingAll("missing", "--temp-dir");
  }
}
