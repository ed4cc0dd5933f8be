{{- /* Billing, support and the status page: they keep what they must not lose in PostgreSQL. */}}
{{- $root := . }}
{{- $parts := include "garant.components" . | fromYaml }}
{{- range $component := list "billing" "support" "status" }}
{{- $part := get $parts $component }}
{{- $values := get $root.Values $component }}
{{- $c := dict "root" $root "component" $component "user" $component "values" $values }}
{{- if eq $component "status" }}
{{- $_ := set $c "checksum" (include "garant.statusConfig" $root | sha256sum | trunc 16) }}
{{- end }}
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
  {{- /* The public pods copy the pages from a new status pod before an old one goes. */}}
  minReadySeconds: {{ ternary 15 2 (eq $component "status") }}
  strategy:
    type: RollingUpdate
    rollingUpdate:
      {{- if and (ne $component "status") (ge (int $values.replicas) (int $root.Values.kafka.accountPartitions)) }}
      # With more pods than partitions, one would never get a partition and never be ready.
      maxSurge: 0
      maxUnavailable: 1
      {{- else }}
      maxSurge: 1
      maxUnavailable: 0
      {{- end }}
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
              (include "garant.secretEnv" (dict "name" $part.database "secret" (include "garant.secret" $c) "key" "database-url"))
              (include "garant.secretEnv" (dict "name" $part.token "secret" (include "garant.secret" $c) "key" "token"))
              (include "garant.databaseCaEnv" $c)
              (include (printf "garant.env.%s" $component) $c)
              (include "garant.settingsEnv" $values.settings)
              (include "garant.commonEnv" $c)
            ) | nindent 12 }}
          ports:
            {{- range $name, $port := $part.ports }}
            - {name: {{ $name }}, containerPort: {{ $port }}}
            {{- end }}
          {{- include "garant.probes" $c | nindent 10 }}
          {{- include "garant.drain" $c | nindent 10 }}
          volumeMounts:
            {{- include "garant.mounts" $c | nindent 12 }}
            {{- include "garant.databaseCaMount" $c | nindent 12 }}
            {{- if or (eq $component "status") $values.seller }}
            - {name: config, mountPath: /etc/garant/{{ $component }}, readOnly: true}
            {{- end }}
            {{- if $values.signingKeySecret }}
            - {name: signing-key, mountPath: /etc/garant/signing-key, readOnly: true}
            {{- end }}
        {{- if eq $component "status" }}
            - {name: pages, mountPath: /var/lib/garant-pages}
        {{- include "garant.statusPublicContainer" $root | nindent 8 }}
        {{- end }}
      volumes:
        {{- if eq $component "status" }}
        - name: pages
          emptyDir:
            sizeLimit: 1Gi
        {{- end }}
        {{- with $values.signingKeySecret }}
        - name: signing-key
          secret: {secretName: {{ . | quote }}, items: [{key: key.pem, path: key.pem}]}
        {{- end }}
        {{- include "garant.volumes" $c | nindent 8 }}
        {{- include "garant.databaseCaVolume" $c | nindent 8 }}
        {{- if or (eq $component "status") $values.seller }}
        - name: config
          configMap:
            name: {{ include "garant.name" $c }}
        {{- end }}
{{- end }}
{{- with .Values.billing.seller }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "garant.fullname" $root }}-billing
  labels:
    {{- include "garant.labels" (dict "root" $root "component" "billing") | nindent 4 }}
data:
  seller.yaml: |
    {{- toYaml . | nindent 4 }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "garant.fullname" . }}-status
  labels:
    {{- include "garant.labels" (dict "root" . "component" "status") | nindent 4 }}
data:
  status.yaml: |
    {{- include "garant.statusConfig" . | nindent 4 }}
