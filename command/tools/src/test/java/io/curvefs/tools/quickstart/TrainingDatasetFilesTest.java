package io.curvefs.tools.quickstart;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class TrainingDatasetFilesTest {
  private static final TrainingDataset.DatasetShape SHAPE =
      new TrainingDataset.DatasetShape(20, 3, 2, (5 << 20) + 12345);

  @TempDir Path directory;
  private final TrainingDataset set = new TrainingDataset(7, SHAPE);
  private TrainingDatasetFiles copy;

  @BeforeEach
  void write() throws IOException {
    copy = new TrainingDatasetFiles(set, directory, 3);
    copy.write();
  }

  @AfterEach
  void close() {
    copy.close();
  }

  @Test
  void what_was_written_is_read_back() throws IOException {
    assertThat(copy.isComplete()).isTrue();
    assertThat(copy.files()).hasSize(22);
    assertThat(copy.read(1)).isPositive();
  }

  @Test
  void one_flipped_bit_makes_the_file_wrong() throws IOException {
    Path damaged = copy.files().get(21);
    try (RandomAccessFile file = new RandomAccessFile(damaged.toFile(), "rw")) {
      file.seek(file.length() - 1);
      int old = file.read();
      file.seek(file.length() - 1);
      file.write(old ^ 1);
    }

    assertThatThrownBy(() -> copy.read(1)).hasMessageContaining(damaged + " read back with wrong");
  }

  @ParameterizedTest
  @ValueSource(ints = {-1, 1})
  void a_file_that_is_too_short_or_too_long_is_wrong(int change) throws IOException {
    Path damaged = copy.files().get(0);
    try (RandomAccessFile file = new RandomAccessFile(damaged.toFile(), "rw")) {
      file.setLength(file.length() + change);
    }

    assertThatThrownBy(() -> copy.read(1)).hasMessageContaining(damaged + " read back with wrong");
  }
}
