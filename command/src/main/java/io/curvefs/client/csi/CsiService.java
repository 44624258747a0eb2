package io.curvefs.client.csi;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.text.Printable;
import io.curvefs.proto.Csi.Nothing;
import io.grpc.MethodDescriptor;
import io.grpc.ServerServiceDefinition;
import io.grpc.Status;
import io.grpc.stub.ServerCalls;
import java.io.IOException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Builds a gRPC service from handlers. */
final class CsiService {
  private static final Logger log = LoggerFactory.getLogger(CsiService.class);

  private final ServerServiceDefinition.Builder definition;

  /** Handles one call, and may block. It is not interrupted when the caller cancels. */
  @FunctionalInterface
  interface Handler<Q, A> {
    A answer(Q request) throws IOException;
  }

  /** A handler whose response has no fields. */
  @FunctionalInterface
  interface Action<Q> {
    void run(Q request) throws IOException;
  }

  CsiService(String name) {
    this.definition = ServerServiceDefinition.builder("csi.v1." + name);
  }

  @CanIgnoreReturnValue
  <Q, A> CsiService answers(MethodDescriptor<Q, A> method, Handler<Q, A> handler) {
    definition.addMethod(
        method,
        ServerCalls.asyncUnaryCall(
            (request, response) -> {
              try {
                response.onNext(handler.answer(request));
                response.onCompleted();
              } catch (IOException e) {
                Status status = CsiRefusal.status(e);
                log.warn(
                    "{}: {}: {}",
                    method.getBareMethodName(),
                    status.getCode(),
                    Printable.of(String.valueOf(status.getDescription())));
                response.onError(status.asException());
              }
            }));
    return this;
  }

  @CanIgnoreReturnValue
  <Q> CsiService does(MethodDescriptor<Q, Nothing> method, Action<Q> action) {
    return answers(
        method,
        request -> {
          action.run(request);
          return CsiMethods.NOTHING;
        });
  }

  ServerServiceDefinition build() {
    return definition.build();
  }
}
