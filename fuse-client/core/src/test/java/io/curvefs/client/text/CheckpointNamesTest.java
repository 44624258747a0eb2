package io.curvefs.client.text;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class CheckpointNamesTest {
  @ParameterizedTest
  @ValueSource(
      strings = {
        "checkpoint-4/model.safetensors",
        "checkpoint-4/global_step4/rank_0.pt",
        "4/default/ocdbt.process_0/d/1f",
        "4.orbax-checkpoint-tmp-0/state/ocdbt.process_0/d/1f",
        "gpt--step=4-last/weights/__0_0.distcp",
        "iter_0004/mp_rank_00/model.pt",
        "epoch=1-step=4.ckpt",
        "000200/0.pt",
        "last.ckpt",
        "last/shard-0",
        "model.pt",
        ".curvefs-lost/step-4.lost/model"
      })
  void the_directory_of_a_run_is_found_from_any_of_its_files(String file) {
    for (String run :
        List.of(
            "",
            "/ann/run1",
            "/jobs/12345",
            "/llama-epoch3/checkpoints",
            "/step1_sft/checkpoints")) {
      assertThat(CheckpointNames.runDirectory("/mnt", run + "/" + file)).isEqualTo("/mnt" + run);
    }
  }

  @Test
  void the_ranks_of_a_step_are_one_save_but_its_seeds_are_not() {
    SaveNames names = new SaveNames(List.of("ckpt_9_0.pt", "ckpt_9_1.pt", "seed_1_9.pt"));
    assertThat(names.save("step9-rank0.pt")).isEqualTo(names.save("step9-rank1.pt"));
    assertThat(names.save("ckpt_9_0.pt")).isEqualTo(names.save("ckpt_9_1.pt"));
    assertThat(names.series("seed_1_9.pt"))
        .isEqualTo(names.series("seed_1_10.pt"))
        .isNotEqualTo(names.series("seed_2_9.pt"));
  }
}
