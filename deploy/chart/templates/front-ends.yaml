{{- /* The staff's console, the customers' portal and the receiver. They keep nothing: any instance answers any request. */}}
{{- $root := . }}
{{- range $component := include "garant.frontEnds" . | fromJsonArray }}
{{- $part := get (include "garant.components" $root | fromYaml) $component }}
{{- $values := include "garant.valuesOf" (dict "root" $root "component" $component) | fromJson }}
{{- $c := dict "root" $root "component" $component "user" $component "values" $values }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "garant.name" $c }}
  labels:
    {{- include "garant.labels" $c | nindent 4 }}
spec:
  replicas: {{ $values.replicas }}
  revisionHistoryLimit: 5
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels:
      {{- include "garant.selector" $c | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "garant.podLabels" $c | nindent 8 }}
      {{- include "garant.podAnnotations" $c | nindent 6 }}
    spec:
      {{- include "garant.scheduling" $c | nindent 6 }}
      {{- include "garant.spread" $c | nindent 6 }}
      securityContext:
        {{- include "garant.podSecurity" $root | nindent 8 }}
      containers:
        - name: {{ $component }}
          {{- include "garant.container" $c | nindent 10 }}
          args: {{ toJson $part.args }}
          env:
            {{- include "garant.uniqueEnv" (list $c
              (include (printf "garant.env.%s" $component) $c)
              (include "garant.settingsEnv" $values.settings)
              (include "garant.commonEnv" $c)
            ) | nindent 12 }}
          ports:
            - {name: http, containerPort: {{ $part.ports.http }}}
          {{- include "garant.probes" $c | nindent 10 }}
          {{- include "garant.drain" $c | nindent 10 }}
          volumeMounts:
            {{- include "garant.mounts" $c | nindent 12 }}
      volumes:
        {{- include "garant.volumes" $c | nindent 8 }}
{{- end }}
