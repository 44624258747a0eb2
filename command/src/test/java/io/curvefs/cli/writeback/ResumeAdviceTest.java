package io.curvefs.cli.writeback;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.proto.KeptEntries;
import io.curvefs.proto.KeptEntry;
import org.junit.jupiter.api.Test;

class ResumeAdviceTest {
  private static final String NOTHING_KEPT = "no earlier version of yours was kept";
  private static final String RESUME = "curvefs writeback resume --allow-empty run";

  private static String advice(KeptEntries kept) {
    return String.join(
        "\n", new ResumeAdvice("run", path -> "run/" + path.toStringUtf8()).lines(kept));
  }

  private static String advice(KeptEntry.Builder entry) {
    return advice(KeptEntries.newBuilder().addEntries(entry).setCount(1).build());
  }

  private static KeptEntry.Builder entry(String path, String replaces) {
    return KeptEntry.newBuilder()
        .setPath(copyFromUtf8(path))
        .setReplaces(copyFromUtf8(replaces))
        .setInode(7);
  }

  @Test
  void only_a_search_without_results_says_that_nothing_was_kept() {
    assertThat(advice(KeptEntries.getDefaultInstance())).contains(NOTHING_KEPT, "--allow-empty");
    assertThat(advice((KeptEntries) null)).doesNotContain(NOTHING_KEPT).contains("may exist");
    assertThat(advice(KeptEntries.newBuilder().addEntries(entry("a", "")).setCount(3).build()))
        .contains("  run/a (", "and 2 more")
        .doesNotContain(NOTHING_KEPT, "cp ");
  }

  @Test
  void a_file_is_copied_and_a_directory_is_renamed_to_the_lost_name() {
    assertThat(advice(entry("my model.bak", "model")).lines())
        .containsSubsequence("  " + RESUME, "  cp -p 'run/my model.bak' run/model");
    assertThat(
            advice(
                    entry("ckpt.old", "ckpt")
                        .setDirectory(true)
                        .setRemoved(true)
                        .setRestoredByResume(true))
                .lines())
        .containsSubsequence("  " + RESUME, "  mv -T --backup=numbered run/ckpt.old run/ckpt");
  }

  @Test
  void an_entry_that_the_resume_would_not_restore_is_restored_as_soon_as_its_name_is_free() {
    assertThat(advice(entry("old", "model").setRemoved(true)).lines())
        .contains("  curvefs trash restore --inode 7 run/old && " + RESUME);
    assertThat(advice(entry("model", "model").setRemoved(true)))
        .contains(RESUME + " && curvefs trash restore --inode 7 run/model")
        .doesNotContain("cp ");
  }
}
