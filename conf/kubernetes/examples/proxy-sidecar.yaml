# A vtgate with `topoctl proxy` as its sidecar, for the releases topod-global and topod-zone1 in the
# namespace topo. Every other Vitess pod needs the same sidecar. conf/docs/kubernetes.md shows how
# to give each cell its port. proxy-monitor.yaml has Prometheus scrape the sidecars.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: vtgate
spec:
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/name: vtgate}
  template:
    metadata:
      labels: {app.kubernetes.io/name: vtgate}
    spec:
      # The proxy admits its own user, so both containers run as the user of the Vitess image.
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        # With this restart policy, the proxy starts before Vitess and stops after it.
        - name: topo-proxy
          restartPolicy: Always
          # Use the image of your releases.
          image: topod:0.4.0
          command: [topoctl, proxy]
          args:
            # The proxy must know which member it has checked, so it gets pods, not the Service.
            - --servers=topod-global-0.topod-global.topo.svc:2181,topod-global-1.topod-global.topo.svc:2181,topod-global-2.topod-global.topo.svc:2181
            - --tls-ca=/run/secrets/topo/ca.crt
            - --tls-cert=/run/secrets/topo/tls.crt
            - --tls-key=/run/secrets/topo/tls.key
            # This includes IPv4. On a kernel that has no IPv6 at all, use 0.0.0.0:7001.
            - --metrics=[::]:7001
          env: [{name: XDG_CACHE_HOME, value: /cache}]
          ports: [{name: proxy-metrics, containerPort: 7001}]
          startupProbe: {httpGet: {path: /metrics, port: proxy-metrics}, periodSeconds: 1, failureThreshold: 60}
          volumeMounts:
            - {name: topo, mountPath: /run/secrets/topo, readOnly: true}
            - {name: topo-cache, mountPath: /cache}
          resources: {requests: {cpu: 10m, memory: 32Mi}}
          securityContext: &restricted
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
      containers:
        - name: vtgate
          image: vitess/lite:v23.0.0
          command: [vtgate]
          args:
            - --topo-implementation=etcd2
            - --topo-global-server-address=127.0.0.1:2180
            - --topo-global-root=/vitess/global
            - --cell=zone1
            - --cells-to-watch=zone1
            - --tablet-types-to-wait=PRIMARY,REPLICA
            - --port=15000
          securityContext: *restricted
      volumes:
        - {name: topo, secret: {secretName: topod-global-client, defaultMode: 0440}}
        - {name: topo-cache, emptyDir: {sizeLimit: 1Mi}}
