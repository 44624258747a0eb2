package io.curvefs.client.trial;

import io.curvefs.fault.FaultPoint;
import java.io.IOException;
import java.util.List;
import java.util.Random;
import java.util.function.BooleanSupplier;

/** Metaservers and mounts are killed side by side, each kind by a thread. */
final class Killers {
  static final int THREADS = 2;

  /** The thread that kills metaservers. */
  static final int SERVERS = 0;

  private static final int PERCENT_SERVERS = 55;

  private final Killer ofServers;
  private final Killer ofMounts;

  Killers(
      List<TrialServer> servers,
      List<TrialMount> mounts,
      SpaceChecks checks,
      Killer.Comparison contents,
      Findings findings,
      long seed) {
    Random serversRandom = new Random(seed);
    ofServers =
        new Killer(
            FaultPoint.Role.METASERVER,
            servers,
            () -> leader(servers, serversRandom),
            checks,
            contents,
            findings,
            serversRandom);
    Random mountsRandom = new Random(seed + 1);
    ofMounts =
        new Killer(
            FaultPoint.Role.CLIENT,
            mounts,
            () -> mounts.get(mountsRandom.nextInt(mounts.size())),
            checks,
            contents,
            findings,
            mountsRandom);
  }

  /** One that leads a data group, if any does. */
  private static TrialServer leader(List<TrialServer> servers, Random random) {
    int first = random.nextInt(servers.size());
    for (int i = 0; i < servers.size(); i++) {
      TrialServer server = servers.get((first + i) % servers.size());
      if (server.leads()) {
        return server;
      }
    }
    return servers.get(first);
  }

  /**
   * The part of one thread.
   *
   * @param thread below {@link #THREADS}
   * @param kills of all threads together
   * @param pauseMillis between kills of a thread, at most
   */
  void run(int thread, int kills, int pauseMillis) throws IOException {
    int servers = (kills * PERCENT_SERVERS + 50) / 100;
    killer(thread).run(thread == SERVERS ? servers : kills - servers, pauseMillis);
  }

  /**
   * Processes die where the fewest have died so far, while somebody does what leads there.
   *
   * @param thread below {@link #THREADS}
   */
  void lurk(int thread, BooleanSupplier going) throws IOException {
    killer(thread).lurk(going);
  }

  private Killer killer(int thread) {
    return thread == SERVERS ? ofServers : ofMounts;
  }
}
