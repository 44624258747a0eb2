package io.curvefs.simulation;

import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.checkpoints.CheckpointWorkload;
import io.curvefs.simulation.checkpoints.EarlyReadWorkload;
import io.curvefs.simulation.data.DataWorkload;
import io.curvefs.simulation.data.GcWorkload;
import io.curvefs.simulation.namespace.AttributeWorkload;
import io.curvefs.simulation.namespace.ChurnWorkload;
import io.curvefs.simulation.namespace.LifecycleWorkload;
import io.curvefs.simulation.namespace.LockWorkload;
import io.curvefs.simulation.namespace.MoveWorkload;
import io.curvefs.simulation.namespace.NameWorkload;
import io.curvefs.simulation.pagecache.AppendWorkload;
import io.curvefs.simulation.pagecache.ConcurrentWriteWorkload;
import io.curvefs.simulation.pagecache.PageCacheWorkload;
import io.curvefs.simulation.views.ViewWorkload;
import java.util.ArrayList;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Function;

/** The workloads among which a seed chooses. */
final class Workloads {
  /** A comma-separated list of names, which replaces the seed's choice. */
  static final String PROPERTY = "curvefs.simulation.workloads";

  /** The workload that gives hosts write-back journals. */
  private static final String CHECKPOINTS = "checkpoints";

  private static final String EARLY_READS = "early-reads";
  private static final String REWRITES = "rewrites";

  /**
   * The workload that brings two others along, and runs beside no more: its {@code gc} makes the
   * writes fail whose session has ended, which the others' models do not expect.
   */
  private static final String GC = "gc";

  /** The multiples of this seed run {@link #GC}. */
  private static final int GC_SEED_STEP = 13;

  private static final SortedMap<String, Function<Scenario, Workload>> ALL = new TreeMap<>();

  static {
    ALL.put("appends", AppendWorkload::new);
    ALL.put("attributes", AttributeWorkload::new);
    ALL.put(CHECKPOINTS, CheckpointWorkload::new);
    ALL.put("churn", ChurnWorkload::new);
    ALL.put(EARLY_READS, EarlyReadWorkload::new);
    ALL.put("lifecycle", LifecycleWorkload::new);
    ALL.put("locks", LockWorkload::new);
    ALL.put("moves", MoveWorkload::new);
    ALL.put("names", NameWorkload::new);
    ALL.put("pagecache", PageCacheWorkload::new);
    ALL.put(REWRITES, RewriteWorkload::new);
    ALL.put("views", ViewWorkload::new);
    ALL.put("writers", ConcurrentWriteWorkload::new);
    ALL.put("data", DataWorkload::new);
    ALL.put(GC, GcWorkload::new);
    ALL.put("markers", MarkerWorkload::new);
    ALL.put("settings", SettingsWorkload::new);
  }

  private Workloads() {}

  static List<Workload> choose(Scenario scenario) {
    Simulation simulation = scenario.simulation();
    String listed = System.getProperty(PROPERTY, "");
    List<String> names = new ArrayList<>(listed.isEmpty() ? List.of() : List.of(listed.split(",")));
    if (names.isEmpty() ? simulation.seed() % GC_SEED_STEP == 0 : names.equals(List.of(GC))) {
      names.clear();
      names.addAll(List.of("data", "views", GC));
    }
    while (names.isEmpty()) {
      for (String name : ALL.keySet()) {
        if (name.equals(GC)) {
          continue;
        }
        boolean hasJournals = List.of(CHECKPOINTS, EARLY_READS, REWRITES).contains(name);
        if (hasJournals ? Journals.areUsedBy(simulation.seed()) : simulation.chance(0.3)) {
          names.add(name);
        }
      }
    }
    if (!ALL.keySet().containsAll(names)) {
      throw new IllegalArgumentException(PROPERTY + " must list some of " + ALL.keySet());
    }
    simulation.trace(() -> "workloads " + names);
    return names.stream().map(name -> ALL.get(name).apply(scenario)).toList();
  }
}
