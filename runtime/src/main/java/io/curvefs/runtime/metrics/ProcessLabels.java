package io.curvefs.runtime.metrics;

import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Tag;
import java.io.IOException;
import java.io.InputStream;
import java.util.List;
import java.util.Properties;

/**
 * Labels that identify the process that metrics belong to. They are tags of a single meter, from
 * which {@link MetricsEndpoint} copies them to all series. Tagging every meter would change the
 * names in the statistics output.
 */
public final class ProcessLabels {
  /** The gauge that carries the labels. Its value is always 1. */
  static final String METER = "curvefs.info";

  private static final String POM_PROPERTIES =
      "/META-INF/maven/io.curvefs/curvefs-runtime/pom.properties";
  private static final String UNKNOWN = "unknown";

  private ProcessLabels() {}

  public static void registerMount(MeterRegistry registry, String fileSystem, String mountPoint) {
    register(registry, "file_system", fileSystem, "mount_point", mountPoint);
  }

  public static void registerServer(MeterRegistry registry, int id) {
    register(registry, "server_id", Integer.toString(id));
  }

  private static void register(MeterRegistry registry, String... tags) {
    Gauge.builder(METER, () -> 1).tags(tags).tag("version", version()).register(registry);
  }

  /** Returns a registry's labels; empty until they are registered. */
  static List<Tag> of(MeterRegistry registry) {
    Gauge info = registry.find(METER).gauge();
    return info == null ? List.of() : info.getId().getTags();
  }

  /** Returns the version from the jar's manifest or, failing that, from Maven's pom.properties. */
  public static String version() {
    String inManifest = ProcessLabels.class.getPackage().getImplementationVersion();
    if (inManifest != null) {
      return inManifest;
    }
    Properties built = new Properties();
    try (InputStream in = ProcessLabels.class.getResourceAsStream(POM_PROPERTIES)) {
      if (in != null) {
        built.load(in);
      }
    } catch (IOException e) {
      return UNKNOWN;
    }
    return built.getProperty("version", UNKNOWN);
  }
}
