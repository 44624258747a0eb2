package io.curvefs.csi;

import io.curvefs.csi.proto.Csi.GetPluginCapabilitiesResponse;
import io.curvefs.csi.proto.Csi.GetPluginInfoResponse;
import io.curvefs.csi.proto.Csi.PluginCapability;
import io.grpc.ServerServiceDefinition;
import java.util.regex.Pattern;

/**
 * The CSI identity service. Its probe does not contact the metaservers, because restarting the
 * driver would not fix their outage.
 */
final class CsiIdentityService {
  private static final Pattern NAME = Pattern.compile("[a-z0-9]([a-z0-9.-]{0,61}[a-z0-9])?");

  private CsiIdentityService() {}

  /**
   * Builds the service. It reports the capabilities of the whole driver, whichever component this
   * process runs.
   */
  static ServerServiceDefinition of(String name, String version) {
    if (!NAME.matcher(name).matches()) {
      throw new IllegalArgumentException(
          "option --name must be a domain-style name of up to 63 characters: " + name);
    }
    GetPluginInfoResponse info =
        GetPluginInfoResponse.newBuilder().setName(name).setVendorVersion(version).build();
    GetPluginCapabilitiesResponse.Builder can = GetPluginCapabilitiesResponse.newBuilder();
    can.addCapabilitiesBuilder()
        .getServiceBuilder()
        .setType(PluginCapability.Service.Type.CONTROLLER_SERVICE);
    can.addCapabilitiesBuilder()
        .getVolumeExpansionBuilder()
        .setType(PluginCapability.VolumeExpansion.Type.ONLINE);
    GetPluginCapabilitiesResponse capabilities = can.build();
    return new CsiServiceBuilder("Identity")
        .addHandler(CsiMethods.PLUGIN_INFO, request -> info)
        .addHandler(CsiMethods.PLUGIN_CAPABILITIES, request -> capabilities)
        .addHandler(CsiMethods.PROBE, request -> CsiMethods.NOTHING)
        .build();
  }
}
