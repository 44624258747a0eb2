package io.curvefs.client.cli;

import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** Where requests name a bucket. */
final class BucketAddressing {
  /** In the words of the AWS tools' {@code addressing_style}. */
  enum Style {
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
  private Style style = Style.auto;

  /** Whether the bucket stands in the host name; null: to be found out. */
  @Nullable Boolean virtualHost() {
    return style == Style.auto ? null : style == Style.virtual;
  }
}
