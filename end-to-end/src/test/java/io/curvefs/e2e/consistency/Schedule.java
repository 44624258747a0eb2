package io.curvefs.e2e.consistency;

import static io.curvefs.e2e.consistency.Testbed.METASERVERS;
import static io.curvefs.e2e.consistency.Testbed.STORE;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.SplittableRandom;
import java.util.stream.Stream;

/** Derives a sequence of faults from a seed. */
final class Schedule {
  private static final List<String> STORES = List.of(STORE);

  private final long seed;
  private final Random random;
  private final List<String> clients;

  /** Faults that start together and end together, in this order. */
  record Step(Duration length, List<Fault> faults) {}

  Schedule(long seed, List<String> clients) {
    this.seed = seed;
    this.clients = clients;
    random = new Random(new SplittableRandom(seed).nextLong()); // small seeds start alike otherwise
  }

  /** Short pauses and kills of each kind of process. */
  List<Step> withoutPartitions(List<String> metaservers) {
    return shuffled(
        List.of(
            step(2, 4, Fault.kill(some(1, metaservers))),
            step(3, 5, Fault.pause(some(1, metaservers))),
            step(5, 7, Fault.kill(STORES)),
            step(2, 4, Fault.pause(some(1, clients))),
            step(1, 2, Fault.kill(some(1, clients)))));
  }

  /** One fault that outlasts the 20 s session lease, and short ones of each kind of process. */
  List<Step> withPartitions() {
    return shuffled(
        List.of(
            step(23, 28, sessionFault()),
            step(5, 8, storeOutage()),
            step(3, 6, anyFault(some(1 + random.nextInt(3), METASERVERS))),
            step(2, 5, anyFault(some(1, METASERVERS)), anyFault(some(1, clients)))));
  }

  /** Consecutive seeds take turns, so that five of them cover all of these. */
  private Fault sessionFault() {
    List<String> client = some(1, clients);
    List<Fault> faults =
        List.of(
            isolate(client),
            Fault.partition(client, METASERVERS),
            Fault.pause(client),
            Fault.partition(clients, METASERVERS),
            isolate(some(1, METASERVERS)));
    return faults.get(Math.floorMod(seed, faults.size()));
  }

  private Fault storeOutage() {
    return shuffled(List.of(Fault.kill(STORES), Fault.pause(STORES), isolate(STORES))).get(0);
  }

  private Fault anyFault(List<String> hosts) {
    return switch (shuffled(List.of(Fault.Kind.values())).get(0)) {
      case KILL -> Fault.kill(hosts);
      case PAUSE -> Fault.pause(hosts);
      case PARTITION ->
          random.nextBoolean() ? isolate(hosts) : Fault.partition(hosts, some(3, others(hosts)));
    };
  }

  private Fault isolate(List<String> hosts) {
    return Fault.partition(hosts, others(hosts));
  }

  private List<String> others(List<String> hosts) {
    return Stream.of(METASERVERS, STORES, clients)
        .flatMap(List::stream)
        .filter(host -> !hosts.contains(host))
        .toList();
  }

  private Step step(int secondsMin, int secondsMax, Fault... faults) {
    return new Step(
        Duration.ofMillis(random.nextInt(secondsMin * 1000, secondsMax * 1000)), List.of(faults));
  }

  private List<String> some(int count, List<String> hosts) {
    return shuffled(hosts).subList(0, count);
  }

  private <T> List<T> shuffled(List<T> items) {
    List<T> copy = new ArrayList<>(items);
    Collections.shuffle(copy, random);
    return copy;
  }
}
