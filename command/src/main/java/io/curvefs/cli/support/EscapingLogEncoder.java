package io.curvefs.cli.support;

import static java.nio.charset.StandardCharsets.UTF_8;

import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.classic.spi.IThrowableProxy;
import ch.qos.logback.classic.spi.StackTraceElementProxy;
import ch.qos.logback.classic.spi.ThrowableProxy;
import ch.qos.logback.core.encoder.EncoderBase;
import io.curvefs.client.text.TerminalEscaper;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.util.Arrays;
import java.util.Locale;
import java.util.stream.Collectors;
import org.slf4j.helpers.MessageFormatter;

/**
 * Formats the log records of every program, so that callers need not escape what they log.
 * Arguments and exception messages may contain names that any user has chosen, and never start a
 * line or contain a control character. Only a newline in the message's pattern continues on a new
 * line, which is marked.
 */
public final class EscapingLogEncoder extends EncoderBase<ILoggingEvent> {
  private static final DateTimeFormatter TIME =
      DateTimeFormatter.ofPattern("yyyy-MM-dd'T'HH:mm:ss.SSS", Locale.ROOT)
          .withZone(ZoneId.systemDefault());
  private static final String CONTINUATION = "\n  | ";

  @Override
  public byte[] encode(ILoggingEvent event) {
    StringBuilder text = new StringBuilder();
    TIME.formatTo(event.getInstant(), text);
    String level = event.getLevel().toString();
    String logger = event.getLoggerName();
    text.append(' ').append(level).append(level.length() < 5 ? "  " : " ");
    text.append(logger, logger.lastIndexOf('.') + 1, logger.length());
    text.append(' ').append(message(event)).append('\n');
    if (event.getThrowableProxy() != null) {
      appendTrace(text, "", "", event.getThrowableProxy());
    }
    return text.toString().getBytes(UTF_8);
  }

  private static String message(ILoggingEvent event) {
    String pattern = String.valueOf(event.getMessage());
    if (pattern.indexOf('\n') < 0) {
      return TerminalEscaper.escape(String.valueOf(event.getFormattedMessage()));
    }
    Object[] arguments =
        event.getArgumentArray() == null ? new Object[0] : event.getArgumentArray().clone();
    for (int i = 0; i < arguments.length; i++) {
      String argument = MessageFormatter.basicArrayFormat("{}", new Object[] {arguments[i]});
      arguments[i] = TerminalEscaper.escape(argument);
    }
    return Arrays.stream(MessageFormatter.basicArrayFormat(pattern, arguments).split("\n"))
        .map(TerminalEscaper::escape)
        .collect(Collectors.joining(CONTINUATION));
  }

  /** Returns a stack trace as in a log, for a failure that is printed directly. */
  static String stackTrace(Throwable failure) {
    StringBuilder text = new StringBuilder();
    appendTrace(text, "", "", new ThrowableProxy(failure));
    return text.toString();
  }

  private static void appendTrace(
      StringBuilder text, String indent, String label, IThrowableProxy failure) {
    text.append(indent).append(label).append(failure.getClassName());
    if (failure.getMessage() != null) {
      text.append(": ").append(TerminalEscaper.escape(failure.getMessage()));
    }
    text.append('\n');
    StackTraceElementProxy[] frames = failure.getStackTraceElementProxyArray();
    int common = failure.getCommonFrames();
    for (int i = 0; i < frames.length - common; i++) {
      text.append(indent).append('\t').append(frames[i].getSTEAsString()).append('\n');
    }
    if (common > 0) {
      text.append(indent).append("\t... ").append(common).append(" common frames omitted\n");
    }
    for (IThrowableProxy suppressed : failure.getSuppressed()) {
      appendTrace(text, indent + "\t", "Suppressed: ", suppressed);
    }
    if (failure.getCause() != null) {
      appendTrace(text, indent, "Caused by: ", failure.getCause());
    }
  }

  @Override
  public byte[] headerBytes() {
    return new byte[0];
  }

  @Override
  public byte[] footerBytes() {
    return new byte[0];
  }
}
