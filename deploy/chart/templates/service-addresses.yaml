{{- $root := . }}
{{- $parts := include "garant.components" . | fromYaml }}
{{- range $component := concat (list "sla" "billing" "support" "status") (include "garant.frontEnds" $root | fromJsonArray) }}
{{- $c := dict "root" $root "component" $component }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "garant.name" $c }}
  labels:
    {{- include "garant.labels" $c | nindent 4 }}
spec:
  selector:
    {{- include "garant.selector" $c | nindent 4 }}
  ports:
    {{- if eq $component "status" }}
    - {name: pages, port: 28087, targetPort: 28087}
    {{- end }}
    {{- range $name, $port := (get $parts $component).ports }}
    - {name: {{ $name }}, port: {{ $port }}, targetPort: {{ $name }}}
    {{- end }}
{{- end }}
{{- range $component := list "sla" "billing" "support" "status-public" "probe" }}
{{- $c := dict "root" $root "component" $component }}
---
# The names of the pods themselves; nothing is balanced over them. The status service asks each pod for its conditions.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "garant.name" $c }}-pods
  labels:
    {{- include "garant.labels" $c | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "garant.selector" $c | nindent 4 }}
  ports:
    {{- range $name, $port := (get $parts $component).ports }}
    - {name: {{ $name }}, port: {{ $port }}, targetPort: {{ $name }}}
    {{- end }}
{{- end }}
