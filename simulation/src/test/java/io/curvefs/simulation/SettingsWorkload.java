package io.curvefs.simulation;

import static java.util.stream.Collectors.toSet;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.admin.support.SettingsWait;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.BindCacheClusterRequest;
import io.curvefs.proto.CacheServer;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.ListCacheClustersRequest;
import io.curvefs.proto.PutCacheClusterRequest;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;

/**
 * Hosts change a setting, and every mount with a session must use it once the wait has succeeded.
 * The setting is a cache cluster, on which no other workload depends.
 */
final class SettingsWorkload implements Workload {
  private static final String NAME = "shared";

  private final Scenario scenario;
  private final List<SimulatedMount> mounts = new ArrayList<>();
  private int changes;
  private long confirmedVersion;

  SettingsWorkload(Scenario scenario) {
    this.scenario = scenario;
  }

  @Override
  public void setUp() throws ErrorCodeException {
    scenario.admin().coordinate(nextChange());
    scenario
        .admin()
        .coordinate(
            CoordinateRequest.newBuilder()
                .setBindCacheCluster(
                    BindCacheClusterRequest.newBuilder()
                        .setFileSystem(Scenario.FILE_SYSTEM)
                        .setCluster(NAME)));
    mounts.add(scenario.observer());
  }

  private CoordinateRequest.Builder nextChange() {
    return CoordinateRequest.newBuilder()
        .setPutCacheCluster(
            PutCacheClusterRequest.newBuilder()
                .setName(NAME)
                .setReplace(true)
                .addServers(CacheServer.newBuilder().setHost("cache.invalid").setPort(++changes)));
  }

  @Override
  public List<Actor> actors(SimulatedMount mount) {
    mounts.add(mount);
    return List.of(() -> change(mount));
  }

  private void change(SimulatedMount mount) throws IOException {
    boolean mustSucceed = scenario.isHealthy() && !hasUnusedSession();
    List<String> warnings = new ArrayList<>();
    try (var client = mount.admin().forCommands()) {
      mount.admin().coordinate(nextChange());
      long version =
          mount
              .admin()
              .coordinate(
                  CoordinateRequest.newBuilder()
                      .setListCacheClusters(ListCacheClustersRequest.getDefaultInstance()))
              .getCacheClusters(0)
              .getCluster()
              .getVersion();
      if (new SettingsWait(client, warnings::add).forServersAndMounts(Scenario.FILE_SYSTEM)) {
        confirmedVersion = Math.max(confirmedVersion, version);
        scenario.simulation().count("settings.confirmed");
        checkInvariants();
      }
    } catch (ErrorCodeException e) {
      warnings.add(e.toString());
    }
    if (mustSucceed) {
      assertThat(warnings).isEmpty();
    }
    mount.process().pause(Duration.ofSeconds(2));
  }

  /**
   * A delayed heartbeat can keep a crashed mount's session beyond the recovery, and a repeated
   * request can open one that no mount uses. The wait then names it.
   */
  private boolean hasUnusedSession() {
    Set<String> hosts = mounts.stream().map(mount -> mount.process().name()).collect(toSet());
    Set<Integer> used =
        mounts.stream()
            .filter(mount -> mount.process().isAlive())
            .map(mount -> mount.meta().pendingWrites().session())
            .collect(toSet());
    hosts.remove(scenario.observer().process().name()); // it has further mounts, and never crashes
    return scenario.cluster().tables().sessions().stream()
        .anyMatch(session -> hosts.contains(session.getHost()) && !used.contains(session.getId()));
  }

  @Override
  public void checkInvariants() {
    for (SimulatedMount mount : mounts) {
      MetaClient meta = mount.meta();
      if (mount.process().isAlive() && meta.hasSession()) {
        assertThat(meta.routing().getCacheCluster().getVersion())
            .as("the setting of %s", mount.process().name())
            .isGreaterThanOrEqualTo(confirmedVersion);
      }
    }
  }
}
