package io.curvefs.bench.epochs;

/**
 * Result of one epoch.
 *
 * @param reads number of files or records read
 * @param s3Gets GET requests that the mount sent during the epoch; 0 if no mount is involved
 * @param wrongBytes total size of the files or records with a checksum mismatch
 */
record EpochResult(double seconds, int reads, long bytes, long s3Gets, long wrongBytes) {
  double bytesPerSecond() {
    return bytes / seconds;
  }

  double readsPerSecond() {
    return reads / seconds;
  }

  EpochResult withS3Gets(long gets) {
    return new EpochResult(seconds, reads, bytes, gets, wrongBytes);
  }
}
