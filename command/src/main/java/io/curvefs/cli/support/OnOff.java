package io.curvefs.cli.support;

/** The value of an option that switches a setting. */
public enum OnOff {
  ON,
  OFF
}
