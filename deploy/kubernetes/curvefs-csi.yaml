---
# Source: curvefs-csi/templates/quota.yaml
# GKE admits pods of the system priority classes outside kube-system only if a quota in their namespace names the class.
apiVersion: v1
kind: ResourceQuota
metadata:
  name: curvefs-critical-pods
  namespace: curvefs
spec:
  hard: {pods: "1G"}
  scopeSelector:
    matchExpressions:
      - {scopeName: PriorityClass, operator: In, values: [system-node-critical, system-cluster-critical]}

---
# Source: curvefs-csi/templates/rbac.yaml
# Permissions for the sidecars. The driver itself never calls the Kubernetes API.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: curvefs-controller
  namespace: curvefs
---
# Source: curvefs-csi/templates/storageclass.yaml
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: curvefs
provisioner: csi.curvefs.io
reclaimPolicy: Delete
allowVolumeExpansion: true
parameters:
  fileSystem: "FSNAME"
  csi.storage.k8s.io/provisioner-secret-name: "curvefs-token"
  csi.storage.k8s.io/provisioner-secret-namespace: "curvefs"
  csi.storage.k8s.io/controller-expand-secret-name: "curvefs-token"
  csi.storage.k8s.io/controller-expand-secret-namespace: "curvefs"
  csi.storage.k8s.io/node-stage-secret-name: "curvefs-token"
  csi.storage.k8s.io/node-stage-secret-namespace: "curvefs"
  csi.storage.k8s.io/node-publish-secret-name: "curvefs-token"
  csi.storage.k8s.io/node-publish-secret-namespace: "curvefs"

---
# Source: curvefs-csi/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: csi.curvefs.io-controller
rules:
  - {apiGroups: [""], resources: [persistentvolumes], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, watch, update]}
  - {apiGroups: [""], resources: [persistentvolumeclaims/status], verbs: [patch]}
  - {apiGroups: [""], resources: [events], verbs: [list, watch, create, update, patch]}
  - {apiGroups: [""], resources: [nodes], verbs: [get, list, watch]}
  - {apiGroups: [storage.k8s.io], resources: [storageclasses, csinodes, volumeattributesclasses], verbs: [get, list, watch]}
---
# Source: curvefs-csi/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: csi.curvefs.io-controller
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: csi.curvefs.io-controller}
subjects:
  - {kind: ServiceAccount, name: curvefs-controller, namespace: curvefs}
---
# Source: curvefs-csi/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: curvefs-controller
  namespace: curvefs
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, list, watch, create, update, delete]}
  - {apiGroups: [""], resources: [secrets], verbs: [get]}
---
# Source: curvefs-csi/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: curvefs-controller
  namespace: curvefs
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: curvefs-controller}
subjects:
  - {kind: ServiceAccount, name: curvefs-controller, namespace: curvefs}

---
# Source: curvefs-csi/templates/mounter.yaml
# The mount processes of a node run in this pod. In a rollout, the new pod takes them over and only then becomes ready.
# A restart of the container ends its mounts, so it has no liveness probe.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: curvefs-mounter
  namespace: curvefs
spec:
  updateStrategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}
  selector:
    matchLabels:
      app.kubernetes.io/name: curvefs-csi
      app.kubernetes.io/instance: "curvefs"
      app.kubernetes.io/component: mounter
  template:
    metadata:
      labels:
        app.kubernetes.io/name: curvefs-csi
        app.kubernetes.io/instance: "curvefs"
        app.kubernetes.io/component: mounter
    spec:
      automountServiceAccountToken: false
      priorityClassName: "system-node-critical"
      # The wait for a successor, and then two minutes for the mounts to flush.
      terminationGracePeriodSeconds: 21720
      # Mounts survive a restart of the pod network, and 'curvefs clients' lists them under the node's name.
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      # A mount sees the groups, capabilities and signals only of callers in its own pid namespace or below.
      hostPID: true
      nodeSelector: {"kubernetes.io/os":"linux"}
      tolerations: [{"operator":"Exists"}]
      containers:
        - name: mounter
          image: "IMAGE"
          command: [curvefs-mounter]
          args:
            - --endpoint=/csi/mounter.sock
            - --handover-dir=/run/curvefs-csi
            - --handover-wait=21600
            - --ready-file=/tmp/ready
            - --name=csi.curvefs.io
            - --meta=METASERVERS
            - -o
            - "cache_free=20%"
            - --memory=$(MEMORY_REQUEST)
          env:
            - {name: MEMORY_REQUEST, valueFrom: {resourceFieldRef: {resource: requests.memory, divisor: "1"}}}
            - {name: CURVEFS_META, value: "METASERVERS"}
          # A rollout deletes an old pod at once if it is not ready, so a slow probe must not change that state.
          readinessProbe: {exec: {command: [test, -e, /tmp/ready]}, periodSeconds: 5, timeoutSeconds: 30, failureThreshold: 1000}
          resources: {"requests":{"cpu":"1000m","memory":"4Gi"}}
          securityContext: {privileged: true}
          volumeMounts:
            - {name: sockets, mountPath: /csi}
            - {name: kubelet, mountPath: "/var/lib/kubelet", mountPropagation: Bidirectional}
            - {name: cache, mountPath: /var/cache/curvefs}
            - {name: state, mountPath: /var/lib/curvefs-csi}
            - {name: handover, mountPath: /run/curvefs-csi}
      volumes:
        - {name: sockets, hostPath: {path: "/var/lib/kubelet/plugins/csi.curvefs.io", type: DirectoryOrCreate}}
        - {name: kubelet, hostPath: {path: "/var/lib/kubelet", type: Directory}}
        - {name: cache, hostPath: {path: "/var/cache/curvefs", type: DirectoryOrCreate}}
        - {name: state, hostPath: {path: "/var/lib/curvefs-csi", type: DirectoryOrCreate}}
        - {name: handover, hostPath: {path: "/run/csi.curvefs.io", type: DirectoryOrCreate}}

