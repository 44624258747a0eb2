package io.curvefs.csi;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.csi.proto.Csi.Nothing;
import io.grpc.MethodDescriptor;
import io.grpc.ServerServiceDefinition;
import io.grpc.Status;
import io.grpc.stub.ServerCalls;
import java.io.IOException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Builds a gRPC service from handlers. */
final class CsiServiceBuilder {
  private static final Logger log = LoggerFactory.getLogger(CsiServiceBuilder.class);

  private final ServerServiceDefinition.Builder definition;

  /** Handles one call, and may block. It is not interrupted when the caller cancels. */
  @FunctionalInterface
  interface CallHandler<Q, A> {
    A handle(Q request) throws IOException;
  }

  /** A handler whose response has no fields. */
  @FunctionalInterface
  interface VoidCallHandler<Q> {
    void run(Q request) throws IOException;
  }

  CsiServiceBuilder(String name) {
    this(ServerServiceDefinition.builder("csi.v1." + name));
  }

  CsiServiceBuilder(ServerServiceDefinition.Builder definition) {
    this.definition = definition;
  }

  @CanIgnoreReturnValue
  <Q, A> CsiServiceBuilder addHandler(MethodDescriptor<Q, A> method, CallHandler<Q, A> handler) {
    definition.addMethod(
        method,
        ServerCalls.asyncUnaryCall(
            (request, response) -> {
              try {
                response.onNext(handler.handle(request));
                response.onCompleted();
              } catch (IOException e) {
                Status status = CsiException.status(e);
                log.warn(
                    "{}: {}: {}",
                    method.getBareMethodName(),
                    status.getCode(),
                    status.getDescription());
                response.onError(status.asException());
              }
            }));
    return this;
  }

  @CanIgnoreReturnValue
  <Q> CsiServiceBuilder addVoidHandler(
      MethodDescriptor<Q, Nothing> method, VoidCallHandler<Q> action) {
    return addHandler(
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
