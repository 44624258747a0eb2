package io.curvefs.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.installation.Commands;
import io.curvefs.e2e.testing.Checkout;
import io.curvefs.e2e.testing.Shell;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** The Helm chart, and the manifests that are made of it. */
@Tag("long")
class ChartTest {
  private static final Path CHART = Checkout.HOME.resolve("deploy/helm/curvefs-csi");

  @BeforeAll
  static void requireHelm() {
    CsiTest.require("helm", "micromamba install -c conda-forge kubernetes-helm");
  }

  private static Shell.Result template(Object... values) {
    return Shell.run(
        Commands.line(
                "helm", "template", "curvefs", CHART, "--namespace", "curvefs", List.of(values))
            .toArray());
  }

  @Test
  void helm_finds_no_fault() {
    assertThat(
            Shell.run(
                    "helm",
                    "lint",
                    "--strict",
                    CHART,
                    "--values",
                    Checkout.HOME.resolve("deploy/kubernetes/values.yaml"))
                .ok()
                .out())
        .contains("0 chart(s) failed");
  }

  @Test
  void the_manifests_are_what_the_chart_renders() throws IOException {
    assertThat(
            significant(
                Files.readString(Checkout.HOME.resolve("deploy/kubernetes/curvefs-csi.yaml"))))
        .as("render them anew as deploy/kubernetes/values.yaml says")
        .isEqualTo(
            significant(
                template("--values", Checkout.HOME.resolve("deploy/kubernetes/values.yaml"))
                    .ok()
                    .out()));
  }

  /** Versions of Helm differ in their empty lines. */
  private static List<String> significant(String manifests) {
    return manifests.lines().filter(line -> !line.isBlank()).toList();
  }

  @Test
  void values_that_have_no_default_are_asked_for() {
    assertThat(template("--set", "image=i").err()).contains("set metaservers");
    assertThat(template("--set", "metaservers={m:1}").err()).contains("set image");
  }

  @Test
  void an_open_cluster_needs_no_secret() {
    assertThat(
            template(
                    "--set", "image=i,metaservers={m:1},storageClass.fileSystem=train,tokenSecret=")
                .ok()
                .out())
        .contains("kind: StorageClass")
        .doesNotContain("secret");
  }
}
