package io.curvefs.client.testing;

import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.IntStream;

/** Many small requests of a test that are made together, since each of them mostly waits. */
public final class Crowd {
  public static final int THREADS = 32;

  private Crowd() {}

  /** One of the requests. */
  @FunctionalInterface
  public interface Request {
    void make(int number) throws Exception;
  }

  /** Makes requests with the numbers from 0 on; returns when all are done, or fails as one did. */
  public static void make(int count, Request request) throws Exception {
    ExecutorService threads = Executors.newFixedThreadPool(THREADS);
    try {
      List<Callable<Void>> all =
          IntStream.range(0, count)
              .<Callable<Void>>mapToObj(
                  number ->
                      () -> {
                        request.make(number);
                        return null;
                      })
              .toList();
      for (Future<Void> done : threads.invokeAll(all)) {
        done.get();
      }
    } finally {
      threads.shutdownNow();
    }
  }
}
