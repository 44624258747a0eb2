package io.curvefs.cli.support;

import java.util.Map;
import java.util.ServiceLoader;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import org.slf4j.ILoggerFactory;
import org.slf4j.IMarkerFactory;
import org.slf4j.Logger;
import org.slf4j.Marker;
import org.slf4j.event.Level;
import org.slf4j.helpers.BasicMarkerFactory;
import org.slf4j.helpers.LegacyAbstractLogger;
import org.slf4j.helpers.NOPMDCAdapter;
import org.slf4j.spi.MDCAdapter;
import org.slf4j.spi.SLF4JServiceProvider;

/**
 * An SLF4J provider that starts Logback only for the first warning or error. Most commands log
 * nothing, and reading Logback's configuration would take a fifth of their CPU time. Thread-safe.
 */
public final class DeferredLogging implements SLF4JServiceProvider {
  /** logback-levels.xml enables INFO only for classes in this package. */
  private static final String VERBOSE_PACKAGE = "io.curvefs.metaserver.";

  private final Map<String, Logger> loggers = new ConcurrentHashMap<>();
  private final IMarkerFactory markers = new BasicMarkerFactory();
  private final MDCAdapter context = new NOPMDCAdapter();
  private @Nullable ILoggerFactory logback;

  /** Selects this provider, unless logging is configured. Must precede the first logger. */
  public static void selectByDefault() {
    for (String name : System.getProperties().stringPropertyNames()) {
      if (name.startsWith("curvefs.log.")
          || name.startsWith("logback.")
          || name.startsWith("slf4j.")) {
        return;
      }
    }
    System.setProperty("slf4j.provider", DeferredLogging.class.getName());
    System.setProperty("slf4j.internal.verbosity", "WARN"); // or SLF4J reports the selection
  }

  private synchronized ILoggerFactory logback() {
    if (logback == null) {
      SLF4JServiceProvider provider =
          ServiceLoader.load(SLF4JServiceProvider.class, getClass().getClassLoader())
              .findFirst()
              .orElseThrow();
      provider.initialize();
      logback = provider.getLoggerFactory();
    }
    return logback;
  }

  @Override
  public ILoggerFactory getLoggerFactory() {
    return name -> loggers.computeIfAbsent(name, DeferredLogger::new);
  }

  @Override
  public IMarkerFactory getMarkerFactory() {
    return markers;
  }

  @Override
  public MDCAdapter getMDCAdapter() {
    return context;
  }

  @Override
  public String getRequestedApiVersion() {
    return "2.0";
  }

  @Override
  public void initialize() {}

  /** Passes what may be enabled to Logback, which applies its own levels. */
  private final class DeferredLogger extends LegacyAbstractLogger {
    DeferredLogger(String name) {
      this.name = name;
    }

    @Override
    public boolean isTraceEnabled() {
      return false;
    }

    @Override
    public boolean isDebugEnabled() {
      return false;
    }

    @Override
    public boolean isInfoEnabled() {
      return name.startsWith(VERBOSE_PACKAGE) && logback().getLogger(name).isInfoEnabled();
    }

    @Override
    public boolean isWarnEnabled() {
      return true;
    }

    @Override
    public boolean isErrorEnabled() {
      return true;
    }

    @Override
    protected @Nullable String getFullyQualifiedCallerName() {
      return null;
    }

    @Override
    protected void handleNormalizedLoggingCall(
        Level level,
        @Nullable Marker marker,
        String pattern,
        Object @Nullable [] arguments,
        @Nullable Throwable failure) {
      logback()
          .getLogger(name)
          .atLevel(level)
          .setCause(failure)
          .log(pattern, arguments == null ? new Object[0] : arguments);
    }
  }
}
