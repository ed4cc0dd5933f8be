{{- /* One at a time is taken away where there is another; a single one may be drained. */}}
{{- $root := . }}
{{- range $component := concat (list "sla" "billing" "support" "status" "status-public") (include "garant.frontEnds" $root | fromJsonArray) }}
{{- $c := dict "root" $root "component" $component }}
{{- if gt (int (include "garant.valuesOf" $c | fromJson).replicas) 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "garant.name" $c }}
  labels:
    {{- include "garant.labels" $c | nindent 4 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "garant.selector" $c | nindent 6 }}
{{- end }}
{{- end }}
{{- if gt (len (include "garant.probeAgents" . | fromYaml).agents) 1 }}
{{- $c := dict "root" . "component" "probe" }}
---
# At most one agent at a time, so that a majority of the locations is left.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "garant.name" $c }}
  labels:
    {{- include "garant.labels" $c | nindent 4 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "garant.selector" $c | nindent 6 }}
{{- end }}
