# Keeps seven daily snapshots of the claim in dynamic.yaml, in its directory .snapshots. Replace IMAGE with the driver's image.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: checkpoints-snapshot
spec:
  schedule: "0 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      template:
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          containers:
            - name: snapshot
              image: IMAGE
              command:
                - sh
                - -c
                - exec curvefs snapshot create /data "$(date -u +%Y%m%dT%H%M%SZ)" --keep 7
              volumeMounts:
                - {name: data, mountPath: /data}
          volumes:
            - name: data
              persistentVolumeClaim: {claimName: checkpoints}
