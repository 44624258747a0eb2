package io.curvefs.cli.tree;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Parser;
import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.proto.TreeProblem;
import io.curvefs.proto.TreeStatus;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.Map;
import java.util.function.Consumer;

/** Reassembles the messages that a job sends with {@code TreeJobContext.sendResult}. */
public final class JobResults<T> implements TreeJobRunner.Listener {
  private final Parser<T> parser;
  private final Consumer<T> results;
  private final Consumer<Map<String, Long>> progress;
  private ByteString received = ByteString.EMPTY;

  public JobResults(Parser<T> parser, Consumer<T> results, Consumer<Map<String, Long>> progress) {
    this.parser = parser;
    this.results = results;
    this.progress = progress;
  }

  /**
   * Follows a job to its end, and closes it.
   *
   * @param path where the job runs, for the error if it fails
   */
  public void await(TreeJobHandle started, Path path) throws IOException {
    try (TreeJobHandle job = started) {
      TreeStatus last = TreeJobRunner.await(job, this);
      if (last.hasFailure()) {
        throw new IOException(TreeJobRunner.describe(path, last.getFailure()));
      }
    }
  }

  @Override
  public void progressed(Map<String, Long> counts) {
    progress.accept(counts);
  }

  @Override
  public void skipped(TreeProblem piece) {
    received = received.concat(piece.getResult());
    if (!piece.getResultContinues()) {
      try {
        results.accept(parser.parseFrom(received));
      } catch (InvalidProtocolBufferException e) {
        throw new UncheckedIOException(e);
      }
      received = ByteString.EMPTY;
    }
  }
}
