package io.curvefs.simulation.volumes;

import com.google.protobuf.ByteString;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.simulation.Simulation;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import java.util.random.RandomGenerator;
import java.util.stream.Stream;

/** The files of a run, on which all hosts work without any coordination. */
final class VolumeFiles {
  private static final int FILES_MAX = 20;
  private static final int WRITE_SECTORS_MAX = 160;

  private final Simulation simulation;
  private final RandomGenerator random;
  private final List<InodeId> directories = new ArrayList<>();

  /** The files that must exist. */
  private final List<StampedFile> live = new ArrayList<>();

  /** The files whose creation or removal has not succeeded. */
  private final List<StampedFile> doubtful = new ArrayList<>();

  /** The block cache that all hosts share. It evicts nothing. */
  final Map<SliceBlockId, ByteBuffer> cache = new HashMap<>();

  private int lastNumber;

  VolumeFiles(Simulation simulation) {
    this.simulation = simulation;
    random = simulation.random();
  }

  void createDirectory(VolumeMount mount) throws ErrorCodeException {
    directories.add(
        mount.createDirectory(ByteString.copyFromUtf8("directory" + directories.size())));
  }

  /** Returns a file that is not created yet, and that no step uses. */
  StampedFile newFile() {
    return new StampedFile(
        simulation, ++lastNumber, directories.get(random.nextInt(directories.size())));
  }

  /** Performs one random operation. */
  void step(VolumeMount mount) throws IOException {
    int count = random.nextInt(1, WRITE_SECTORS_MAX);
    if (live.size() <= random.nextInt(FILES_MAX)) {
      create(mount, count);
      return;
    }
    StampedFile file = live.get(random.nextInt(live.size()));
    file.check(mount);
    Duration delay =
        simulation.chance(0.1) ? Duration.ofMillis(random.nextInt(10_000)) : Duration.ZERO;
    if (simulation.chance(0.2)) {
      mount.warm(file.inode(mount), delay);
    }
    switch (random.nextInt(file.isExact() ? 6 : 10)) {
      case 0, 1 -> file.write(mount, random.nextInt(file.sectors() + 1), 1 + count / 4, delay);
      case 2 -> file.write(mount, file.sectors(), count, delay);
      case 3 -> file.truncate(mount, count - 1);
      default -> remove(mount, file);
    }
  }

  void create(VolumeMount mount, int sectors) throws IOException {
    StampedFile file = newFile();
    doubtful.add(file);
    file.create(mount);
    doubtful.remove(file);
    live.add(file);
    file.write(mount, 0, sectors, Duration.ZERO);
  }

  private void remove(VolumeMount mount, StampedFile file) throws ErrorCodeException {
    if (live.remove(file)) {
      doubtful.add(file);
    }
    file.removeIfExists(mount);
    doubtful.remove(file);
  }

  /** Removes the chosen files, and those that failed operations may have left. */
  void removeAll(VolumeMount mount, Predicate<StampedFile> isChosen) throws ErrorCodeException {
    for (StampedFile file :
        Stream.concat(doubtful.stream(), live.stream().filter(isChosen)).toList()) {
      remove(mount, file);
    }
  }

  void checkAll(VolumeMount mount) throws IOException {
    for (StampedFile file : live) {
      file.check(mount);
    }
  }
}
