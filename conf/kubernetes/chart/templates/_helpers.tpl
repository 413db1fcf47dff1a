{{- define "topod.labels" -}}
{app.kubernetes.io/name: topod, app.kubernetes.io/instance: {{ .Release.Name }}}
{{- end }}

{{/* The Services, the disruption budget and the PodMonitor do not select the pods of jobs. */}}
{{- define "topod.jobLabels" -}}
{app.kubernetes.io/name: topod-job, app.kubernetes.io/instance: {{ .Release.Name }}}
{{- end }}

{{- define "topod.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end }}

{{- define "topod.domain" -}}
{{ .Release.Name }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The Secret with the members' certificate. It is empty if the members have the CA. */}}
{{- define "topod.serverSecret" -}}
{{ .Values.tls.serverSecret | default (ternary "" (print .Release.Name "-tls") (empty .Values.tls.issuerRef)) }}
{{- end }}

{{- define "topod.tlsSecret" -}}
{{ include "topod.serverSecret" . | default .Values.tls.caSecret }}
{{- end }}

{{/* Every name under which a client can reach a pod, separated by commas. Takes (list . POD). */}}
{{- define "topod.dnsNames" -}}
{{- $root := first . }}
{{- $name := $root.Release.Name }}
{{- $names := list }}
{{- range list (print (last .) "." $name) $name (print $name "-client") }}
{{- $host := print . "." $root.Release.Namespace }}
{{- $names = concat $names (list . $host (print $host ".svc") (print $host ".svc." $root.Values.clusterDomain)) }}
{{- end }}
{{- concat $names $root.Values.tls.extraNames | join "," }}
{{- end }}

{{/* The part of a pod's spec that members and jobs share. */}}
{{- define "topod.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with pick .Values "nodeSelector" "tolerations" "priorityClassName" }}
{{- range $key, $value := . }}
{{- if $value }}
{{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}
securityContext:
  runAsNonRoot: true
  {{- range $key, $value := .Values.securityContext }}
  {{ $key }}: {{ toJson $value }}
  {{- end }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- end }}

{{- define "topod.container" -}}
image: {{ include "topod.image" . | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The configuration file. The init container replaces the words in capitals. */}}
{{- define "topod.config" -}}
{{- $owned := dict
  "dataDir" "/var/lib/topod/data"
  "serverId" "SERVER_ID"
  "beginsEmpty" false
  "secureClientPort" 2181
  "sslQuorum" true
  "peerSecretFile" "/run/secrets/topod/secret"
  "X509AuthenticationProvider.superUser" "CN=topod-admin"
  "quorumListenOnAllIPs" true
  "admin.serverPort" 8080
  "admin.serverAddress" "POD_ADDRESS"
  "metricsProvider.httpPort" 7000 }}
{{- if include "topod.serverSecret" . }}
{{- $_ := set $owned "ssl.keyStore.location" "/run/secrets/topod-tls/tls.crt" }}
{{- $_ := set $owned "ssl.trustStore.location" "/run/secrets/topod-tls/ca.crt" }}
{{- else }}
{{- $_ := set $owned "authorityFile" "/run/secrets/topod-tls/tls.crt" }}
{{- $_ := set $owned "certificateNames" (include "topod.dnsNames" (list . "POD_NAME")) }}
{{- end }}
{{- $settings := dict "tickTime" 2000 "jute.maxbuffer" 1677721 }}
{{- range $key, $value := .Values.settings }}
{{- $plain := trimPrefix "zookeeper." $key }}
{{- if or (hasKey $owned $plain) (regexMatch "^((server|cell|group|weight)\\.|(secureC|c)lientPort|(dataLogDir|dynamicConfigFile|authorityFile|certificateNames|ssl.(key|trust)Store.location)$)" $plain) }}
{{- fail (printf "settings.%s cannot be set, because the chart decides it. Remove it from the values." $key) }}
{{- end }}
{{- $_ := set $settings $plain $value }}
{{- end }}
{{- range $key, $value := $owned }}
{{ $key }}={{ $value }}
{{- end }}
{{- range $key, $value := $settings }}
{{ $key }}={{ kindIs "string" $value | ternary $value (toJson $value) }}
{{- end }}
{{- /* Three entries are enough to find the ensemble, so scaling restarts no pod. */}}
{{- range until 3 }}
server.{{ add1 . }}={{ $.Release.Name }}-{{ . }}.{{ include "topod.domain" $ }}:2888:3888;;2181
{{- if eq (include "topod.spread" $) "zones" }}
cell.{{ add1 . }}=zone-{{ add1 . }}
{{- else }}
cell.{{ add1 . }}={{ $.Values.cell | default "global" }}
{{- end }}
{{- end }}
{{- end }}

{{- define "topod.spread" -}}
{{ .Values.spread | default (ternary "zones" "nodes" (empty .Values.cell)) }}
{{- end }}
