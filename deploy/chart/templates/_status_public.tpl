{{/* The public process of the status page. It gets no Secret, and of status.extraEnv, which may name some, only whom
to believe about visitors' addresses. */}}
{{- define "garant.env.statusPublic" -}}
{{- $status := .root.Values.status -}}
- {name: GARANT_STATUS_HOST, value: 0.0.0.0}
- {name: GARANT_STATUS_PUBLIC_URL, value: {{ ($status.config).url | default $status.publicUrl | quote }}}
- {name: GARANT_LOG_LEVEL, value: {{ .root.Values.logLevel | quote }}}
{{- $proxies := include "garant.behindGatewayEnv" . }}
{{- range $status.extraEnv }}
{{- if eq .name "FORWARDED_ALLOW_IPS" }}{{ $proxies = toYaml (list .) }}{{ end }}
{{- end }}
{{ $proxies }}
{{- end -}}

{{/* Its values, as JSON. It runs on the nodes of the status service, and by default as often. `helm upgrade
--reuse-values` leaves out status.public, so its defaults are here once more. */}}
{{- define "garant.statusPublicValues" -}}
{{- $status := .Values.status -}}
{{- $resources := dict "requests" (dict "cpu" "10m" "memory" "64Mi") "limits" (dict "memory" "256Mi") -}}
{{- $values := pick $status "replicas" "nodeSelector" "tolerations" "priorityClassName" | deepCopy -}}
{{- $_ := set $values "affinity" (pick ($status.affinity | default dict) "nodeAffinity") -}}
{{- $_ = set $values "terminationGracePeriodSeconds" 30 -}}
{{- range $key, $value := $status.public }}{{ if $value }}{{ $_ := set $values $key $value }}{{ end }}{{ end -}}
{{- $_ = set $values "resources" (mergeOverwrite $resources ($values.resources | default dict)) -}}
{{ toJson $values }}
{{- end -}}

{{/* A Service has one selector for all its ports, so port 28087 of the status service's ends in its own pods. This
container answers there, without the other one's Secrets and files. */}}
{{- define "garant.statusPublicContainer" -}}
{{- $c := dict "root" . "values" (include "garant.statusPublicValues" . | fromJson) -}}
- name: public
  {{- include "garant.container" $c | nindent 2 }}
  args: [run, status-public, "--origin=http://127.0.0.1:28089", --folder=/var/lib/garant-pages]
  env:
    {{- include "garant.env.statusPublic" $c | nindent 4 }}
  ports:
    - {name: own-pages, containerPort: 28087}
  {{- include "garant.tcpProbes" (dict "port" "own-pages") | nindent 2 }}
  {{- include "garant.drain" $c | nindent 2 }}
  volumeMounts:
    - {name: pages, mountPath: /var/lib/garant-pages, readOnly: true}
{{- end -}}
