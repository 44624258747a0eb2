package io.curvefs.e2e.slurm;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Shell;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Runs examples/slurm without root under a real slurmctld and two slurmd. */
@Tag("long")
@Timeout(900)
class SlurmTest {
  @Test
  void the_example_runs_on_the_administrators_mount_without_a_token() {
    assertThat(saveResumeAndCancel("admin").lines()).contains("mounts by the job: 0", "token: no");
  }

  @Test
  void the_example_mounts_for_itself_with_a_token() {
    assertThat(saveResumeAndCancel("job").lines()).contains("mounts by the job: 8", "token: yes");
  }

  /** Checks that the job saves at the time limit, resumes, and saves again when cancelled. */
  private static String saveResumeAndCancel(String mounter) {
    String output =
        Shell.bash(
            Checkout.HOME,
            """
            bin/install-packages test slurmctld:slurmctld slurmd:slurmd slurm-client:sbatch munge:munge
            exec unshare --net --uts --pid --mount-proc --kill-child \\
              end-to-end/src/test/resources/slurm/run-example "$PWD" %s
            """
                .formatted(mounter));
    System.out.println(output);

    for (int rank = 0; rank < 2; rank++) {
      List<Integer> saved = numbersAfter("rank " + rank + " saved step ", output);
      assertThat(saved).hasSize(2).isSorted().doesNotHaveDuplicates().doesNotContain(0);
      assertThat(numbersAfter("rank " + rank + " starts at step ", output))
          .containsExactly(0, saved.get(0));
      assertThat(output).contains("rank-%d.json:{\"step\": %d,".formatted(rank, saved.get(1)));
    }
    assertThat(output.lines()).contains("mounts left: 0", "local files: 0");
    return output;
  }

  private static List<Integer> numbersAfter(String prefix, String output) {
    return Pattern.compile(prefix + "(\\d+)")
        .matcher(output)
        .results()
        .map(match -> Integer.valueOf(match.group(1)))
        .toList();
  }
}
