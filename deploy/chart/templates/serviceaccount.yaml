{{- if not .Values.serviceAccount.name }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "garant.serviceAccount" . }}
  labels:
    {{- include "garant.labels" (dict "root" . "component" "sla") | nindent 4 }}
  {{- include "garant.beforeHooks" . | nindent 2 }}
automountServiceAccountToken: false
{{- end }}
{{- if and .Values.archive.location (not (.Values.archive.serviceAccount).name) }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "garant.archiveAccount" . }}
  labels:
    {{- include "garant.labels" (dict "root" . "component" "archive") | nindent 4 }}
  {{- with (.Values.archive.serviceAccount).annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
{{- end }}
