package io.curvefs.e2e.workflows;

import static io.curvefs.e2e.workflows.Failure.Effect.ENDS_SESSION;
import static io.curvefs.e2e.workflows.Failure.Effect.KILLS_JOBS;
import static io.curvefs.e2e.workflows.Failure.Effect.LOSES_UNFLUSHED;
import static io.curvefs.e2e.workflows.Failure.Effect.NEEDS_BUCKET;

import java.util.List;
import java.util.function.Consumer;

/** What happens to the victim, and how it returns. */
enum Failure {
  CRASH(Victim::crash, victim -> {}, KILLS_JOBS, ENDS_SESSION, LOSES_UNFLUSHED),
  REBOOT(Victim::crash, Victim::boot, KILLS_JOBS, ENDS_SESSION, LOSES_UNFLUSHED),
  STALL_JOB_KILLED(Victim::stall, Victim::wake, KILLS_JOBS, ENDS_SESSION, LOSES_UNFLUSHED),
  STALL_JOB_ALIVE(Victim::stall, Victim::wake, ENDS_SESSION),
  STORE_LOST(Victim::loseStore, Victim::regainStore, KILLS_JOBS, LOSES_UNFLUSHED, NEEDS_BUCKET),
  WORKER_KILLED(Victim::killWorker, Victim::regainStore, LOSES_UNFLUSHED),
  JOB_KILLED(Victim::regainStore, victim -> {}, KILLS_JOBS);

  enum Effect {
    KILLS_JOBS,
    ENDS_SESSION,
    /** Data that no fsync or close has acknowledged may be lost. A live writer gets an error. */
    LOSES_UNFLUSHED,
    NEEDS_BUCKET
  }

  @SuppressWarnings("ImmutableEnumChecker") // stateless
  final Consumer<Victim> begin;

  @SuppressWarnings("ImmutableEnumChecker") // stateless
  final Consumer<Victim> end;

  @SuppressWarnings("ImmutableEnumChecker") // List.of
  private final List<Effect> effects;

  Failure(Consumer<Victim> begin, Consumer<Victim> end, Effect... effects) {
    this.begin = begin;
    this.end = end;
    this.effects = List.of(effects);
  }

  boolean has(Effect effect) {
    return effects.contains(effect);
  }

  /** Whether the jobs must finish without the victim. Otherwise they may wait for its return. */
  boolean losesHost() {
    return has(KILLS_JOBS) && has(ENDS_SESSION);
  }
}
