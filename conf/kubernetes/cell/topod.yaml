# One name per pod, for the members and for clients. Members must find each other before they are
# ready: none is before a quorum has met.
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
# One address for clients that can use no list: whichever member is ready.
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
# Nodes are drained one after the other.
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
  # The first start needs all members at once; updates go one by one all the same.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  # A member that has come back is up to date before the next one goes.
  minReadySeconds: 5
  selector:
    matchLabels: {app.kubernetes.io/name: topod, app.kubernetes.io/instance: topod-zone1}
  template:
    metadata:
      labels: {app.kubernetes.io/name: topod, app.kubernetes.io/instance: topod-zone1}
    spec:
      affinity:
        # In one zone, whichever it is; kustomization.yaml can name it.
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
      # A stop hands over leadership and answers what was read: 5 s at most, and a checkpoint.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        # Gives the group the volume and the secret, which others must not read.
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        # Which member this is: pod topod-zone1-0 is server.1.
        - name: identity
          image: topod
          command: [sh, -euc]
          args:
            - |
              number=$(( ${POD_NAME##*-} + 1 ))
              mkdir -p /var/lib/topod/data
              echo $number > /var/lib/topod/data/myid
              sed "s/POD_ADDRESS/$POD_ADDRESS/" /etc/topod/topod.cfg > /run/topod/topod.cfg
              # A pod that no line names tells where it is. It does not vote by that.
              grep -q "^server.$number=" /run/topod/topod.cfg ||
                echo "server.$number=$POD_NAME.topod-zone1:2888:3888:observer" >> /run/topod/topod.cfg
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_ADDRESS, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
          volumeMounts: &mounts
            - {name: data, mountPath: /var/lib/topod}
            - {name: run, mountPath: /run/topod}
            # For people: topoctl edit, and editors.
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
          # Ten minutes to load a tree of many millions of znodes.
          startupProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 5
            failureThreshold: 120
          # Alive is a process whose loop turns, with a quorum or without: to end it would not bring
          # the quorum back.
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Ready is who serves with a quorum.
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 2
          # All of the tree is in memory: some 240 bytes for a znode of 100. topod reads this memory
          # limit from its cgroup, and refuses writes that add data at 80 % of it, before the kernel
          # would kill it. There is no CPU limit: the other members see throttling as a slow
          # machine.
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
