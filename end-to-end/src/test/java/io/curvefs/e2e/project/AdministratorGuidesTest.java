package io.curvefs.e2e.project;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.GuideRun;
import io.curvefs.e2e.fixture.Manual;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/**
 * Runs the {@code sh} blocks of the administrator's pages on one host. A block that needs systemd,
 * packages, Kubernetes or more hosts is listed with the test that runs its command, or as untested.
 */
@Tag("long")
@Timeout(900)
class AdministratorGuidesTest {
  private static final String PAGES = "docs/operating/";
  private static final String TESTS = "end-to-end/src/test/java/io/curvefs/e2e/";
  private static final String TRIAL = "packaging/trial";
  private static final String KUBERNETES = TESTS + "kubernetes/KubernetesTest.java";
  private static final String WRITE_FILE = "echo kept | sudo tee /mnt/train/file";
  private static final String FIND_FILE = "grep kept /mnt/train/file";

  @Test
  void an_administrator_sets_up_and_runs_a_cluster() {
    Map<String, String> outputs = operation().run();

    assertThat(outputs.get(PAGES + "s3.md")).contains("s3.new.example.com");
    assertThat(outputs.get(PAGES + "maintenance.md")).contains("/teams/vision");
  }

  @Test
  void an_administrator_rotates_the_key_and_moves_a_file_system() {
    migration().run();
  }

  @Test
  void an_administrator_recovers_from_the_bucket_and_from_a_backup_file() {
    recovery().run();
  }

  @Test
  void the_recipe_gives_a_user_write_back_the_shared_cache_and_an_import_source() {
    assertThat(recipe().run().get(PAGES + "recipe.md"))
        .contains("imported 1 files", "write-back is enabled", "Healthy", "3 of 3 up")
        .containsPattern("memcached +1 files")
        .containsPattern("memcached shared +2 of 2 servers");
  }

  @Test
  void every_block_is_run_or_listed() {
    assertThat(kubernetes().blocks()).as("blocks without a listed test").isEmpty();
    assertThat(List.of(operation(), migration(), recovery(), recipe(), kubernetes()))
        .flatMap(GuideRun::pages)
        .containsAll(Manual.pages(PAGES));
  }

  private static GuideRun operation() {
    GuideRun run =
        new GuideRun()
            .setUp("operating/hosts")
            .page(PAGES + "s3.md")
            .runElsewhere(
                block("s3.md", "list-object-versions"),
                TESTS + "command/CephRgwContractTest.java",
                "list-object-versions")
            .runElsewhere(
                block("s3.md", "put-bucket-lifecycle-configuration"),
                TESTS + "command/MinioContractTest.java",
                "put-bucket-lifecycle-configuration")
            .then("sudo curvefs fs delete train --yes")
            .then("while sudo curvefs fs list | grep '^train'; do sleep 1; done");
    return install(run)
        .page(PAGES + "maintenance.md")
        .then("sudo rm -r /var/lib/s3/datasets/imagenet; grep three /mnt/train/imagenet/a.jpg")
        .page(PAGES + "troubleshooting.md")
        .page(PAGES + "monitoring.md")
        .page(PAGES + "metaserver.md")
        .runElsewhere(
            block("metaserver.md", "systemctl restart"),
            TRIAL,
            "systemctl restart curvefs-metaserver")
        .untested(block("metaserver.md", "ssh root@meta4"))
        .runElsewhere(
            block("metaserver.md", "cluster remove"),
            TESTS + "cluster/GrowingClusterTest.java",
            "members(\"remove\"")
        .page(PAGES + "shared-cache.md")
        .untested(block("shared-cache.md", "apt-get install"))
        .untested(block("shared-cache.md", "enable --now curvefs-memcached"))
        .page(PAGES + "sites.md")
        .untested(block("sites.md", "rclone sync"))
        .then("sudo curvefs umount /mnt/train; sudo mount -t curvefs meta1:6700/train /mnt/train")
        .page(PAGES + "upgrading.md")
        .runElsewhere(block("upgrading.md", "apt-get"), TRIAL, "apt-get install -y ./newer.deb")
        .page(PAGES + "upgrading-older.md")
        .page(PAGES + "volumes.md")
        .untested(block("volumes.md", "curve-nbd map"))
        .then("echo hot | sudo tee /mnt/fast/hot/file; sudo curvefs umount /mnt/fast");
  }

