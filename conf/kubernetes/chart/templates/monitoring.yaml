{{- $hasOperator := .Capabilities.APIVersions.Has "monitoring.coreos.com/v1" }}
{{- $monitoring := .Values.monitoring }}
{{- if eq (toString $monitoring.podMonitor) "auto" | ternary $hasOperator $monitoring.podMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .Release.Name }}
  labels: {{ toJson $monitoring.labels }}
spec:
  # The alerts and the dashboard need the labels job="topod" and ensemble.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {{ include "topod.labels" . }}
  podMetricsEndpoints:
    - port: metrics
      interval: 10s
      relabelings:
        - {targetLabel: ensemble, replacement: {{ .Release.Namespace }}/{{ .Release.Name }}}
        - {targetLabel: instance, sourceLabels: [__meta_kubernetes_namespace, __meta_kubernetes_pod_name], separator: /}
{{- end }}
{{- if eq (toString $monitoring.rules) "auto" | ternary (and $hasOperator (not .Values.cell)) $monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ .Release.Name }}
  labels: {{ toJson $monitoring.labels }}
spec:
  {{- .Files.Get "topod_alerts.yml" | nindent 2 }}
{{- end }}