---
# Source: curvefs-csi/templates/node.yaml
# The node service. It holds no mount, so it may be restarted and upgraded at any time.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: curvefs-node
  namespace: curvefs
spec:
  updateStrategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 1}}
  selector:
    matchLabels:
      app.kubernetes.io/name: curvefs-csi
      app.kubernetes.io/instance: "curvefs"
      app.kubernetes.io/component: node
  template:
    metadata:
      labels:
        app.kubernetes.io/name: curvefs-csi
        app.kubernetes.io/instance: "curvefs"
        app.kubernetes.io/component: node
    spec:
      automountServiceAccountToken: false
      priorityClassName: "system-node-critical"
      nodeSelector: {"kubernetes.io/os":"linux"}
      tolerations: [{"operator":"Exists"}]
      securityContext: {runAsUser: 0}
      containers:
        - name: driver
          image: "IMAGE"
          args:
            - csi
            - --role=node
            - --endpoint=/csi/csi.sock
            - --mounter=/csi/mounter.sock
            - --node-id=$(NODE_NAME)
            - --registration-dir=/var/lib/kubelet/plugins_registry
            - --name=csi.curvefs.io
            - --meta=METASERVERS
          env:
            - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: CURVEFS_META, value: "METASERVERS"}
          resources: {"requests":{"cpu":"100m","memory":"256Mi"}}
          securityContext: {privileged: true}
          volumeMounts:
            - {name: sockets, mountPath: /csi}
            - {name: kubelet, mountPath: "/var/lib/kubelet", mountPropagation: Bidirectional}
      volumes:
        - {name: sockets, hostPath: {path: "/var/lib/kubelet/plugins/csi.curvefs.io", type: DirectoryOrCreate}}
        - {name: kubelet, hostPath: {path: "/var/lib/kubelet", type: Directory}}

---
# Source: curvefs-csi/templates/controller.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: curvefs-controller
  namespace: curvefs
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: curvefs-csi
      app.kubernetes.io/instance: "curvefs"
      app.kubernetes.io/component: controller
  template:
    metadata:
      labels:
        app.kubernetes.io/name: curvefs-csi
        app.kubernetes.io/instance: "curvefs"
        app.kubernetes.io/component: controller
    spec:
      serviceAccountName: curvefs-controller
      priorityClassName: "system-cluster-critical"
      nodeSelector: {"kubernetes.io/os":"linux"}
      tolerations: []
      # Only the driver's user can use the socket, so the sidecars run as that user.
      securityContext: {runAsUser: 0}
      containers:
        - name: driver
          image: "IMAGE"
          args:
            - csi
            - --role=controller
            - --endpoint=/csi/csi.sock
            - --name=csi.curvefs.io
            - --meta=METASERVERS
          env:
            - {name: CURVEFS_META, value: "METASERVERS"}
          resources: {"requests":{"cpu":"100m","memory":"512Mi"}}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: socket, mountPath: /csi}
        - name: provisioner
          image: registry.k8s.io/sig-storage/csi-provisioner:v5.3.0
          resources: {"requests":{"cpu":"10m","memory":"32Mi"}}
          args: [--csi-address=/csi/csi.sock, --leader-election, --timeout=120s, --worker-threads=10]
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: socket, mountPath: /csi}
        - name: resizer
          image: registry.k8s.io/sig-storage/csi-resizer:v1.14.0
          resources: {"requests":{"cpu":"10m","memory":"32Mi"}}
          args: [--csi-address=/csi/csi.sock, --leader-election, --timeout=120s, --handle-volume-inuse-error=false]
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: socket, mountPath: /csi}
      volumes:
        - {name: socket, emptyDir: {}}

---
# Source: curvefs-csi/templates/driver.yaml
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: csi.curvefs.io
spec:
  attachRequired: false
  # The kubelet would change the owner of every file at each start of a pod.
  fsGroupPolicy: None
  # Each republish call replaces a mount that has died.
  requiresRepublish: true
  volumeLifecycleModes: [Persistent]
