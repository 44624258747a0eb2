# A trainer that starts only when its dataset is in the disk cache of its node. It uses the read-only claim in static.yaml.
# Replace IMAGE with the driver's image. The warmup needs no privileges and no token, but its user must be able to read the dataset.
apiVersion: batch/v1
kind: Job
metadata:
  name: warm-training
spec:
  backoffLimit: 2
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      securityContext: {runAsUser: 1000, runAsGroup: 1000, runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      initContainers:
        - name: warmup
          image: IMAGE
          # This fails if the dataset is larger than the volume's mount option cache_size.
          command: [curvefs, warmup, add, /data]
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /data, readOnly: true}
      containers:
        - name: trainer
          image: debian:bookworm-slim
          command: [sh, -c, "find /data -type f | sort | xargs cat | cksum"]
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /data, readOnly: true}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: imagenet, readOnly: true}
