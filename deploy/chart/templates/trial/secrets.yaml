{{- /* One of a trial's passwords: (list $ COMPONENT KEY). The one in the cluster wins, so upgrades keep it. Argo CD
renders without a cluster, and gets the same password each time only from trial.passwordSeed. */}}
{{- define "garant.trialPassword" -}}
{{- $root := first . -}}
{{- $secret := printf "%s-%s" (include "garant.fullname" $root) (index . 1) -}}
{{- $installed := dig "data" (last .) "" (lookup "v1" "Secret" $root.Release.Namespace $secret | default dict) | b64dec -}}
{{- $seed := $root.Values.trial.passwordSeed | default (randAlphaNum 40) -}}
{{ $installed | default (printf "%s/%s/%s" $secret (last .) $seed | sha256sum | trunc 40) }}
{{- end -}}
{{- if include "garant.trial" . }}
{{- $root := . }}
{{- $full := include "garant.fullname" . }}
{{- $postgres := include "garant.trialPassword" (list . "trial" "postgres-password") }}
{{- $mail := include "garant.trialPassword" (list . "trial" "mail-password") | quote }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $full }}-trial
  labels:
    {{- include "garant.labels" (dict "root" . "component" "trial-postgres") | nindent 4 }}
  {{- include "garant.beforeHooks" . | nindent 2 }}
stringData:
  postgres-password: {{ $postgres | quote }}
  mail-password: {{ $mail }}
{{- range $service := list "billing" "support" "status" }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $full }}-{{ $service }}
  labels:
    {{- include "garant.labels" (dict "root" $root "component" $service) | nindent 4 }}
    garant.ch/trial: "true"
  {{- include "garant.beforeHooks" . | nindent 2 }}
stringData:
  token: {{ include "garant.trialPassword" (list $root $service "token") | quote }}
  database-url: postgresql://{{ $service }}:{{ $postgres }}@{{ $full }}-trial-postgres:5432/{{ $service }}
  {{- if eq $service "support" }}
  imap-password: {{ $mail }}
  smtp-password: {{ $mail }}
  {{- end }}
{{- end }}
{{- range $service, $key := dict "console" "session-key" "portal" "token" }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $full }}-{{ $service }}
  labels:
    {{- include "garant.labels" (dict "root" $root "component" $service) | nindent 4 }}
    garant.ch/trial: "true"
  {{- include "garant.beforeHooks" . | nindent 2 }}
stringData:
  {{ $key }}: {{ include "garant.trialPassword" (list $root $service $key) | quote }}
{{- end }}
{{- end }}
