{{- if .Values.externalSecrets.enabled }}
{{- $root := . }}
{{- range $service, $key := .Values.externalSecrets.keys }}
{{- if $key }}
{{- $c := dict "root" $root "component" $service }}
---
apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata:
  name: {{ include "garant.secret" $c }}
  labels:
    {{- include "garant.labels" $c | nindent 4 }}
  {{- include "garant.beforeHooks" . | nindent 2 }}
spec:
  refreshInterval: {{ $root.Values.externalSecrets.refreshInterval }}
  secretStoreRef:
    {{- toYaml $root.Values.externalSecrets.storeRef | nindent 4 }}
  target:
    name: {{ include "garant.secret" $c }}
    creationPolicy: Owner
  dataFrom:
    - extract:
        key: {{ $key | quote }}
{{- end }}
{{- end }}
{{- end }}
