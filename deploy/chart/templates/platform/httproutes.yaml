{{- $full := include "garant.fullname" . }}
{{- $warnings := include "garant.routeWarnings" . | fromJson }}
{{- range include "garant.routes" . | fromJsonArray }}
{{- $component := .component }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: {{ $full }}-{{ .name | kebabcase }}
  labels:
    {{- include "garant.labels" (dict "root" $ "component" $component) | nindent 4 }}
  {{- /* Argo CD and Flux do not show the chart's notes, which have the same warning. */}}
  {{- with get $warnings .name }}
  annotations:
    garant.ch/warning: {{ . | quote }}
  {{- end }}
spec:
  parentRefs:
    {{- toYaml .parentRefs | nindent 4 }}
  hostnames:
    {{- toYaml .hostnames | nindent 4 }}
  rules:
    - backendRefs:
        - name: {{ $full }}-{{ $component }}
          port: {{ .port }}
      {{- if eq $component "console" }}
      {{- with dig "timeout" "0s" $.Values.httpRoute.console }}
      # An import answers for minutes, and live updates for ever; some gateways end a response after 15 s.
      timeouts: {request: {{ . }}}
      {{- end }}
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
