# The scrape configuration for topod. Merge it into prometheus.yml, and put topod_alerts.yml beside it.
# This file is for members with metricsProvider.httpPort=7000. For an ensemble made by topoctl init,
# `topoctl client prometheus --flags prometheus` prints the first job.
global:
  scrape_interval: 10s
  evaluation_interval: 10s

rule_files:
  - topod_alerts.yml

scrape_configs:
  # The alerts look for this name.
  - job_name: topod
    # If httpTokenFile is set, add this line, with a file that holds one of its tokens:
    # authorization: {credentials_file: /etc/prometheus/topod.token}
    static_configs:
      # Add one entry for the global ensemble and one for each cell. The alerts and the dashboard
      # distinguish them by this label.
      - targets: ['zk1.example.com:7000', 'zk2.example.com:7000', 'zk3.example.com:7000']
        labels:
          ensemble: global

    # On Kubernetes, use this in place of static_configs to discover the pods of conf/kubernetes.
    # Prometheus needs permission to list pods. A generic job for all pods lacks the label
    # `ensemble`.
    #kubernetes_sd_configs:
    #  - role: pod
    #relabel_configs:
    #  - source_labels:
    #      - __meta_kubernetes_pod_label_app_kubernetes_io_name
    #      - __meta_kubernetes_pod_container_port_name
    #    regex: topod;metrics
    #    action: keep
    #  - source_labels: [__meta_kubernetes_pod_label_app_kubernetes_io_instance]
    #    target_label: ensemble
    #  - source_labels: [__meta_kubernetes_pod_name]
    #    target_label: instance

  # Each `topoctl proxy` with --metrics 0.0.0.0:7001 is a target. The alerts look for this name too.
  - job_name: topod-proxy
    static_configs:
      - targets: ['vitess1.example.com:7001', 'vitess2.example.com:7001']

    # On Kubernetes, use this in place of static_configs to discover the proxies of
    # examples/proxy-sidecar.yaml. The Prometheus Operator takes examples/proxy-monitor.yaml instead.
    #kubernetes_sd_configs:
    #  - role: pod
    #relabel_configs:
    #  - source_labels: [__meta_kubernetes_pod_container_port_name, __meta_kubernetes_pod_phase]
    #    regex: proxy-metrics;Running
    #    action: keep
    #  - source_labels: [__meta_kubernetes_namespace, __meta_kubernetes_pod_name]
    #    separator: /
    #    target_label: instance
