{{- $name := .Release.Name }}
{{- $namespace := .Release.Namespace }}
{{- $tls := .Values.tls }}
{{- $clients := dict (print $name "-client") "vitess" (print $name "-admin") $tls.adminName }}

{{- if .Values.createSecrets }}
{{- /* A Secret that exists keeps its data. It stays in the manifest only if this release made it. */}}
{{- $hasCa := not (include "topod.serverSecret" .) }}
{{- $peer := print $name "-peer" }}
{{- $data := dict }}
{{- $foreign := list }}
{{- range concat (list $peer) (ternary (append (keys $clients) $tls.caSecret) list $hasCa) }}
{{- $found := lookup "v1" "Secret" $namespace . }}
{{- if $found }}
{{- $_ := set $data . ($found.data | default dict) }}
{{- if ne (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $found) $name }}
{{- $foreign = append $foreign . }}
{{- end }}
{{- else if and $.Release.IsUpgrade (not (hasKey $clients .)) }}
{{- fail (printf "The Secret %s is missing, and an upgrade does not create it anew, because the running members would refuse the new one. Create it from your copy, and repeat the upgrade." .) }}
{{- end }}
{{- end }}

{{- if not (hasKey $data $peer) }}
{{- $_ := set $data $peer (dict "secret" (randAlphaNum 64 | b64enc)) }}
{{- end }}
{{- if $hasCa }}
{{- if not (hasKey $data $tls.caSecret) }}
{{- $new := genCAWithKey "topod CA" 3650 (genPrivateKey "ecdsa") }}
{{- $_ := set $data $tls.caSecret (dict "tls.crt" (b64enc $new.Cert) "tls.key" (b64enc $new.Key)) }}
{{- end }}
{{- $ca := get $data $tls.caSecret }}
{{- if not (and (get $ca "tls.crt") (get $ca "tls.key")) }}
{{- fail (printf "The Secret %s of tls.caSecret lacks tls.crt or tls.key. Name the Secret of a CA." $tls.caSecret) }}
{{- end }}
{{- /* These certificates last as long as the CA, whose expiry has an alert. */}}
{{- range $secret, $commonName := $clients }}
{{- if not (hasKey $data $secret) }}
{{- $signer := buildCustomCert (get $ca "tls.crt") (get $ca "tls.key") }}
{{- $new := genSignedCertWithKey $commonName nil nil 36500 $signer (genPrivateKey "ecdsa") }}
{{- $_ := set $data $secret (dict "tls.crt" (b64enc $new.Cert) "tls.key" (b64enc $new.Key) "ca.crt" (get $ca "tls.crt")) }}
{{- end }}
{{- end }}
{{- end }}

{{- range $secret, $files := $data }}
{{- if not (has $secret $foreign) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $secret }}
  annotations: {helm.sh/resource-policy: keep}
type: {{ hasKey $files "tls.crt" | ternary "kubernetes.io/tls" "Opaque" }}
immutable: true
data: {{ toJson $files }}
{{- end }}
{{- end }}
{{- end }}

{{- if $tls.issuerRef }}
{{- $server := include "topod.serverSecret" . }}
{{- range $secret, $commonName := merge (dict $server $name) $clients }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $secret }}
spec:
  secretName: {{ $secret }}
  issuerRef: {{ toJson $tls.issuerRef }}
  privateKey: {algorithm: ECDSA, rotationPolicy: Always}
  {{- if eq $secret $server }}
  # topoctl in a member's pod shows this certificate to the other members.
  usages: [digital signature, server auth, client auth]
  dnsNames: {{ include "topod.dnsNames" (list $ "*") | splitList "," | toJson }}
  {{- else }}
  usages: [digital signature, client auth]
  commonName: {{ quote $commonName }}
  {{- end }}
{{- end }}
{{- end }}
