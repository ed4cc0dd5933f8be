{{- /* Checks everything that services need before anything is installed or changed. */}}
{{- define "garant.preflightPod" -}}
{{- $root := .root -}}
{{- $services := list "sla" "billing" "support" "status" "probe" -}}
{{- /* The console, the portal and the receiver can be added later. Where an operator brings a Secret, that is there only after Helm's upgrade.
Argo CD applies it before the check, and always renders the chart as an install without a cluster. */}}
{{- $hasOperator := or $root.Values.externalSecrets.enabled $root.Values.certManager.enabled }}
{{- $isLater := and .before $hasOperator (or $root.Release.IsUpgrade (lookup "v1" "Secret" $root.Release.Namespace "")) }}
{{- if not $isLater }}{{ $services = concat $services (include "garant.frontEnds" $root | fromJsonArray) }}{{ end -}}
{{- /* So is the portal's in a trial of an earlier release. */}}
{{- if and .before (include "garant.trial" $root) }}{{ $services = without $services "portal" }}{{ end -}}
restartPolicy: Never
{{ include "garant.hookScheduling" . }}
securityContext:
  {{- include "garant.podSecurity" $root | nindent 2 }}
containers:
  - name: preflight
    {{- include "garant.container" . | nindent 4 }}
    args:
      - platform
      - check
      {{- range $services }}
      - {{ . }}
      {{- end }}
      - --secrets=/etc/garant/secrets
      - --probe-config=/etc/garant/preflight/agent.yaml
      {{- /* A mail server that is away must not block a rollback; the services' own pods can try those. */}}
      - --no-outside
      {{- if eq $root.Values.mode "production" }}
      - --several
      {{- end }}
      {{- if and $root.Values.kafka.topics.apply .before }}
      - --topics-follow
      {{- end }}
    env:
      {{- $env := list .
        (include "garant.kafkaPlainEnv" .)
        (include "garant.databaseCaEnv" .)
        "- {name: GARANT_STATUS_CONFIG, value: /etc/garant/preflight/status.yaml}"
        (include "garant.mailEnv" (dict "root" $root "plain" true))
      }}
      {{- range $service := $services }}
      {{- $env = append $env (include "garant.settingsEnv" (get $root.Values $service | default dict).settings) }}
      {{- end }}
      {{- include "garant.uniqueEnv" $env | nindent 6 }}
    volumeMounts:
      - {name: home, mountPath: /var/lib/garant}
      - {name: tmp, mountPath: /tmp}
      - {name: secrets, mountPath: /etc/garant/secrets, readOnly: true}
      - {name: config, mountPath: /etc/garant/preflight, readOnly: true}
      {{- include "garant.kafkaCaMount" . | nindent 6 }}
      {{- include "garant.databaseCaMount" . | nindent 6 }}
volumes:
  - name: home
    emptyDir:
      sizeLimit: 64Mi
  {{- include "garant.tmpVolume" . | nindent 2 }}
  {{- include "garant.kafkaCaVolume" . | nindent 2 }}
  {{- include "garant.databaseCaVolume" . | nindent 2 }}
  - name: config
    configMap:
      name: {{ include "garant.fullname" $root }}-preflight
  # All are optional, so that a missing Secret is reported as an error, instead of a pod that never starts.
  - name: secrets
    projected:
      defaultMode: 0440
      sources:
        {{- range $service := $services }}
        {{- if include "garant.usesKafka" $service }}
        {{- include "garant.preflightKafkaSources" (dict "root" $root "user" $service) | nindent 8 }}
        {{- end }}
        {{- if not (has $service (list "sla" "probe" "console" "receiver")) }}
        - secret:
            name: {{ include "garant.secret" (dict "root" $root "component" $service) }}
            optional: true
            items:
              {{- if ne $service "portal" }}
              - {key: database-url, path: {{ $service }}/database-url}
              {{- end }}
              - {key: token, path: {{ $service }}/token}
              {{- if eq $service "status" }}
              - {key: heartbeat-url, path: status/heartbeat-url}
              {{- end }}
              {{- if eq $service "support" }}
              {{- /* Only what support's own pods get: a password that is left over would win over OAuth. */}}
              {{- $keys := include "garant.mailSecretKeys" $root.Values.support.mail | fromJsonArray }}
              {{- if include "garant.trial" $root }}{{ $keys = list "imap-password" "smtp-password" }}{{ end }}
              {{- if has "oauth-refresh-token" $keys }}{{ $keys = append $keys "oauth-client-secret" }}{{ end }}
              {{- range $keys }}
              - {key: {{ . }}, path: {{ $service }}/{{ . }}}
              {{- end }}
              {{- end }}
        {{- end }}
        {{- if and (include "garant.usesKafka" $service) (eq (include "garant.kafkaProtocol" $root) "SSL") }}
        - secret:
            name: {{ include "garant.kafkaCert" (dict "root" $root "user" $service) }}
            optional: true
            items:
              - {key: tls.crt, path: {{ $service }}/tls.crt}
              - {key: tls.key, path: {{ $service }}/tls.key}
        {{- end }}
        {{- end }}
{{- end -}}
{{- $c := dict "root" . "component" "preflight" "values" .Values.preflight }}
{{- /* Secrets that an operator brings, and a trial's own Kafka, are there only after the first install. */}}
{{- $when := ternary "pre-upgrade,pre-rollback" "pre-install,pre-upgrade,pre-rollback" (or (eq .Values.mode "trial") .Values.externalSecrets.enabled .Values.certManager.enabled) }}
# The configuration files of this release, which the preflight checks before they are installed.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "garant.name" $c }}
  labels:
    {{- include "garant.labels" $c | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $when }},test
    helm.sh/hook-weight: "-5"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
    {{- include "garant.hookInWave" -3 | nindent 4 }}
data:
  agent.yaml: |
    {{- include "garant.probeConfig" . | nindent 4 }}
  status.yaml: |
    {{- include "garant.statusConfig" . | nindent 4 }}
  {{- include "garant.preflightKafkaData" . | nindent 2 }}
{{- if .Values.preflight.enabled }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "garant.name" $c }}
  labels:
    {{- include "garant.labels" $c | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $when }}
    helm.sh/hook-weight: "0"
    # Helm shows the output of a failed job, but Argo CD and Flux do not. So the job stays until the next try, or for a day.
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    {{- include "garant.printHookLog" (list . "hook-failed") | nindent 4 }}
    {{- include "garant.hookInWave" -2 | nindent 4 }}
spec:
  ttlSecondsAfterFinished: 86400
  backoffLimit: 0
  activeDeadlineSeconds: {{ add 60 (int .Values.kafka.waitSeconds) }}
  template:
    metadata:
      labels:
        {{- include "garant.podLabels" $c | nindent 8 }}
    spec:
      {{- include "garant.preflightPod" (merge (dict "before" true) $c) | nindent 6 }}
{{- end }}
---
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "garant.fullname" . }}-test
  labels:
    {{- include "garant.labels" $c | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
    {{- include "garant.printHookLog" (list . "hook-succeeded,hook-failed") | nindent 4 }}
spec:
  {{- include "garant.preflightPod" $c | nindent 2 }}
