package io.curvefs.e2e.project;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.GuideRun;
import io.curvefs.e2e.fixture.Manual;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Runs every {@code sh} block of the user guides as an ordinary user, on root's mounts. */
@Tag("extended")
@Timeout(900)
class UserGuidesTest {
  private static final String TRAINING = "docs/using/training.md";
  private static final String SLURM_TEST = "end-to-end/src/test/resources/slurm/run-example";
  private static final Pattern GET_COUNT =
      Pattern.compile("(?m)^curvefs\\.s3\\.requests\\S*GET\\S* +(\\d+)");
  private static final String HAS_NO_TOKEN =
      "{ curvefs fs list 2>&1 || true; } | grep 'authentication required: no token found'";

  private static final String JOBS_CHANGE_THE_SOURCE =
      "(cd /nfs/team; rm datasets/v1/dropped; mv datasets/v1 datasets/v2; ln -sfn v2 datasets/latest; echo weights > runs/step-2; echo more >> runs/step-1; setfacl -dm u:alice:rwx .)";

  private static final String OMITS_ENTRIES_OF_JUICEFS =
      """
      cd; mkdir -p jfs/{.trash,a}; touch jfs/{.trash/x,.config,.stats,a/.config}
      curvefs copy --exclude '/.{trash,config,stats,accesslog,control}' jfs /mnt/train/jfs
      test "$(cd /mnt/train/jfs; find . | sort | xargs)" = '. ./a ./a/.config'
      """;

  /** The metaserver learns of the trash with its next heartbeat. */
  private static final String AWAIT_TRASH =
      "await sh -c 'cd /mnt/train; touch probe; rm probe; curvefs trash list . | grep probe'";

  /** Deleted files are reclaimed in the background, and only a removal shows when that is done. */
  private static final String AWAIT_UNUSED_SOURCE =
      """
      await sudo curvefs source remove train s3://archive/
      sudo curvefs source set train s3://archive/ --profile lab
      """;

  /** The guide starts and stops a quickstart. */
  @Test
  void a_user_follows_the_training_guide() {
    String output =
        new GuideRun().page(TRAINING).before("curvefs stop", HAS_NO_TOKEN).run().get(TRAINING);

    List<Long> gets =
        GET_COUNT.matcher(output).results().map(count -> Long.valueOf(count.group(1))).toList();
    assertThat(gets).as("GET requests before and after the epochs").hasSize(2);
    assertThat(gets.get(1)).isEqualTo(gets.get(0)).isGreaterThanOrEqualTo(1000);
  }

  @Test
  @Tag("long")
  void a_user_follows_every_other_guide() {
    Map<String, String> outputs =
        new GuideRun()
            .setUp("cluster", "mount")
            .page("docs/using/copy.md")
            .then("diff -r /data/imagenet /mnt/train/unpacked")
            .then("diff -r /data/imagenet /mnt/train/samples")
            .then("test ! -e /mnt/train/imagenet-cleaned")
            .page("docs/using/migration.md")
            .before("on the first host", "sudo rm -r /mnt/train/team/{datasets,runs}")
            .before("--trust-times", JOBS_CHANGE_THE_SOURCE)
            .then("sudo diff -r -x '.nfs*' /nfs/team /nfs/returned")
            .then("test \"$(getfacl -Rsp /nfs/returned/datasets 2>&1)\" = ''")
            .then("sudo diff -r /nfs/returned /nfs/returned-moved")
            .then(
                "cd /nfs/returned; test runs/step-1 -ef datasets/model -a -O runs/step-2 -a ! -e runs/.nfs0001")
            .then(OMITS_ENTRIES_OF_JUICEFS)
            .page("docs/using/export.md")
            .page("docs/using/import.md")
            .before(
                "curvefs remove",
                "test \"$(cat /mnt/train/coco-jpg/*/* | xargs)\""
                    + " = 'annotations/train.json train2017/1.jpg'")
            .before("source remove", AWAIT_UNUSED_SOURCE)
            .page("docs/using/doctor.md")
            .then("grep -q '<svg' report.html")
            .page("docs/using/caching.md")
            .page("docs/reference/warmup-attribute.md")
            .page("docs/using/snapshots.md")
            .before("rm -r", AWAIT_TRASH)
            .then("test -e /mnt/train/images/class-01/image-0004.ppm")
            .then("grep weights /mnt/train/run1/checkpoint")
            .page("docs/using/restarts.md")
            .then(HAS_NO_TOKEN)
            .page("docs/using/mounting.md")
            .runElsewhere(
                "sudo systemctl enable --now curvefs-mount@train",
                "packaging/trial",
                "systemctl enable --now curvefs-mount@train")
            .page("docs/using/write-back.md")
            .page("docs/using/spark.md")
            .page("docs/using/slurm.md")
            .runElsewhere(
                "CURVEFS_DIR=/mnt/train/$USER sbatch train.sbatch images runs/first --steps 5000",
                SLURM_TEST,
                "train.sbatch data run --steps")
            .runElsewhere(
                "CURVEFS_SOURCE=meta1:6700/train sbatch train.sbatch images runs/first --steps 5000",
                SLURM_TEST,
                "train.sbatch data run --steps")
            .run();

    assertThat(Manual.pages("docs/using"))
        .filteredOn(page -> !outputs.containsKey(page))
        .containsExactly(TRAINING);
  }
}
