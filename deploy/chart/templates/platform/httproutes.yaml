{{- if .Values.httpRoute.enabled }}
{{- $root := . }}
{{- $full := include "garant.fullname" . }}
{{- range $route := list (list "status" "status-public" 28087) (list "billing" "billing" 28083) (list "support" "support" 28084) (list "statusApi" "status" 28088) (list "console" "console" 28085) (list "portal" "portal" 28086) (list "receiver" "receiver" 28079) }}
{{- $hostnames := (get $root.Values.httpRoute (index $route 0) | default dict).hostnames }}
{{- $component := index $route 1 }}
{{- if and (eq $component "receiver") ($root.Values.receiver).enabled }}
{{- $hostnames = list (include "garant.receiverHost" $root) | compact | default $root.Values.httpRoute.status.hostnames }}
{{- end }}
{{- if $hostnames }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: {{ $full }}-{{ index $route 0 | kebabcase }}
  labels:
    {{- include "garant.labels" (dict "root" $root "component" $component) | nindent 4 }}
spec:
  parentRefs:
    {{- toYaml $root.Values.httpRoute.parentRefs | nindent 4 }}
  hostnames:
    {{- toYaml $hostnames | nindent 4 }}
  rules:
    - backendRefs:
        - name: {{ $full }}-{{ $component }}
          port: {{ index $route 2 }}
      {{- if eq $component "console" }}
      # An import answers for minutes, and live updates for ever; some gateways end a response after 15 s.
      timeouts: {request: 0s}
      {{- else if eq $component "receiver" }}
      # Its other paths are for the cluster. On a shared host name, the longer prefix wins over the status page.
      matches:
        - path: {type: PathPrefix, value: /receiver}
      {{- end }}
    {{- if eq $component "portal" }}
    # These are for the cluster: a rule without a backend answers with an error.
    - matches:
        {{- range list "/metrics" "/live" "/ready" }}
        - path: {type: PathPrefix, value: {{ . }}}
        {{- end }}
    {{- end }}
{{- end }}
{{- end }}
{{- end }}
