package io.curvefs.cli.fs;

import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The option that selects path-style or virtual-hosted bucket addressing. */
public final class BucketAddressingOption {
  /** The values of the AWS tools' {@code addressing_style} setting. */
  enum AddressingStyle {
    auto,
    path,
    virtual
  }

  @Option(
      names = "--addressing-style",
      paramLabel = "auto|path|virtual",
      description = {
        "Whether requests put the bucket name in the path or in the host name (virtual),"
            + " which Alibaba OSS, Tencent COS and Huawei OBS require. Default: auto, which"
            + " probes the service"
      })
  private AddressingStyle style = AddressingStyle.auto;

  /** Returns whether the bucket name goes in the host name; null to detect it automatically. */
  public @Nullable Boolean virtualHost() {
    return style == AddressingStyle.auto ? null : style == AddressingStyle.virtual;
  }
}
