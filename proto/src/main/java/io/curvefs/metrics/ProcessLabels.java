package io.curvefs.metrics;

import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Tag;
import java.io.IOException;
import java.io.InputStream;
import java.util.List;
import java.util.Properties;

/**
 * Whose metrics these are. The labels are tags of one meter, from which {@link MetricsEndpoint}
 * copies them to all series; as tags of all meters they would change the names in statistics.
 */
public final class ProcessLabels {
  /** Always 1. */
  static final String METER = "curvefs.info";

  private static final String BUILT = "/META-INF/maven/io.curvefs/curvefs-proto/pom.properties";
  private static final String UNKNOWN = "unknown";

  private ProcessLabels() {}

  /** The registry is that of a mount. */
  public static void ofMount(MeterRegistry registry, String fileSystem, String mountPoint) {
    register(registry, "file_system", fileSystem, "mount_point", mountPoint);
  }

  /** The registry is that of a metaserver. */
  public static void ofServer(MeterRegistry registry, int id) {
    register(registry, "server_id", Integer.toString(id));
  }

  private static void register(MeterRegistry registry, String... tags) {
    Gauge.builder(METER, () -> 1).tags(tags).tag("version", version()).register(registry);
  }

  /** None before it is known whose the registry is. */
  static List<Tag> of(MeterRegistry registry) {
    Gauge info = registry.find(METER).gauge();
    return info == null ? List.of() : info.getId().getTags();
  }

  /** As the jar tells it, in its manifest or in what Maven has put beside that. */
  public static String version() {
    String inManifest = ProcessLabels.class.getPackage().getImplementationVersion();
    if (inManifest != null) {
      return inManifest;
    }
    Properties built = new Properties();
    try (InputStream in = ProcessLabels.class.getResourceAsStream(BUILT)) {
      if (in != null) {
        built.load(in);
      }
    } catch (IOException e) {
      return UNKNOWN;
    }
    return built.getProperty("version", UNKNOWN);
  }
}
