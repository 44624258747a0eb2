package io.curvefs.e2e.workflows;

/**
 * The events that a job on a single host must survive without losing an accepted write. The first
 * event of a pair happens after the job has created its files, and before it continues them.
 */
enum Disruption {
  ELECTION(Event.NONE, Event.ELECTION),
  METASERVER_RESTART(Event.NONE, Event.METASERVER_RESTART),
  STALL(Event.NONE, Event.STALL),
  STORE_OUTAGE(Event.NONE, Event.STORE_OUTAGE),
  SIGTERM(Event.NONE, Event.SIGTERM),
  UPGRADE(Event.NONE, Event.UPGRADE),
  ELECTION_THEN_BACKLOG(Event.ELECTION, Event.NONE),
  RESTART_THEN_STALL(Event.METASERVER_RESTART, Event.STALL);

  enum Event {
    /** Nothing fails. As in every scenario, the store accepts no uploads for a while. */
    NONE,
    /** The leader of three metaservers is killed. */
    ELECTION,
    /** The only metaserver is stopped and started again. */
    METASERVER_RESTART,
    /** The mount is frozen until its session has expired. */
    STALL,
    /** The object store is killed and started again. */
    STORE_OUTAGE,
    /** The mount gets SIGTERM, and the file system is mounted again when it has exited. */
    SIGTERM,
    /** {@code curvefs upgrade} replaces the mount's worker. */
    UPGRADE;

    boolean replacesWorker() {
      return this == SIGTERM || this == UPGRADE;
    }
  }

  final Event before;
  final Event during;

  Disruption(Event before, Event during) {
    this.before = before;
    this.during = during;
  }

  int metaservers() {
    return before == Event.ELECTION || during == Event.ELECTION ? 3 : 1;
  }
}
