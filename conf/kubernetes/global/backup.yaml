# This file is generated from cell/backup.yaml. Change your copy as you like.
# A nightly backup of the first member, verified by a test restore. The job creates it inside that
# member's container, the only place where a running server's data can be read safely, and copies it
# out.
#
#   kubectl -n topo create job --from=cronjob/topod-global-backup now
#
# The volume claim topod-global-backups keeps the last 14. Copy them to another site as well.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: topod-global-backups
spec:
  accessModes: [ReadWriteOnce]
  # Allow 16 times the size of the database: 14 backups, the new one, and its test restore.
  resources: {requests: {storage: 20Gi}}
---
# The job may run commands in that one pod.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: topod-global-backup
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: topod-global-backup
rules:
  - {apiGroups: [""], resources: [pods], resourceNames: [topod-global-0], verbs: [get]}
  - {apiGroups: [""], resources: [pods/exec], resourceNames: [topod-global-0], verbs: [create, get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: topod-global-backup
subjects: [{kind: ServiceAccount, name: topod-global-backup}]
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: topod-global-backup}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: topod-global-backup
  labels: {app.kubernetes.io/name: topod-backup, app.kubernetes.io/instance: topod-global}
spec:
  schedule: 17 3 * * *
  concurrencyPolicy: Forbid
  successfulJobsHistoryLimit: 1
  failedJobsHistoryLimit: 3
  jobTemplate:
    spec:
      # The member may be restarting.
      backoffLimit: 5
      template:
        metadata:
          # This label differs from that of the servers, so waiting for their pods does not include
          # this one.
          labels: {app.kubernetes.io/name: topod-backup, app.kubernetes.io/instance: topod-global-backup}
        spec:
          restartPolicy: Never
          serviceAccountName: topod-global-backup
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 10001
            runAsGroup: 10001
            fsGroup: 10001
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: {type: RuntimeDefault}
          initContainers:
            - name: take
              image: registry.k8s.io/kubectl:v1.31.4
              command: [kubectl, exec, topod-global-0, -c, topod, --]
              args:
                - sh
                - -ec
                - |
                  cd /var/lib/topod
                  rm -rf backup
                  topoctl backup --require-quorum --data-dir data backup
              securityContext: &least
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              resources: &little {requests: {cpu: 10m, memory: 64Mi}}
            - name: clean
              image: topod
              command: [rm, -rf, /backups/new]
              volumeMounts: &mounts [{name: backups, mountPath: /backups}]
              securityContext: *least
              resources: *little
            - name: fetch
              image: registry.k8s.io/kubectl:v1.31.4
              command: [kubectl, cp, --retries=3, -c, topod]
              args: ["topod-global-0:/var/lib/topod/backup", /backups/new]
              volumeMounts: *mounts
              securityContext: *least
              resources: *little
          containers:
            - name: keep
              image: topod
              command: [topod-keep-backup]
              args: [/backups, "14"]
              volumeMounts: *mounts
              securityContext: *least
              # The test restore loads the whole tree.
              resources: {requests: {cpu: 100m, memory: 512Mi}, limits: {memory: 2Gi}}
          volumes:
            - {name: backups, persistentVolumeClaim: {claimName: topod-global-backups}}
