package io.curvefs.space.format;

import io.curvefs.space.device.UnusableDeviceException;

/** Thrown when a device is not the expected volume or must not be formatted as one. */
public final class VolumeRejectedException extends UnusableDeviceException {
  private static final long serialVersionUID = 1;

  /** The reason for the rejection. */
  public enum Reason {
    /** The device is already a volume. */
    ALREADY_FORMATTED,
    /** The device seems to contain other data. */
    LOOKS_USED,
    /** The device is too small for headers and data. */
    TOO_SMALL,
    /** The device is not a volume. */
    NOT_FORMATTED,
    /** Both headers are damaged. */
    DAMAGED,
    /** A newer version of CurveFS formatted the device. */
    NEWER_FORMAT,
    /** The device is a different volume. */
    OTHER_VOLUME,
    /** The device is smaller than its header says. */
    SHRUNK
  }

  private final Reason reason;

  /** Creates an exception whose message names the device, the problem and the fix. */
  public VolumeRejectedException(Reason reason, String message) {
    super(message);
    this.reason = reason;
  }

  public Reason reason() {
    return reason;
  }
}
