{{- if include "garant.trial" . }}
{{- /* Made up once and kept over upgrades: what is in the cluster wins. */}}
{{- $root := . }}
{{- $full := include "garant.fullname" . }}
{{- $old := dig "data" dict (lookup "v1" "Secret" .Release.Namespace (printf "%s-trial" $full) | default dict) }}
{{- $postgres := get $old "postgres-password" | b64dec | default (randAlphaNum 32) }}
{{- $mail := get $old "mail-password" | b64dec | default (randAlphaNum 32) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $full }}-trial
  labels:
    {{- include "garant.labels" (dict "root" . "component" "trial-postgres") | nindent 4 }}
stringData:
  postgres-password: {{ $postgres }}
  mail-password: {{ $mail }}
{{- range $service := list "billing" "support" "status" }}
{{- $was := dig "data" dict (lookup "v1" "Secret" $root.Release.Namespace (printf "%s-%s" $full $service) | default dict) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $full }}-{{ $service }}
  labels:
    {{- include "garant.labels" (dict "root" $root "component" $service) | nindent 4 }}
    garant.ch/trial: "true"
stringData:
  token: {{ get $was "token" | b64dec | default (randAlphaNum 40) }}
  database-url: postgresql://{{ $service }}:{{ $postgres }}@{{ $full }}-trial-postgres:5432/{{ $service }}
  {{- if eq $service "support" }}
  imap-password: {{ $mail }}
  smtp-password: {{ $mail }}
  {{- end }}
{{- end }}
{{- range $service, $key := dict "console" "session-key" "portal" "token" }}
{{- $was := dig "data" dict (lookup "v1" "Secret" $root.Release.Namespace (printf "%s-%s" $full $service) | default dict) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $full }}-{{ $service }}
  labels:
    {{- include "garant.labels" (dict "root" $root "component" $service) | nindent 4 }}
    garant.ch/trial: "true"
stringData:
  {{ $key }}: {{ get $was $key | b64dec | default (randAlphaNum 40) }}
{{- end }}
{{- end }}
