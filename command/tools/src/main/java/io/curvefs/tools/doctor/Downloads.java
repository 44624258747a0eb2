package io.curvefs.tools.doctor;

/** Judges what limits the downloads of a mount. Pure. */
record Downloads(MountTotals mount) {
  /** A store on an idle link sends a body faster than this, also from 100 ms away. */
  private static final double REQUEST_BYTES_PER_SECOND_MIN = 16e6;

  /** With fewer requests in flight, the limit may be that of a single connection. */
  private static final double PARALLEL_REQUESTS_MIN = 1.5;

  /** So few transfers leave gaps, unless they queue for the link. */
  private static final double QUEUED_TRANSFERS_MAX = 1.5;

  double bytesPerSecond() {
    return bytes() / seconds();
  }

  /** Returns the rate at which the body of an average GET arrived. */
  double bytesPerSecondOfRequest() {
    return bytes() / transferSeconds();
  }

  /** Returns the share of the time in which at least one body was arriving. */
  double busyShare() {
    return Math.min(1, mount.increase("curvefs.s3.download.busy.seconds") / seconds());
  }

  /** Whether GETs waited longer for {@code download_limit} than for the store. */
  boolean areDelayedByLimit() {
    return mount.increase("curvefs.s3.download.limit.wait.seconds") > requestSeconds();
  }

  /**
   * Whether parallel requests keep the link busy and each gets a small share of it. Their bodies
   * then arrive back to back, or together and so slowly that they outweigh the store's latency.
   */
  boolean saturateLink() {
    return Rules.reaches(busyShare(), 1)
        && requestSeconds() >= PARALLEL_REQUESTS_MIN * seconds()
        && bytesPerSecondOfRequest() < REQUEST_BYTES_PER_SECOND_MIN
        && (transferSeconds() <= QUEUED_TRANSFERS_MAX * seconds()
            || transferSeconds() >= requestSeconds() / 2);
  }

  private double bytes() {
    return mount.increase("curvefs.s3.bytes.received");
  }

  private double seconds() {
    return Math.max(1, mount.downloadSeconds());
  }

  private double transferSeconds() {
    return mount.increase("curvefs.s3.download.seconds");
  }

  /** The timer of requests omits unfinished ones, which that of transfers includes. */
  private double requestSeconds() {
    return Math.max(transferSeconds(), mount.increase("curvefs.s3.answers.seconds{verb=GET}"));
  }
}
