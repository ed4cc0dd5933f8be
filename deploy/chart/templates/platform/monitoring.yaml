{{- $m := .Values.monitoring }}
{{- $full := include "garant.fullname" . }}
{{- if $m.podMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $full }}
  labels:
    {{- include "garant.labels" (dict "root" . "component" "sla") | nindent 4 }}
    {{- with $m.podMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  # `job` is garant for every service: the rules and dashboards say so.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      app.kubernetes.io/name: garant
      app.kubernetes.io/instance: {{ .Release.Name }}
    matchExpressions:
      - {key: app.kubernetes.io/component, operator: In, values: [sla, billing, support, status, status-public, console, portal, receiver, probe]}
  podMetricsEndpoints:
    - port: http
      path: /metrics
      interval: {{ $m.podMonitor.interval }}
{{- end }}
{{- /* Rules and dashboards link to the manual in a console at its default address. */}}
{{- $manualInFiles := "http://127.0.0.1:28085/manual/" }}
{{- $manual := printf "%s/manual/" (include "garant.consoleUrl" . | trimAll "\"" | trimSuffix "/") }}
{{- if $m.rules.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $full }}
  labels:
    {{- include "garant.labels" (dict "root" . "component" "sla") | nindent 4 }}
    {{- with $m.rules.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- $rules := .Files.Get "files/rules/garant.yaml" | replace $manualInFiles $manual }}
  {{- with $m.rules.runbooks }}
  {{- $rules = regexReplaceAll "runbook_url: \\S+/([A-Za-z]+)\\.md" $rules (printf "runbook_url: %s/${1}.md" .) }}
  {{- end }}
  {{- $rules | nindent 2 }}
{{- end }}
{{- if $m.dashboards.enabled }}
{{- $root := . }}
{{- range $path, $_ := .Files.Glob "files/dashboards/*.json" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $full }}-dashboard-{{ base $path | trimSuffix ".json" | lower }}
  labels:
    {{- include "garant.labels" (dict "root" $root "component" "sla") | nindent 4 }}
    {{- toYaml $m.dashboards.labels | nindent 4 }}
data:
  {{ base $path }}: {{ $root.Files.Get $path | replace $manualInFiles $manual | toJson }}
{{- end }}
{{- end }}
