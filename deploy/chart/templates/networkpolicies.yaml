{{- /* Nothing by default, then exactly the connections of connections.yaml. */}}
{{- if .Values.networkPolicy.enabled }}
{{- $root := . }}
{{- $outsides := list "dns" "kafka" "database" "mail" "otlp" "webhooks" "targets" "bucket" "identityProvider" }}
{{- $callers := list "gateway" "monitoring" }}
{{- $connections := (include "garant.connections" . | fromYaml).connections }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "garant.fullname" . }}-default
  labels:
    app.kubernetes.io/name: garant
    app.kubernetes.io/instance: {{ .Release.Name }}
    app.kubernetes.io/managed-by: {{ .Release.Service }}
  {{- /* A trial's Kafka has no passwords, so it must not start before the policies exist. */}}
  {{- if include "garant.trial" $root }}
  {{- include "garant.beforeHooks" . | nindent 2 }}
  {{- end }}
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: garant
      app.kubernetes.io/instance: {{ .Release.Name }}
  policyTypes: [Ingress, Egress]
  egress:
    {{- include "garant.outside" (dict "root" . "to" "dns") | nindent 4 }}
{{- $names := list }}
{{- range $connections }}
{{- if not (or (has .from $callers) (eq .from "any")) }}{{ $names = append $names .from }}{{ end }}
{{- if not (has .to $outsides) }}{{ $names = append $names .to }}{{ end }}
{{- end }}
{{- range $name := $names | uniq | sortAlpha }}
{{- $c := dict "root" $root "component" $name }}
{{- $values := include "garant.valuesOf" $c | fromJson }}
{{- if eq $name "verify" }}{{- /* It asks the system that billing transfers credits to. */}}
{{- $values = dict "extraEgress" $root.Values.billing.extraEgress }}
{{- end }}
{{- /* Before an upgrade, what runs needs the new policy, and before an install there is no default one yet. */}}
{{- $isHook := has $name (list "preflight" "topics") }}
{{- $in := list }}{{ $out := list }}
{{- range $connections }}
{{- if eq .to $name }}{{ $in = append $in . }}{{ end }}
{{- if eq .from $name }}{{ $out = append $out . }}{{ end }}
{{- end }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "garant.name" $c }}
  labels:
    {{- include "garant.labels" $c | nindent 4 }}
  {{- if $isHook }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback,test
    helm.sh/hook-weight: "-5"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
    {{- include "garant.hookInWave" -3 | nindent 4 }}
  {{- else if include "garant.trial" $root }}
  {{- include "garant.beforeHooks" . | nindent 2 }}
  {{- end }}
spec:
  podSelector:
    matchLabels:
      {{- include "garant.selector" $c | nindent 6 }}
  policyTypes: [Ingress, Egress]
  {{- if or $in $values.extraIngress }}
  ingress:
    {{- range $in }}
    - from:
        {{- if has .from $callers }}
        {{- toYaml (get $root.Values.networkPolicy .from).peers | nindent 8 }}
        {{- else }}
        - podSelector:
            matchLabels:
              {{- include "garant.selector" (dict "root" $root "component" .from) | nindent 14 }}
        {{- end }}
      {{- if not .pings }}
      ports:
        {{- range .ports }}
        - {protocol: TCP, port: {{ . }}}
        {{- end }}
      {{- end }}
    {{- end }}
    {{- with $values.extraIngress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- end }}
  {{- if or $out $values.extraEgress }}
  egress:
    {{- if $isHook }}
    {{- include "garant.outside" (dict "root" $root "to" "dns") | nindent 4 }}
    {{- end }}
    {{- range $out }}
    {{- if has .to $outsides }}
    {{- include "garant.outside" (dict "root" $root "to" .to) | nindent 4 }}
    {{- else }}
    - to:
        - podSelector:
            matchLabels:
              {{- include "garant.selector" (dict "root" $root "component" .to) | nindent 14 }}
      {{- if not .pings }}
      ports:
        {{- range .ports }}
        - {protocol: TCP, port: {{ . }}}
        {{- end }}
      {{- end }}
    {{- end }}
    {{- end }}
    {{- with $values.extraEgress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
