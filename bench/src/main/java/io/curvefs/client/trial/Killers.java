package io.curvefs.client.trial;

import io.curvefs.fault.FaultPoint;
import java.io.IOException;
import java.util.List;
import java.util.Random;
import java.util.function.BooleanSupplier;

/** Kills metaservers and mounts concurrently, with one thread for each role. */
final class Killers {
  static final int THREADS = 2;

  /** Index of the thread that kills metaservers. */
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

  /** Returns a server that leads a data group, or any server if none does. */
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
   * Runs one thread's share of the kills.
   *
   * @param thread thread index, less than {@link #THREADS}
   * @param kills total number of kills over all threads
   * @param pauseMillis maximum pause between one thread's kills
   */
  void run(int thread, int kills, int pauseMillis) throws IOException {
    int servers = (kills * PERCENT_SERVERS + 50) / 100;
    killer(thread).run(thread == SERVERS ? servers : kills - servers, pauseMillis);
  }

  /**
   * Crashes processes at the least hit crash points while the workload that reaches them is
   * running.
   *
   * @param thread thread index, less than {@link #THREADS}
   */
  void lurk(int thread, BooleanSupplier going) throws IOException {
    killer(thread).lurk(going);
  }

  private Killer killer(int thread) {
    return thread == SERVERS ? ofServers : ofMounts;
  }
}
