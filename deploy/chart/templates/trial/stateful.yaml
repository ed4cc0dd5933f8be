{{- /* Kafka, PostgreSQL and mail of a trial: one of each, no replicas, no backups. Not for what must not be lost. */}}
{{- if include "garant.trial" . }}
{{- $root := . }}
{{- $parts := include "garant.components" . | fromYaml }}
{{- range $name := list "kafka" "postgres" "mail" }}
{{- $component := printf "trial-%s" $name }}
{{- $values := get $root.Values.trial $name }}
{{- $image := $root.Values.trial.image }}
{{- $c := dict "root" $root "component" $component "values" $values "image" $image }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "garant.name" $c }}
  labels:
    {{- include "garant.labels" $c | nindent 4 }}
  {{- include "garant.beforeHooks" . | nindent 2 }}
spec:
  serviceName: {{ include "garant.name" $c }}
  replicas: 1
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
      securityContext:
        {{- include "garant.podSecurity" $root | nindent 8 }}
      containers:
        - name: {{ $component }}
          {{- include "garant.container" $c | nindent 10 }}
          args: [trial, {{ $name }}]
          env:
            {{- include "garant.uniqueEnv" (list $c
              (include "garant.env.trialServer" $c)
              (include "garant.extraEnv" $values)
            ) | nindent 12 }}
          ports:
            {{- range $port, $number := (get $parts $component).ports }}
            - {name: {{ $port }}, containerPort: {{ $number }}}
            {{- end }}
          {{- include "garant.tcpProbes" (dict "port" (ternary "imap" $name (eq $name "mail"))) | nindent 10 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/garant}
            - {name: tmp, mountPath: /tmp}
      volumes:
        {{- include "garant.tmpVolume" $c | nindent 8 }}
        {{- if not $root.Values.trial.persistence.enabled }}
        - name: data
          emptyDir: {}
        {{- end }}
  {{- if $root.Values.trial.persistence.enabled }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $root.Values.trial.persistence.storageClassName }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ $values.size }}
  {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "garant.name" $c }}
  labels:
    {{- include "garant.labels" $c | nindent 4 }}
  {{- include "garant.beforeHooks" . | nindent 2 }}
spec:
  selector:
    {{- include "garant.selector" $c | nindent 4 }}
  ports:
    {{- range $port, $number := (get $parts $component).ports }}
    - {name: {{ $port }}, port: {{ $number }}, targetPort: {{ $port }}}
    {{- end }}
{{- end }}
{{- end }}
