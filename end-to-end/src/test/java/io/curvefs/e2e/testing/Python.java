package io.curvefs.e2e.testing;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;

/** A process that makes the system calls that Java has not, one line of Python at a time. */
public final class Python implements AutoCloseable {
  private static final int SECONDS_MAX = 120;
  private static final String LOOP =
      """
      import errno, sys
      for line in sys.stdin:
          try:
              try: code = compile(line, 'line', 'eval')
              except SyntaxError: code = compile(line, 'line', 'exec')
              value = eval(code)
              print('ok' if value is None else value)
          except OSError as e: print(errno.errorcode.get(e.errno, repr(e)))
          except Exception as e: print(repr(e))
      """;

  private final Process process;
  private final PrintStream lines;
  private final BlockingQueue<String> answers = new LinkedBlockingQueue<>();

  /**
   * @param definitions what the lines may use
   */
  public Python(String definitions) {
    try {
      process =
          Checkout.process(List.of("python3", "-uISc", definitions + LOOP))
              .redirectErrorStream(true)
              .start();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    lines = new PrintStream(process.getOutputStream(), true, UTF_8);
    Thread reader = new Thread(this::readAnswers);
    reader.setDaemon(true);
    reader.start();
  }

  private void readAnswers() {
    try {
      process.inputReader(UTF_8).lines().forEach(answers::add);
    } catch (UncheckedIOException e) {
      // It was killed.
    }
  }

  /** Has a line run, and does not wait for it. */
  public void begin(String line) {
    lines.println(line);
  }

  /** Of the oldest line that was begun: its value, "ok" if it has none, or the name of an errno. */
  public String answer() {
    try {
      String answer = answers.poll(SECONDS_MAX, TimeUnit.SECONDS);
      assertThat(answer).as("an answer within %d s", SECONDS_MAX).isNotNull();
      return answer;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new AssertionError(e);
    }
  }

  public boolean hasAnswered() {
    return !answers.isEmpty();
  }

  public String ask(String line) {
    begin(line);
    return answer();
  }

  /** Fails the test unless the line succeeds. */
  public void run(String line) {
    assertThat(ask(line)).as(line).isEqualTo("ok");
  }

  public long pid() {
    return process.pid();
  }

  /** SIGKILL; returns when the process is gone. */
  @Override
  public void close() {
    process.destroyForcibly().onExit().orTimeout(SECONDS_MAX, TimeUnit.SECONDS).join();
  }
}
