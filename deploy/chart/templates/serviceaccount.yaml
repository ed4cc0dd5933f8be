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
