package io.curvefs.cli.support;

import java.util.logging.Handler;
import java.util.logging.Level;
import java.util.logging.LogRecord;
import java.util.logging.Logger;
import java.util.logging.SimpleFormatter;
import org.slf4j.LoggerFactory;

/** Passes what gRPC and Caffeine write to the JDK's log to ours, where it is escaped. */
public final class JdkLogForwarder extends Handler {
  /** The JDK creates this class instead of reading its configuration, when it first logs. */
  public static final class Configuration {
    public Configuration() {
      Logger.getLogger("").addHandler(new JdkLogForwarder());
    }
  }

  /** Selects the forwarder, unless the JDK's logging is configured. */
  static void selectByDefault() {
    if (System.getProperty("java.util.logging.config.file") == null) {
      System.getProperties()
          .putIfAbsent("java.util.logging.config.class", Configuration.class.getName());
    }
  }

  @Override
  public void publish(LogRecord record) {
    org.slf4j.Logger log = LoggerFactory.getLogger(String.valueOf(record.getLoggerName()));
    String message = new SimpleFormatter().formatMessage(record);
    int level = record.getLevel().intValue();
    if (level >= Level.SEVERE.intValue()) {
      log.error("{}", message, record.getThrown());
    } else if (level >= Level.WARNING.intValue()) {
      log.warn("{}", message, record.getThrown());
    } else {
      log.info("{}", message, record.getThrown());
    }
  }

  @Override
  public void flush() {}

  @Override
  public void close() {}
}
