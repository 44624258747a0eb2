package io.curvefs.e2e.project;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What examples/ has, as its README runs it. */
@Tag("extended")
class ExamplesTest {
  private static final Path IMAGE_FOLDER = Checkout.HOME.resolve("examples/imagefolder");
  private static final Path SHARDS = Checkout.HOME.resolve("examples/shards");
  private static final Path CHECKPOINT = Checkout.HOME.resolve("examples/checkpoint");
  private static final Pattern EPOCH =
      Pattern.compile("epoch \\d: (\\d+) images, .*, checksum ([0-9a-f]{8})");

  private static Mount mount;

  @TempDir private Path local;

  @BeforeAll
  static void mount() {
    mount = SharedCluster.get().mount(SharedCluster.newFileSystem());
  }

  @AfterAll
  static void unmount() {
    mount.unmount();
  }

  @Test
  void an_image_folder_is_warmed_and_read_in_every_epoch_as_it_was_written() {
    Path images = mount.path("images");
    Path original = local.resolve("images");
    run("make_dataset.py", original, "--classes", 3, "--images", 20);
    Shell.run("cp", "-r", original, images).ok();
    mount.awaitUploads();
    mount.dropCaches();
    double gets = mount.distinctGets();

    List<String> expected = epochs(run("train.py", original, "--epochs", 1));
    List<String> epochs = epochs(run("job.sh", images, "--epochs", 2, "--workers", 2));

    assertThat(expected).singleElement().asString().startsWith("60 images");
    assertThat(epochs).containsExactly(expected.get(0), expected.get(0));
    assertThat(mount.distinctGets() - gets)
        .as("S3 GETs: one for each image, of the warmup")
        .isEqualTo(60);
  }

  @Test
  @Tag("extended")
  void several_workers_stream_every_sample_of_the_shards_in_every_epoch() {
    Path shards = mount.path("shards");
    Path original = local.resolve("shards");
    for (Path directory : List.of(original, shards)) {
      Shell.run(SHARDS.resolve("make_shards.py"), directory, "--shards", 5, "--samples", 12).ok();
    }
    mount.dropCaches();

    List<String> expected = streamed(original, 1);

    assertThat(expected).hasSize(2).allMatch(epoch -> epoch.contains(": 60 samples, checksum "));
    assertThat(streamed(shards, 3)).isEqualTo(expected);
  }

  @Test
  @Tag("long")
  void another_mount_loads_the_latest_complete_checkpoint() throws IOException {
    Path requirements = CHECKPOINT.resolve("requirements.txt");
    Shell.run(
            "python3",
            "-m",
            "pip",
            "install",
            "--no-compile",
            "--target",
            local,
            "-r",
            requirements)
        .ok();
    Mount reader = SharedCluster.get().mount(mount.fileSystem());

    checkpoint("save", mount.path("run"), 9);
    String saved = checkpoint("save", mount.path("run"), 10);
    assertThat(mount.path("run").toFile().list())
        .containsExactlyInAnyOrder("step-000000009.safetensors", "step-000000010.safetensors");
    Files.writeString(mount.path("run/.step-000000011.safetensors.0.tmp"), "interrupted");

    assertThat(saved).startsWith("step-000000010.safetensors: 2 tensors, checksum ");
    assertThat(checkpoint("load", reader.path("run"), 0)).isEqualTo(saved);
    reader.unmount();
  }

  /** The lines of two epochs, without their throughput. */
  private static List<String> streamed(Path directory, int workers) {
    String out =
        Shell.run(SHARDS.resolve("load.py"), directory, "--epochs", 2, "--workers", workers)
            .ok()
            .out();
    return out.replaceAll(" \\d+ MB/s,", "").lines().toList();
  }

  /** The file, tensor count and checksum that checkpoint.py reports. */
  private String checkpoint(String action, Path directory, int step) {
    Path script = CHECKPOINT.resolve("checkpoint.py");
    String out =
        Shell.run(
                "env",
                "PYTHONPATH=" + local,
                script,
                action,
                directory,
                "--step",
                step,
                "--layers",
                2)
            .ok()
            .out();
    return out.substring(out.indexOf(' ') + 1, out.lastIndexOf(','));
  }

  private static String run(String script, Object... arguments) {
    List<Object> command = new ArrayList<>(List.of(IMAGE_FOLDER.resolve(script)));
    command.addAll(List.of(arguments));
    return Shell.run(command.toArray()).ok().out();
  }

  /** How many images each epoch read, and their checksum. */
  private static List<String> epochs(String out) {
    return EPOCH
        .matcher(out)
        .results()
        .map(epoch -> epoch.group(1) + " images, checksum " + epoch.group(2))
        .toList();
  }
}
