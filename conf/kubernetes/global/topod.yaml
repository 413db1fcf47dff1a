# This file is generated from the chart. Change your copy as you like.
# A DNS name for each pod, for peers and clients. Members must find each other before they are
# ready, because readiness requires a quorum.
apiVersion: v1
kind: Service
metadata:
  name: topod-global
  labels: {app.kubernetes.io/name: topod, app.kubernetes.io/instance: topod-global}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: topod, app.kubernetes.io/instance: topod-global}
  ports:
    - {name: client, port: 2181, targetPort: client}
    - {name: peer, port: 2888, targetPort: peer}
    - {name: metrics, port: 7000, targetPort: metrics}
---
# A single address for clients that cannot use a list. It leads to any ready member.
apiVersion: v1
kind: Service
metadata:
  name: topod-global-client
  labels: {app.kubernetes.io/name: topod, app.kubernetes.io/instance: topod-global}
spec:
  selector: {app.kubernetes.io/name: topod, app.kubernetes.io/instance: topod-global}
  ports:
    - {name: client, port: 2181, targetPort: client}
---
# This name resolves to the pods that are ready and not being deleted. The preStop hook uses it.
apiVersion: v1
kind: Service
metadata:
  name: topod-global-ready
  labels: {app.kubernetes.io/name: topod, app.kubernetes.io/instance: topod-global}
spec:
  clusterIP: None
  selector: {app.kubernetes.io/name: topod, app.kubernetes.io/instance: topod-global}
  ports:
    - {name: client, port: 2181, targetPort: client}
---
# Nodes and zones are drained one at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: topod-global
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: topod, app.kubernetes.io/instance: topod-global}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: topod-global
  labels: {app.kubernetes.io/name: topod, app.kubernetes.io/instance: topod-global}
spec:
  serviceName: topod-global
  replicas: 3
  # Bootstrapping needs all members at once. Updates are still rolling.
  podManagementPolicy: Parallel
  # With a partition, a broken pod that is deleted during a rollout returns in the new version.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}
  selector:
    matchLabels: {app.kubernetes.io/name: topod, app.kubernetes.io/instance: topod-global}
  template:
    metadata:
      labels: {app.kubernetes.io/name: topod, app.kubernetes.io/instance: topod-global}
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: topod, app.kubernetes.io/instance: topod-global}
      # An even spread over three or more zones keeps a majority out of any one zone, also with five
      # members.
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          minDomains: 3
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {app.kubernetes.io/name: topod, app.kubernetes.io/instance: topod-global}
      # A shutdown transfers leadership, answers pending requests (5 s at most), and writes a
      # checkpoint. The preStop hook can use the rest of this time.
      terminationGracePeriodSeconds: 600
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 10001
        runAsGroup: 10001
        runAsUser: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        # Completes the configuration for this pod. Pod 0 is server 1.
        - name: identity
          image: topod
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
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
                echo "server.$number=$POD_NAME${entry:-.topod-global:2888:3888:observer}"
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
          image: topod
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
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
                    # Keeps a deleted pod running while the quorum needs it, because a rollout ignores unready pods
                    # with lower numbers, and the disruption budget. `kill 1` in the container ends the wait.
                    # The domain comes from /etc/hosts, because BusyBox's `hostname -f` fails on IPv6.
                    domain=$(grep -om1 "$HOSTNAME\.[-.a-z0-9]*" /etc/hosts | cut -d. -f2-)
                    turn=0
                    # Prints the addresses of a name, or NXDOMAIN. Prints nothing if DNS does not answer.
                    resolve() { nslookup "$1." | sed -n '/^Name:/,$s/^Address: //p; s/.*NXDOMAIN/NXDOMAIN/p' | uniq; }
                    is_needed() {
                      members=$(topoctl member list --lines) || return 1
                      voters=$(echo "$members" | sed -n '/:observer/!s/^server\.\([0-9]*=[^.:]*\).*/\1/p')
                      echo "$voters" | grep -q "=$HOSTNAME\$" || return 1
                      ready=$(resolve "${domain%%.*}-ready.${domain#*.}")
                      # If no pod stays, the whole ensemble is being deleted.
                      [ "$ready" != NXDOMAIN ] || return 1
                      # Any pod that is not ready may be stopping too.
                      set --
                      for voter in $voters; do
                        pod=${voter#*=}
                        if [ "$pod" = "$HOSTNAME" ] || ! resolve "$pod.$domain" | grep -qxF "${ready:-none}"; then
                          set -- "$@" "${voter%=*}"
                        fi
                      done
                      # A ready pod counts even if it cannot be asked, as while TLS is being enabled.
                      if topoctl member can-stop --trust-unknown "$@" > /dev/null; then return 1; fi
                      # Pods that were deleted together would all get a yes, so they take turns.
                      if why=$(topoctl member can-stop --wait 5 2>&1); then
                        turn=$((turn + 1))
                      else
                        turn=0
                        echo "This pod waits for the other voters. $why" | tee -a /proc/1/fd/2
                      fi
                      [ $turn -le $((${HOSTNAME##*-} * 4)) ]
                    }
                    # The first pause lets the Services drop the deleted pods.
                    while sleep 5 && is_needed; do :; done
                    if topoctl member can-stop | grep behind; then topoctl member can-stop --wait 240; fi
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
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 512Mi
      volumes:
        - {name: run, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
        - {name: tmp, emptyDir: {sizeLimit: 64Mi}}
        - {name: config, configMap: {name: topod-global}}
        # topod refuses secrets that everyone can read. The group fsGroup owns these files.
        - {name: peer, secret: {secretName: topod-global-peer, defaultMode: 0440}}
        - {name: tls, secret: {secretName: topod-global-tls, defaultMode: 0440, optional: true}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 10Gi}}
