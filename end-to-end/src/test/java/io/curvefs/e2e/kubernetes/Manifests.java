package io.curvefs.e2e.kubernetes;

/** The Kubernetes objects that a user of the chart creates. */
final class Manifests {
  private Manifests() {}

  /** A directory of the node for a metaserver's claim. */
  static String disk(String name) {
    return """
        apiVersion: v1
        kind: PersistentVolume
        metadata: {name: %1$s}
        spec:
          accessModes: [ReadWriteOnce]
          capacity: {storage: 100Gi}
          hostPath: {path: /srv/%1$s}
        """
        .formatted(name);
  }

  /** A static volume for the root of the file system, and its claim. */
  static String volume(String name, String mountOptions) {
    return """
        apiVersion: v1
        kind: PersistentVolume
        metadata: {name: %1$s}
        spec:
          accessModes: [ReadWriteMany]
          capacity: {storage: 1Ti}
          mountOptions: [%2$s]
          csi:
            driver: csi.curvefs.io
            volumeHandle: "%1$s:train/"
            nodeStageSecretRef: {name: curvefs-token, namespace: curvefs}
            nodePublishSecretRef: {name: curvefs-token, namespace: curvefs}
        ---
        apiVersion: v1
        kind: PersistentVolumeClaim
        metadata: {name: %1$s}
        spec:
          volumeName: %1$s
          accessModes: [ReadWriteMany]
          resources: {requests: {storage: 1Ti}}
        """
        .formatted(name, mountOptions);
  }

  /** A pod that runs a one-line script with a claim at /data, and restarts if the script fails. */
  static String pod(String name, String claim, String subPath, String script) {
    return """
        apiVersion: v1
        kind: Pod
        metadata: {name: %1$s, labels: {workload: %1$s}}
        spec:
          restartPolicy: OnFailure
          terminationGracePeriodSeconds: 1
          volumes: [{name: data, persistentVolumeClaim: {claimName: %2$s}}]
          containers:
            - name: main
              image: localhost/curvefs:test
              volumeMounts: [{name: data, mountPath: /data, subPath: "%3$s"}]
              command: [bash, -ec, '%4$s']
        """
        .formatted(name, claim, subPath, script);
  }
}
