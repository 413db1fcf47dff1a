# Makes the Prometheus Operator scrape every sidecar of proxy-sidecar.yaml in this namespace. Add
# the labels by which your Prometheus selects its PodMonitors.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: topod-proxy
spec:
  # The name of the port selects the pods.
  selector: {}
  podMetricsEndpoints:
    - port: proxy-metrics
      interval: 10s
      relabelings:
        # The alerts and the dashboard need this job name.
        - {targetLabel: job, replacement: topod-proxy}
        - {targetLabel: instance, sourceLabels: [__meta_kubernetes_namespace, __meta_kubernetes_pod_name], separator: /}
