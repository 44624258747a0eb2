package io.curvefs.e2e.workflows;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Shell;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** One workflow in one scenario: its jobs, and the problems that its user has seen. */
final class Cell {
  private static final Duration JOB_MAX = Duration.ofMinutes(2);

  final Workflow workflow;
  final Job victim;

  /** Empty if the workflow has no such role. */
  private final List<Job> survivors;

  private final Function<String, Job> launcher;
  private final List<String> problems = new CopyOnWriteArrayList<>();
  private volatile String resumeOutput = "";
  private volatile @Nullable Job restarted;

  /**
   * Starts the roles "victim" and "survivor".
   *
   * @param launcher starts a role
   */
  Cell(Workflow workflow, Function<String, Job> launcher) {
    this.workflow = workflow;
    this.launcher = launcher;
    victim = launcher.apply("victim");
    survivors = workflow.hasSurvivor() ? List.of(launcher.apply("survivor")) : List.of();
  }

  /** Runs a step, and records its failure instead of throwing it. */
  void attempt(Runnable step) {
    try {
      step.run();
    } catch (AssertionError e) {
      problems.add(e.getMessage());
    }
  }

  void announce(Phase phase) {
    victim.announce(phase);
    survivors.forEach(job -> job.announce(phase));
  }

  /** Waits for both hosts' work in a phase before the failure, unless one is stuck already. */
  void awaitEndOf(Phase phase, Duration timeout) {
    if (problems.isEmpty()) {
      Await.until(
          "the jobs' work in the phase " + phase,
          timeout,
          () -> victim.hasFinished(phase) && haveSurvivorsFinished(phase));
      requireNoError("before the failure, the job", victim);
    }
  }

  private boolean haveSurvivorsFinished(Phase phase) {
    return survivors.stream().allMatch(job -> job.hasFinished(phase));
  }

  void awaitVictimExit() {
    Await.until("the first job's exit", JOB_MAX, victim::hasEnded);
  }

  /**
   * Lets the job finish, on the other host if it has died, and checks its result.
   *
   * @param mayFail whether a job that was not killed may get an error
   */
  void finish(boolean isKilled, boolean mayFail, Supplier<Shell.Result> resume) {
    Await.until("the surviving host's job", JOB_MAX, () -> haveSurvivorsFinished(Phase.DETECTED));
    if (!isKilled) {
      awaitVictimExit();
      if (!mayFail) {
        requireNoError("the job that stayed alive", victim);
      }
    }
    if (isKilled || victim.hasFailed()) {
      attempt(() -> restart(resume));
    }
    for (Job survivor : survivors) {
      survivor.announce(Phase.RESTARTED);
      awaitSuccess("the surviving host's job", survivor);
    }
    verify("the check");
  }

  private void restart(Supplier<Shell.Result> resume) {
    if (workflow.resumes()) {
      Shell.Result result = resume.get();
      resumeOutput = result.out();
      if (result.exit() != 0) {
        throw new AssertionError("resume exited with " + result.exit());
      }
    }
    awaitSuccess("the restarted job", launcher.apply("restart"));
  }

  /** Starts the job's next run, without waiting for it. */
  void beginRestart() {
    restarted = launcher.apply("restart");
  }

  void awaitJobs() {
    awaitVictimExit();
    survivors.forEach(job -> Await.until("the second job's exit", JOB_MAX, job::hasEnded));
  }

  /**
   * Restarts the job if it has died, and checks its result. The first jobs must have ended.
   *
   * @param mayFail whether a job that was not killed may get an error
   */
  void finishOnSameHost(boolean isKilled, boolean mayFail) {
    if (!mayFail) {
      survivors.forEach(job -> requireNoError("the second job", job));
      if (!isKilled) {
        requireNoError("the job that stayed alive", victim);
      }
    }
    if (restarted == null && victim.hasFailed()) {
      beginRestart();
    }
    if (restarted != null) {
      awaitSuccess("the restarted job", restarted);
    }
    verify("the check");
  }

  /** Returns the restarted job's reports of data that was lost as the manual allows. */
  List<String> permittedLosses() {
    return restarted == null
        ? List.of()
        : restarted.lines().filter(line -> line.startsWith("lost ")).toList();
  }

  /** Checks the result, unless there is none to expect. */
  void verify(String what) {
    if (problems.isEmpty()) {
      awaitSuccess(what, launcher.apply("verify"));
    }
  }

  private static void awaitSuccess(String what, Job job) {
    Await.until(what, JOB_MAX, job::hasEnded);
    requireNoError(what, job);
  }

  private static void requireNoError(String what, Job job) {
    if (job.hasFailed()) {
      throw new AssertionError(what + " failed: " + job.output());
    }
  }

  /**
   * Describes the problems. Returns an empty string if the cell has passed.
   *
   * @param logs where the mounts' logs are
   */
  String report(String logs) {
    return problems.isEmpty()
        ? ""
        : "%s%nThe first job printed: %s%nresume printed: %s%n%s"
            .formatted(String.join("\n", problems), victim.output(), resumeOutput.strip(), logs);
  }
}
