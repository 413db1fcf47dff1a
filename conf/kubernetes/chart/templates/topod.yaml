{{- $name := .Release.Name }}
{{- $labels := include "topod.labels" . }}
{{- $spread := include "topod.spread" . }}
{{- if or (not (regexMatch "^[a-z][-a-z0-9]{0,39}$" $name)) (regexMatch "^(y|n|yes|no|on|off|true|false|null)$" $name) }}
{{- fail (printf "The release name %s cannot name the Services and Jobs. Use a name such as topod-zone1, with up to 40 letters, digits and dashes." $name) }}
{{- end -}}
# A DNS name for each pod, for peers and clients. Members must find each other before they are
# ready, because readiness requires a quorum.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{ $labels }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ $labels }}
  ports:
    - {name: client, port: 2181, targetPort: client}
    - {name: peer, port: 2888, targetPort: peer}
    - {name: metrics, port: 7000, targetPort: metrics}
---
# A single address for clients that cannot use a list. It leads to any ready member.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-client
  namespace: {{ quote $.Release.Namespace }}
  labels: {{ $labels }}
spec:
  selector: {{ $labels }}
  ports:
    - {name: client, port: 2181, targetPort: client}
---
# This name resolves to the pods that are ready and not being deleted. The preStop hook uses it.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-ready
  namespace: {{ quote $.Release.Namespace }}
  labels: {{ $labels }}
spec:
  clusterIP: None
  selector: {{ $labels }}
  ports:
    - {name: client, port: 2181, targetPort: client}
---
# Nodes and zones are drained one at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  namespace: {{ quote $.Release.Namespace }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ $labels }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{ $labels }}
spec:
  serviceName: {{ $name }}
  replicas: {{ .Values.replicas }}
  # Bootstrapping needs all members at once. Updates are still rolling.
  podManagementPolicy: Parallel
  # With a partition, a broken pod that is deleted during a rollout returns in the new version.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ $labels }}
      annotations: {{ merge (dict "checksum/config" (include "topod.config" . | sha256sum)) .Values.podAnnotations | toJson }}
    spec:
      {{- if ne $spread "none" }}
      affinity:
        {{- if eq $spread "nodes" }}
        # The members prefer the zone of the first one. A nodeSelector can name the zone.
        podAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: {{ $labels }}
        {{- end }}
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{ $labels }}
      {{- end }}
      {{- if eq $spread "zones" }}
      # An even spread over three or more zones keeps a majority out of any one zone, also with five
      # members.
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          minDomains: 3
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {{ $labels }}
      {{- end }}
      # A shutdown transfers leadership, answers pending requests (5 s at most), and writes a
      # checkpoint. The preStop hook can use the rest of this time.
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds | default 600 | int }}
      {{- include "topod.pod" . | nindent 6 }}
      initContainers:
        # Completes the configuration for this pod. Pod 0 is server 1.
        - name: identity
          {{- include "topod.container" . | nindent 10 }}
          command: [sh, -euc]
          args:
            - |
              index=${POD_NAME##*-}
              number=$((index + 1))
              config=/run/topod/topod.cfg
              mkdir -p /var/lib/topod/data
              echo $number > /var/lib/topod/data/myid
              sed "s/POD_ADDRESS/$POD_ADDRESS/; s/POD_NAMESPACE/$POD_NAMESPACE/g
                s/POD_NAME/$POD_NAME/g; s/SERVER_ID/$number/" /etc/topod/topod.cfg > $config
              # A pod without a server.N entry announces its own address and cell. That does not
              # make it a voter.
              grep -q "^server.$number=" $config || {
                entry=$(sed -n "s/^server\.1=[^.]*\(\.[^:]*\):2888:3888[^;]*/\1:2888:3888:observer/p" $config)
                cell=$(sed -n "s/^cell\.$((index % 3 + 1))=//p" $config)
                echo "server.$number=$POD_NAME${entry:-.{{ $name }}:2888:3888:observer}"
                grep -q "^cell.$number=" $config || [ -z "$cell" ] || echo "cell.$number=$cell"
              } >> $config
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: POD_ADDRESS, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
          volumeMounts: &mounts
            - {name: data, mountPath: /var/lib/topod}
            - {name: run, mountPath: /run/topod}
            # For interactive use: topoctl edit and editors.
            - {name: tmp, mountPath: /tmp}
            - {name: config, mountPath: /etc/topod, readOnly: true}
            - {name: peer, mountPath: /run/secrets/topod, readOnly: true}
            - {name: tls, mountPath: /run/secrets/topod-tls, readOnly: true}
          resources: {requests: {cpu: 10m, memory: 16Mi}, limits: {memory: 64Mi}}
      containers:
        - name: topod
          {{- include "topod.container" . | nindent 10 }}
          command: [topod]
          args: [--config, /run/topod/topod.cfg]
          volumeMounts: *mounts
          ports:
            - {name: client, containerPort: 2181}
            - {name: peer, containerPort: 2888}
            - {name: http, containerPort: 8080}
            - {name: metrics, containerPort: 7000}
          lifecycle:
            preStop:
              exec:
                command:
                  - sh
                  - -c
                  - |
                    {{- regexReplaceAll "\n+" (.Files.Get "pre-stop.sh") "\n" | trim | nindent 20 }}
          # Allows ten minutes to load a tree of many millions of znodes.
          startupProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 5
            failureThreshold: 120
            terminationGracePeriodSeconds: 60
          # Liveness requires only a responsive event loop, because a restart would not restore a
          # lost quorum.
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 60
          # A member is ready when it serves clients with a quorum.
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            # A restarted pod has a new address, and DNS caches keep the old one for 30 s. The next
            # pod must not stop earlier. Drains and Kubernetes before 1.34 ignore minReadySeconds.
            initialDelaySeconds: 35
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 2
          # The whole tree is in memory, at about 240 bytes for a znode with 100 bytes of data.
          # topod reads this memory limit from its cgroup, and refuses writes that add data at 80 %
          # of it, before the kernel would kill the process. There is no CPU limit, because
          # throttling makes a member slow for its peers.
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
      volumes:
        - {name: run, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
        - {name: tmp, emptyDir: {sizeLimit: 64Mi}}
        - {name: config, configMap: {name: {{ $name }}}}
        # topod refuses secrets that everyone can read. The group fsGroup owns these files.
        - {name: peer, secret: {secretName: {{ $name }}-peer, defaultMode: 0440}}
        - {name: tls, secret: {secretName: {{ include "topod.tlsSecret" . }}, defaultMode: 0440}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: {requests: {storage: {{ .Values.storage.size }}}}
