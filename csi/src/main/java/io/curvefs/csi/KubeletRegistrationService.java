package io.curvefs.csi;

import io.curvefs.csi.proto.Csi.Nothing;
import io.curvefs.csi.proto.KubeletRegistration.PluginInfo;
import io.curvefs.csi.proto.KubeletRegistration.RegistrationStatus;
import io.grpc.MethodDescriptor;
import io.grpc.ServerServiceDefinition;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Registers the driver with the kubelet, which calls this service on every socket in its plugin
 * registration directory. The same socket must serve the CSI node service. Removing the socket
 * deregisters the driver.
 */
public final class KubeletRegistrationService {
  private static final Logger log = LoggerFactory.getLogger(KubeletRegistrationService.class);
  private static final String SERVICE = "pluginregistration.Registration";

  public static final MethodDescriptor<Nothing, PluginInfo> GET_INFO =
      CsiMethods.method(SERVICE + "/GetInfo", CsiMethods.NOTHING, PluginInfo.getDefaultInstance());
  public static final MethodDescriptor<RegistrationStatus, Nothing> NOTIFY_STATUS =
      CsiMethods.method(
          SERVICE + "/NotifyRegistrationStatus",
          RegistrationStatus.getDefaultInstance(),
          CsiMethods.NOTHING);

  private KubeletRegistrationService() {}

  /**
   * Builds the service.
   *
   * @param onFailure receives the kubelet's error; only a new socket ensures another attempt
   */
  static ServerServiceDefinition of(String driverName, Consumer<String> onFailure) {
    PluginInfo info =
        PluginInfo.newBuilder()
            .setType("CSIPlugin")
            .setName(driverName)
            .addSupportedVersions("1.0.0")
            .build();
    return new CsiServiceBuilder(ServerServiceDefinition.builder(SERVICE))
        .addHandler(GET_INFO, request -> info)
        .addVoidHandler(
            NOTIFY_STATUS,
            status -> {
              if (status.getPluginRegistered()) {
                log.info("registered with the kubelet as {}", driverName);
              } else {
                onFailure.accept(status.getError());
              }
            })
        .build();
  }
}
