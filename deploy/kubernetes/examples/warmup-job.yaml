# Fills the shared cache with the dataset of the read-only claim in static.yaml. Each of four pods downloads a quarter of it.
# Replace IMAGE with the driver's image. The pods need no privileges and no token, but their user must be able to read the dataset.
apiVersion: batch/v1
kind: Job
metadata:
  name: warmup
spec:
  completionMode: Indexed
  completions: 4 # must equal SHARES below, or a part of the dataset stays cold
  parallelism: 4
  backoffLimit: 8
  template:
    metadata:
      labels: {app.kubernetes.io/name: curvefs-warmup}
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      securityContext: {runAsUser: 1000, runAsGroup: 1000, runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      # The mount of a pod's node does the download, so pods on the same node would share one link.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: curvefs-warmup}
      containers:
        - name: warmup
          image: IMAGE
          # Kubernetes numbers the pods from 0, and --distribute numbers the shares from 1.
          command: [sh, -c, 'exec curvefs warmup add /data --distribute "$((JOB_COMPLETION_INDEX + 1))/$SHARES"']
          env:
            - {name: SHARES, value: "4"}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /data, readOnly: true}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: imagenet, readOnly: true}
