package io.curvefs.cli.volume;

import io.curvefs.space.VolumeUri;
import java.util.List;
import java.util.Objects;

/** Takes iSCSI passwords from the environment, where other users cannot see them. */
final class IscsiPassword {
  static final String VARIABLE = "CURVEFS_ISCSI_PASSWORD";

  private IscsiPassword() {}

  /** Adds the password to an iSCSI URI that names only a user. */
  static String addTo(String uri) {
    return VolumeUri.withIscsiPassword(
        uri, Objects.requireNonNullElse(System.getenv(VARIABLE), ""));
  }

  static List<String> addTo(List<String> uris) {
    return uris.stream().map(IscsiPassword::addTo).toList();
  }
}
