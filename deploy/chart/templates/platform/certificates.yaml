{{- if .Values.certManager.enabled }}
{{- $root := . }}
{{- $manager := .Values.certManager }}
{{- if $manager.gatewaySecret }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ include "garant.fullname" . }}-gateway
  labels:
    {{- include "garant.labels" (dict "root" . "component" "status") | nindent 4 }}
spec:
  secretName: {{ $manager.gatewaySecret }}
  dnsNames:
    {{- range $route := list "status" "billing" "support" "statusApi" "console" "portal" }}
    {{- range (get $root.Values.httpRoute $route | default dict).hostnames }}
    - {{ . | quote }}
    {{- end }}
    {{- end }}
    {{- $receiver := include "garant.receiverHost" . }}
    {{- if and $receiver (not (has $receiver .Values.httpRoute.status.hostnames)) }}
    - {{ $receiver | quote }}
    {{- end }}
  privateKey: {algorithm: ECDSA, rotationPolicy: Always}
  issuerRef:
    {{- toYaml $manager.issuerRef | nindent 4 }}
{{- end }}
{{- if and $manager.kafka (eq (include "garant.kafkaProtocol" .) "SSL") }}
{{- range $service := list "sla" "billing" "support" "status" "probe" "auditor" (and (.Values.receiver).enabled "receiver") | compact }}
---
# The user on the log is the certificate's common name (docs/operations/kafka.md).
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ include "garant.fullname" $root }}-{{ $service }}-kafka
  labels:
    {{- include "garant.labels" (dict "root" $root "component" $service) | nindent 4 }}
  {{- include "garant.beforeHooks" . | nindent 2 }}
spec:
  secretName: {{ include "garant.kafkaCert" (dict "root" $root "user" $service) }}
  commonName: {{ printf "%sgarant-%s" $root.Values.kafka.prefix $service }}
  usages: [client auth, digital signature]
  privateKey: {algorithm: ECDSA, encoding: PKCS8, rotationPolicy: Always}
  issuerRef:
    {{- toYaml (ternary $manager.kafkaIssuerRef $manager.issuerRef (not (empty $manager.kafkaIssuerRef.name))) | nindent 4 }}
{{- end }}
{{- end }}
{{- end }}
