package io.curvefs.e2e.command;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.e2e.fixture.ThirdPartyS3Server;
import io.curvefs.localcluster.LocalClusterArguments;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * Import and export with other people's software: MinIO, SeaweedFS and Ceph RGW as the store, boto3
 * as the other client, and a model from the Hugging Face hub.
 */
@Tag("long")
@Timeout(900)
class ImportInteropTest {
  private static final String MODEL = "sentence-transformers/all-MiniLM-L6-v2";
  private static final Path INTEROP =
      Checkout.HOME.resolve("end-to-end/src/test/resources/interop");
  private static final Path PACKAGES = Checkout.HOME.resolve("end-to-end/target/interop-packages");
  private static final Path IMAGE_FOLDER = Checkout.HOME.resolve("examples/imagefolder");

  private static final String UNUSUAL_NAMES =
      """
      mkdir -p 'names/with blank'; cd names; touch empty
      for name in 'with blank/a b' 'a+b' '100%' '%41' $'\\xe6\\x95\\xb0\\xe6\\x8d\\xae' 'a&<b>' "it's" 'q?x=1#y'; do
        echo "$name" > "$name"
      done
      """;

  @TempDir private static Path original;

  @TempDir private Path local;
  private ThirdPartyS3Server server;
  private Mount mount;

  @BeforeAll
  static void createDataset() {
    Path requirements = INTEROP.resolve("requirements.txt");
    if (Files.notExists(PACKAGES.resolve("boto3"))) {
      Shell.run("python3", "-m", "pip", "install", "--target", PACKAGES, "-r", requirements).ok();
    }
    python(List.of(), "fetch_model", MODEL, original.resolve("model")).ok();
    Path images = original.resolve("images");
    Shell.run(IMAGE_FOLDER.resolve("make_dataset.py"), images, "--classes", 4, "--images", 25).ok();
    Shell.bash(original, UNUSUAL_NAMES);
  }

  @ParameterizedTest
  @EnumSource(ThirdPartyS3Server.Product.class)
  void a_model_and_an_image_folder_are_imported_loaded_and_exported(ThirdPartyS3Server.Product kind)
      throws IOException {
    try (ThirdPartyS3Server started = new ThirdPartyS3Server(kind, local.resolve("server"))) {
      server = started;
      Await.until(
          "the first bucket",
          Duration.ofMinutes(4),
          () -> {
            server.requireAlive();
            return tryBoto("create", "datasets").exit() == 0;
          });
      boto("upload", original, "datasets", "set/");
      mount = SharedCluster.get().mount(SharedCluster.newFileSystem(Storage.BUCKET));
      String objects = boto("describe", "datasets");

      importAndLoad();
      exportAndDownload();
      assertThat(boto("describe", "datasets")).as("the source").isEqualTo(objects);
      followTheSource();
      keepReadingAnOldVersion();
      materializeAndDropTheSource();
      mount.unmount();
    }
  }

  private void importAndLoad() {
    curvefsWithKeys("import", "s3://datasets/set/", mount.path("set"));

    assertThat(boto("load_model", mount.path("set/model")))
        .startsWith("104 tensors")
        .isEqualTo(boto("load_model", original.resolve("model")));
    assertThat(epoch(mount.path("set/images")))
        .startsWith("100 images")
        .isEqualTo(epoch(original.resolve("images")));
    Shell.run("diff", "-r", original, mount.path("set")).ok();
    maintain("fsck", mount.fileSystem()).ok();
  }

  /** The tree has imported files, one of them with a local change, and files of its own. */
  private void exportAndDownload() {
    Path expected = local.resolve("expected");
    Shell.run("cp", "-r", original, expected).ok();
    Shell.run(Checkout.CURVEFS, "clone", mount.path("set"), mount.path("run")).ok();
    for (Path tree : List.of(expected, mount.path("run"))) {
      Shell.bash(
          tree,
          """
          echo tuned | dd of=model/model.safetensors bs=1 seek=70000000 conv=notrunc status=none
          seq 3000000 > train.log
          """);
    }
    boto("create", "models");

    curvefsWithKeys("export", mount.path("run"), "s3://models/run-42/");

    boto("download", "models", "run-42/", local.resolve("downloaded"));
    Shell.run("diff", "-r", expected, local.resolve("downloaded")).ok();
    String exported = boto("describe", "models");
    assertThat(exported).doesNotContain("unfinished upload");
    curvefsWithKeys("export", mount.path("run"), "s3://models/run-42/");
    assertThat(boto("describe", "models")).as("after a second export").isEqualTo(exported);
    Shell.run("rm", "-r", mount.path("run")).ok();
  }

