package io.curvefs.runtime.simulation;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.classic.turbo.TurboFilter;
import ch.qos.logback.core.spi.FilterReply;
import io.curvefs.runtime.rpc.RpcErrors;
import java.io.UncheckedIOException;
import java.util.concurrent.CancellationException;
import java.util.concurrent.RejectedExecutionException;
import org.jspecify.annotations.Nullable;
import org.slf4j.LoggerFactory;
import org.slf4j.Marker;
import org.slf4j.helpers.FormattingTuple;
import org.slf4j.helpers.MessageFormatter;

/**
 * Diverts what simulated processes log into the trace. A logged exception that indicates a bug
 * fails the simulation, because background tasks catch and log everything.
 */
final class LogCapture extends TurboFilter {
  private static final LogCapture INSTANCE = new LogCapture();

  private LogCapture() {}

  static synchronized void install() {
    LoggerContext context = (LoggerContext) LoggerFactory.getILoggerFactory();
    if (!context.getTurboFilterList().contains(INSTANCE)) {
      INSTANCE.start();
      context.addTurboFilter(INSTANCE);
    }
  }

  @Override
  public FilterReply decide(
      @Nullable Marker marker,
      Logger logger,
      Level level,
      @Nullable String format,
      Object @Nullable [] arguments,
      @Nullable Throwable thrown) {
    if (!(Thread.currentThread() instanceof Carrier carrier) || carrier.loop == null) {
      return FilterReply.NEUTRAL;
    }
    if (format == null || !logger.getName().startsWith("io.curvefs")) {
      return FilterReply.DENY;
    }
    EventLoop loop = carrier.loop;
    Throwable cause = thrown != null ? thrown : MessageFormatter.getThrowableCandidate(arguments);
    if (loop.trace.hasText()) {
      FormattingTuple message = MessageFormatter.arrayFormat(format, arguments);
      String source = logger.getName().substring(logger.getName().lastIndexOf('.') + 1);
      loop.trace.write(
          loop,
          level + " " + source + ": " + message.getMessage() + (cause == null ? "" : ": " + cause));
    }
    if (cause != null && indicatesBug(RpcErrors.unwrap(cause))) {
      loop.fail(new AssertionError(logger.getName() + " logged '" + format + "'", cause));
    }
    return FilterReply.DENY;
  }

  private static boolean indicatesBug(Throwable cause) {
    return (cause instanceof RuntimeException || cause instanceof Error)
        && cause.getClass().getName().startsWith("java.")
        && !(cause instanceof RejectedExecutionException)
        && !(cause instanceof CancellationException)
        && !(cause instanceof UncheckedIOException);
  }
}
