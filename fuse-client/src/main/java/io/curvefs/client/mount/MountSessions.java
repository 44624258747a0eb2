package io.curvefs.client.mount;

import com.google.protobuf.ByteString;
import io.curvefs.client.control.KnownClusters;
import io.curvefs.client.control.MountSourceAddress;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.mount.options.MountOptions;
import io.curvefs.client.state.MountState;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Session;
import io.curvefs.runtime.auth.TokenSource;
import io.curvefs.runtime.io.LocalHostName;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.Network;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.slice.Sites;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Objects;

/** Opens the metadata session of a mount, and checks the options against its file system. */
final class MountSessions {
  private MountSessions() {}

  static MetaClient connect(
      MountSourceAddress spec,
      Path mountPoint,
      MountOptions options,
      MetaOptions metaOptions,
      MeterRegistry registry,
      MountState state)
      throws ErrorCodeException {
    Session description =
        Session.newBuilder()
            .setHost(LocalHostName.get())
            .setMountPoint(mountPoint.toString())
            .setCsiVolume(System.getenv().getOrDefault(MountProcess.CSI_VOLUME_VARIABLE, ""))
            .setPid(ProcessHandle.current().pid())
            .setReadOnly(options.readOnly())
            .setSite(Objects.requireNonNullElse(options.site(), ""))
            .build();
    KnownClusters clusters = KnownClusters.ofThisUser();
    try {
      MetaClient meta =
          MetaClient.connect(
              spec.servers(),
              spec.fileSystem(),
              description,
              metaOptions,
              state.origin() == MountState.Origin.MOUNT
                  ? options.startMax()
                  : options.meta().operationMax(),
              Scheduler.SYSTEM,
              Network.TCP,
              registry,
              state);
      clusters.recordCluster(spec.servers(), meta.cluster());
      return meta;
    } catch (ErrorCodeException e) {
      throw clusters.explain(
          e,
          spec.servers(),
          ClientCredentials.of(metaOptions.tokensOrDefault(), spec.fileSystem()));
    }
  }

  /**
   * Checks, for a worker that is going to take over, whatever needs nothing that the running worker
   * holds. This also loads most classes before the pause.
   *
   * @return the UUID of the file system
   */
  static FileSystem rehearse(
      MountSourceAddress spec, Path mountPoint, MountOptions options, TokenSource tokens)
      throws IOException {
    MountPointOperations.requireOutside(mountPoint, options);
    try (MetaClient meta =
        connect(
            spec,
            mountPoint,
            options,
            options.meta().with(tokens),
            new SimpleMeterRegistry(),
            MountState.inMemory())) {
      FileSystem fileSystem = meta.fileSystem();
      requireSite(fileSystem, options);
      if (!fileSystem.hasVolumeStorage()) {
        ObjectDataPath.checkedLocation(meta::fileSystem, options);
      }
      return fileSystem;
    }
  }

  /**
   * Returns the tokens of a worker that continues a mount, which must keep working as it started. A
   * mount of a cluster without authentication therefore needs no {@code noauth} when its host has
   * gained tokens, and a mount that has authenticated never accepts such a cluster.
   */
  static TokenSource successorTokens(TokenSource tokens, boolean hasAuthenticated) {
    return tokens
        .allowingExposedFiles()
        .allowingNoAuth(!hasAuthenticated && (tokens.allowsNoAuth() || !tokens.isExplicit()));
  }

  static void requireSite(FileSystem fileSystem, MountOptions options) throws ErrorCodeException {
    String site = options.site();
    if (site != null) {
      Sites.require(fileSystem, site);
    }
  }

  /** Returns the directory that the mount shows as its root. */
  static InodeId root(NamespaceClient namespace, MountOptions options) throws IOException {
    InodeId at = InodeId.ROOT;
    for (String name : options.subDirectory().split("/")) {
      if (name.isEmpty()) {
        continue;
      }
      try {
        at = namespace.child(at, ByteString.copyFrom(FileNameCodec.bytes(name)));
      } catch (ErrorCodeException e) {
        throw new IOException(
            "option subdir=" + options.subDirectory() + ": '" + name + "': " + e.getMessage(), e);
      }
    }
    Attributes attributes = namespace.attributes(at);
    if (!attributes.isDirectory()) {
      throw new IOException("option subdir=" + options.subDirectory() + " is not a directory");
    }
    return at;
  }
}
