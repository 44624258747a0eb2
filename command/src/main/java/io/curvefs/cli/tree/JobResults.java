package io.curvefs.cli.tree;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Parser;
import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.proto.TreeProblem;
import io.curvefs.proto.TreeRequest;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.Map;
import java.util.function.Consumer;

/** Reassembles the messages that a job sends with {@code TreeJobContext.sendResult}. */
public final class JobResults<T> extends JobReport {
  private final Parser<T> parser;
  private final Consumer<T> results;
  private final Consumer<Map<String, Long>> onProgress;
  private ByteString received = ByteString.EMPTY;

  public JobResults(Parser<T> parser, Consumer<T> results, Consumer<Map<String, Long>> onProgress) {
    this.parser = parser;
    this.results = results;
    this.onProgress = onProgress;
  }

  public JobResults(Parser<T> parser, Consumer<T> results) {
    this(parser, results, latest -> {});
  }

  /** Runs a job on the inode at a path, which may be a symbolic link. */
  public void query(Path path, TreeRequest.Builder request) throws IOException {
    query(path, request, 1);
  }

  public void query(Path path, TreeRequest.Builder request, int threads) throws IOException {
    complete(TreeJobHandle.startWithoutFollowing(path, request.setThreads(threads).build()), path);
  }

  @Override
  public void progressed() {
    onProgress.accept(counts);
  }

  @Override
  public void received(TreeProblem piece) {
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