  private void followTheSource() throws IOException {
    boto("put", "datasets", "set/names/a+b", "new\n");
    boto("put", "datasets", "set/names/added", "added\n");
    boto("delete", "datasets", "set/names/100%");
    mount.dropCaches();

    for (String name : List.of("a+b", "100%")) {
      assertThat(Shell.run("cat", mount.path("set/names/" + name)).err()).contains("Stale file");
    }
    Shell.Result fsck = maintain("fsck", mount.fileSystem());
    assertThat(fsck.exit()).isOne();
    assertThat(fsck.out())
        .contains("a+b has changed", "100% was deleted")
        .contains("curvefs import s3://datasets/set/ MOUNT/set/ --delete");

    Shell.run(Checkout.CURVEFS, "import", "s3://datasets/set/", mount.path("set"), "--delete").ok();

    assertThat(Files.readString(mount.path("set/names/a+b"))).isEqualTo("new\n");
    assertThat(Files.readString(mount.path("set/names/added"))).isEqualTo("added\n");
    assertThat(mount.path("set/names/100%")).doesNotExist();
    maintain("fsck", mount.fileSystem()).ok();
  }

  private void keepReadingAnOldVersion() throws IOException {
    boto("create", "versioned", "on");
    boto("put", "versioned", "a b", "first");
    curvefsWithKeys("import", "s3://versioned/", mount.path("versioned"));
    boto("put", "versioned", "a b", "second");

    assertThat(Files.readString(mount.path("versioned/a b"))).isEqualTo("first");
    curvefsWithKeys("import", "s3://versioned/", mount.path("versioned"));
    assertThat(Files.readString(mount.path("versioned/a b"))).isEqualTo("second");
  }

  private void materializeAndDropTheSource() {
    maintain("compact", mount.fileSystem(), "/set", "--materialize").ok();
    boto("delete", "datasets", "set/");
    mount.dropCaches();

    Shell.run("diff", "-r", "-x", "names", original, mount.path("set")).ok();
    maintain("fsck", mount.fileSystem(), "--read").ok();
  }

  /** Returns the image count and the checksum that the training example reports. */
  private static String epoch(Path images) {
    String out = Shell.run(IMAGE_FOLDER.resolve("train.py"), images, "--epochs", 1).ok().out();
    return out.replaceAll("(?s).*epoch 1: (\\d+ images), .*(checksum \\w+).*", "$1, $2");
  }

  private static Shell.Result maintain(Object... command) {
    return SharedCluster.get().run(LocalClusterArguments.line(command));
  }

  private void curvefsWithKeys(Object... command) {
    List<String> line =
        LocalClusterArguments.line(
            List.of("env", "CURVEFS_SECRET_KEY=" + ThirdPartyS3Server.SECRET_KEY, Checkout.CURVEFS),
            List.of(command),
            List.of(
                "--endpoint", server.endpoint(), "--access-key", ThirdPartyS3Server.ACCESS_KEY));
    Shell.run(line.toArray()).ok();
  }

  private String boto(Object... command) {
    return tryBoto(command).ok().out();
  }

  private Shell.Result tryBoto(Object... command) {
    return python(
        List.of(
            "AWS_ENDPOINT_URL=" + server.endpoint(),
            "AWS_ACCESS_KEY_ID=" + ThirdPartyS3Server.ACCESS_KEY,
            "AWS_SECRET_ACCESS_KEY=" + ThirdPartyS3Server.SECRET_KEY),
        command);
  }

  private static Shell.Result python(List<String> environment, Object... command) {
    return Shell.run(
        LocalClusterArguments.line(
                List.of("env", "PYTHONPATH=" + PACKAGES, "PYTHONUTF8=1"),
                List.of("HF_HUB_DISABLE_TELEMETRY=1", "AWS_EC2_METADATA_DISABLED=true"),
                environment,
                List.of("python3", INTEROP.resolve("client.py")),
                List.of(command))
            .toArray());
  }
}