  private static GuideRun migration() {
    return install(new GuideRun().setUp("operating/hosts"))
        .page(PAGES + "access.md")
        .then(WRITE_FILE)
        .page(PAGES + "backup.md")
        .answer("fs delete", "train")
        .then("sudo curvefs fsck train --read --meta new1:6700")
        .then("sudo mount -t curvefs new1:6700/train /mnt/train; " + FIND_FILE);
  }

  private static GuideRun recovery() {
    String loseTheMetaserver =
        "sudo curvefs umount /mnt/train; sudo stop-metaserver meta1 /var/lib/curvefs";
    String start = "sudo start-metaserver meta1 /var/lib/curvefs";
    String findTheFile = "sudo mount -t curvefs meta1:6700/train /mnt/train; " + FIND_FILE;
    return install(new GuideRun().setUp("operating/hosts"))
        .then(WRITE_FILE + "; sudo curvefs quota set train / --bytes 1T")
        .then("sudo curvefs fs backup train; sudo curvefs backup /backup/curvefs-first")
        .then("sudo chown curvefs /backup/curvefs-first")
        .page(PAGES + "recover.md")
        .runElsewhere(
            block("recover.md", "cluster rebuild"),
            TESTS + "recovery/RecoveryProceduresTest.java",
            "cluster rebuild --data-dir")
        .before("curvefs recover", loseTheMetaserver + "; " + start)
        .before("curvefs restore", findTheFile + "; " + loseTheMetaserver)
        // The recovery has revoked the cluster of the backup file, so that needs the earlier
        // bucket.
        .before("curvefs recover", "sudo cp -a /var/lib/s3/train-data /backup")
        .before("curvefs restore", "sudo rm -r /var/lib/s3/train-data")
        .before("curvefs restore", "sudo mv /backup/train-data /var/lib/s3")
        .before("--backup-interval off", start + "; " + findTheFile);
  }

  /** Stand-ins for systemctl and ssh start the services from the files that the page writes. */
  private static GuideRun recipe() {
    return new GuideRun()
        .setUp("operating/store")
        .page(PAGES + "recipe.md")
        .runElsewhere(block("recipe.md", "./curvefs_"), TRIAL, "apt-get install -y ./curvefs_")
        .untested(block("recipe.md", "install -y memcached"))
        .then("seq 100000 | cmp - /mnt/train/alice/imagenet/a.jpg")
        .then("sudo find /ssd/curvefs/writeback -type f | grep .");
  }

  private static GuideRun install(GuideRun run) {
    return run.page(PAGES + "install.md")
        .runElsewhere(block("install.md", "apt-get"), TRIAL, "apt-get install -y ./curvefs_")
        .runElsewhere(
            block("install.md", "systemctl"), TRIAL, "systemctl enable --now curvefs-metaserver")
        .runElsewhere(
            block("install.md", "ssh root@"), TRIAL, "cat /etc/curvefs/tokens.d/metaserver |");
  }

  /** No block of this page runs on one host. */
  private static GuideRun kubernetes() {
    String page = "kubernetes.md";
    return new GuideRun()
        .page(PAGES + page)
        .untested(block(page, "docker build"))
        .untested(block(page, "secret generic curvefs-token"))
        .runElsewhere(block(page, "secret generic bucket-keys"), KUBERNETES, "helm install --wait")
        .untested(block(page, "dynamic.yaml"))
        .runElsewhere(block(page, "warm-training"), KUBERNETES, "warmup-init-container.yaml")
        .runElsewhere(block(page, "warmup-job.yaml"), KUBERNETES, "warmup-job.yaml")
        .untested(block(page, "snapshot.yaml"))
        .runElsewhere(block(page, "rollout status"), KUBERNETES, "helm upgrade")
        .untested(block(page, "rollout restart daemonset"))
        .runElsewhere(block(page, "exec curvefs-metaserver-1"), KUBERNETES, "-1 -- curvefs")
        .runElsewhere(block(page, "delete pvc"), KUBERNETES, "delete pvc data-curvefs-metaserver-2")
        .untested(block(page, "cluster rebuild"))
        .runElsewhere(block(page, "helm uninstall"), KUBERNETES, "helm uninstall curvefs");
  }

  /** Returns the only block of a page that contains this text. */
  private static String block(String page, String text) {
    List<String> blocks =
        Manual.shellBlocks(PAGES + page).stream().filter(block -> block.contains(text)).toList();
    assertThat(blocks).as("blocks of %s with '%s'", page, text).hasSize(1);
    return blocks.get(0);
  }
}
