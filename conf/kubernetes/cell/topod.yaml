# A DNS name for each pod, for peers and clients. Members must find each other before they are
# ready, because readiness requires a quorum.
apiVersion: v1
kind: Service
metadata:
  name: topod-zone1
  labels: {app.kubernetes.io/name: topod, app.kubernetes.io/instance: topod-zone1}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: topod, app.kubernetes.io/instance: topod-zone1}
  ports:
    - {name: client, port: 2181, targetPort: client}
    - {name: peer, port: 2888, targetPort: peer}
    - {name: metrics, port: 7000, targetPort: metrics}
---
# A single address for clients that cannot use a list. It leads to any ready member.
apiVersion: v1
kind: Service
metadata:
  name: topod-zone1-client
  labels: {app.kubernetes.io/name: topod, app.kubernetes.io/instance: topod-zone1}
spec:
  selector: {app.kubernetes.io/name: topod, app.kubernetes.io/instance: topod-zone1}
  ports:
    - {name: client, port: 2181, targetPort: client}
---
# Nodes are drained one at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: topod-zone1
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: topod, app.kubernetes.io/instance: topod-zone1}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: topod-zone1
  labels: {app.kubernetes.io/name: topod, app.kubernetes.io/instance: topod-zone1}
spec:
  serviceName: topod-zone1
  replicas: 3
  # Bootstrapping needs all members at once. Updates are still rolling.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  # A restarted member catches up before the next one is stopped.
  minReadySeconds: 5
  selector:
    matchLabels: {app.kubernetes.io/name: topod, app.kubernetes.io/instance: topod-zone1}
  template:
    metadata:
      labels: {app.kubernetes.io/name: topod, app.kubernetes.io/instance: topod-zone1}
    spec:
      affinity:
        # All members are in the same zone, which kustomization.yaml can name.
        podAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: topod, app.kubernetes.io/instance: topod-zone1}
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: topod, app.kubernetes.io/instance: topod-zone1}
      automountServiceAccountToken: false
      enableServiceLinks: false
      # A shutdown transfers leadership, answers pending requests (5 s at most), and writes a
      # checkpoint.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        # Gives the group access to the volume and the secret, which must not be world-readable.
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        # Derives the server id from the pod's name: topod-zone1-0 is server.1.
        - name: identity
          image: topod
          command: [sh, -euc]
          args:
            - |
              number=$(( ${POD_NAME##*-} + 1 ))
              mkdir -p /var/lib/topod/data
              echo $number > /var/lib/topod/data/myid
              sed "s/POD_ADDRESS/$POD_ADDRESS/" /etc/topod/topod.cfg > /run/topod/topod.cfg
              # A pod without a server.N entry announces its own address. That does not make it a
              # voter.
              grep -q "^server.$number=" /run/topod/topod.cfg ||
                echo "server.$number=$POD_NAME.topod-zone1:2888:3888:observer" >> /run/topod/topod.cfg
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_ADDRESS, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
          volumeMounts: &mounts
            - {name: data, mountPath: /var/lib/topod}
            - {name: run, mountPath: /run/topod}
            # For interactive use: topoctl edit and editors.
            - {name: tmp, mountPath: /tmp}
            - {name: config, mountPath: /etc/topod, readOnly: true}
            - {name: peer, mountPath: /run/secrets/topod, readOnly: true}
            - {name: tls, mountPath: /run/secrets/topod-tls, readOnly: true}
          securityContext: &least
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources: {requests: {cpu: 10m, memory: 16Mi}, limits: {memory: 64Mi}}
      containers:
        - name: topod
          image: topod
          command: [topod]
          args: [--config, /run/topod/topod.cfg]
          volumeMounts: *mounts
          securityContext: *least
          ports:
            - {name: client, containerPort: 2181}
            - {name: peer, containerPort: 2888}
            - {name: http, containerPort: 8080}
            - {name: metrics, containerPort: 7000}
          # Allows ten minutes to load a tree of many millions of znodes.
          startupProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 5
            failureThreshold: 120
          # Liveness requires only a responsive event loop, because a restart would not restore a
          # lost quorum.
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # A member is ready when it serves clients with a quorum.
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 2
          # The whole tree is in memory, at about 240 bytes for a znode with 100 bytes of data.
          # topod reads this memory limit from its cgroup, and refuses writes that add data at 80 %
          # of it, before the kernel would kill the process. There is no CPU limit, because
          # throttling makes a member slow for its peers.
          resources: {requests: {cpu: 500m, memory: 512Mi}, limits: {memory: 2Gi}}
      volumes:
        - {name: run, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
        - {name: tmp, emptyDir: {sizeLimit: 64Mi}}
        - {name: config, configMap: {name: topod-zone1}}
        - {name: peer, secret: {secretName: topod-zone1-peer, defaultMode: 0440}}
        - {name: tls, secret: {secretName: topod-zone1-tls, defaultMode: 0440, optional: true}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 10Gi}}
