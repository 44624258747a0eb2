package io.curvefs.tools.doctor;

import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.control.activity.MountActivity;
import java.io.IOException;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;

/** Samples a mount into an {@link Observation}. Only the first sample has to succeed. */
public final class MountWatcher {
  private static final long RESPONSE_SECONDS_MAX = 15;

  private final MountControlClient mount;
  private final boolean hasCommand;
  private final Observation run;
  private final Instant started;
  private long sampledNanos;
  private List<String> warnings = List.of();

  /** The request that has timed out, so that a hung mount blocks only one thread. */
  private @Nullable FutureTask<MountActivity> pending;

  public MountWatcher(MountControlClient mount, boolean hasCommand)
      throws IOException, InterruptedException {
    this.mount = mount;
    this.hasCommand = hasCommand;
    requestWithTimeout(); // loads classes on both sides, which would distort the first interval
    this.run = new Observation(requestWithTimeout());
    this.sampledNanos = System.nanoTime();
    this.started = Instant.now().truncatedTo(ChronoUnit.SECONDS);
  }

  public void sample() throws InterruptedException {
    try {
      MountActivity sample = requestWithTimeout();
      long now = System.nanoTime();
      run.add(sample, (double) (now - sampledNanos) / 1e9);
      sampledNanos = now;
      warnings = List.of();
    } catch (IOException e) {
      warnings = List.of("The report ends early: " + e.getMessage());
    }
  }

  public DoctorReport report(String path) throws IOException {
    if (run.mount.seconds() == 0) {
      throw new IOException(
          "the mount at "
              + mount.root()
              + " stopped responding before anything was measured: see its log");
    }
    return Diagnosis.of(run, path, started, warnings);
  }

  private MountActivity requestWithTimeout() throws IOException, InterruptedException {
    FutureTask<MountActivity> request = pending;
    pending = null;
    if (request == null) {
      request = new FutureTask<>(this::request);
      Thread thread = new Thread(request, "sample");
      thread.setDaemon(true);
      thread.start();
    }
    try {
      return request.get(RESPONSE_SECONDS_MAX, TimeUnit.SECONDS);
    } catch (ExecutionException e) {
      mount.requirePresent();
      throw e.getCause() instanceof IOException cause ? cause : new IOException(e);
    } catch (TimeoutException e) {
      pending = request;
      throw new IOException("the mount at " + mount.root() + " does not respond: see its log", e);
    }
  }

  private MountActivity request() throws IOException {
    return hasCommand ? mount.activityOfSiblings() : mount.activity();
  }
}
