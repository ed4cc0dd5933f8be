{{/* Names and labels. At most 32 characters of the release, so that every name with its component fits 63, and a
StatefulSet's 52 (its pods carry a label of the name and a hash). */}}
{{- define "garant.fullname" -}}
{{- if .Values.fullnameOverride -}}
{{- .Values.fullnameOverride | trunc 32 | trimSuffix "-" -}}
{{- else if contains "garant" .Release.Name -}}
{{- .Release.Name | trunc 32 | trimSuffix "-" -}}
{{- else -}}
{{- printf "%s-garant" (.Release.Name | trunc 25 | trimSuffix "-") -}}
{{- end -}}
{{- end -}}

{{- define "garant.trial" -}}
{{- if eq .Values.mode "trial" }}true{{ end -}}
{{- end -}}

{{/* Whether there is a console: in a production only where staff can sign in. */}}
{{- define "garant.console" -}}
{{- if or (eq .Values.mode "trial") .Values.console.oidc.issuer .Values.console.emailSignIn }}true{{ end -}}
{{- end -}}

{{/* Whether there is a portal: in a production only with an address. */}}
{{- define "garant.portal" -}}
{{- if or (eq .Values.mode "trial") (.Values.portal).publicUrl }}true{{ end -}}
{{- end -}}

{{/* Those of the console, the portal and the receiver that there are, as JSON. */}}
{{- define "garant.frontEnds" -}}
{{ list (and (include "garant.console" .) "console") (and (include "garant.portal" .) "portal") (and (.Values.receiver).enabled "receiver") | compact | toJson }}
{{- end -}}

{{/* A component's values as JSON: (dict "root" $ "component" "portal"). `helm upgrade --reuse-values` leaves out the
defaults of the portal and the receiver, so they are here once more. */}}
{{- define "garant.valuesOf" -}}
{{- $values := get .root.Values .component | default dict | deepCopy -}}
{{- if eq .component "status-public" -}}
{{- $values = include "garant.statusPublicValues" .root | fromJson -}}
{{- else if has .component (list "portal" "receiver") -}}
{{- $resources := dict "requests" (dict "cpu" "50m" "memory" "128Mi") "limits" (dict "memory" (ternary "384Mi" "512Mi" (eq .component "portal"))) -}}
{{- range $key, $value := dict "replicas" 1 "terminationGracePeriodSeconds" 30 "resources" $resources -}}
{{- if not (hasKey $values $key) }}{{ $_ := set $values $key $value }}{{ end -}}
{{- end -}}
{{- end -}}
{{ toJson $values }}
{{- end -}}

{{/* What selects the pods of one component: (dict "root" $ "component" "sla"). */}}
{{- define "garant.selector" -}}
app.kubernetes.io/name: garant
app.kubernetes.io/instance: {{ .root.Release.Name }}
app.kubernetes.io/component: {{ .component }}
{{- end -}}

{{- define "garant.labels" -}}
{{ include "garant.selector" . }}
app.kubernetes.io/version: {{ .root.Chart.AppVersion | quote }}
app.kubernetes.io/part-of: garant
app.kubernetes.io/managed-by: {{ .root.Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .root.Chart.Name .root.Chart.Version | replace "+" "_" }}
{{- if hasPrefix "trial-" .component }}
garant.ch/trial: "true"
{{- end }}
{{- with .root.Values.commonLabels }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{/* Labels of a pod. They do not contain the chart's version, as a new one would restart all pods, even a trial's Kafka. */}}
{{- define "garant.podLabels" -}}
{{ include "garant.selector" . }}
app.kubernetes.io/part-of: garant
app.kubernetes.io/managed-by: {{ .root.Release.Service }}
{{- if hasPrefix "trial-" .component }}
garant.ch/trial: "true"
{{- else }}
app.kubernetes.io/version: {{ .root.Chart.AppVersion | quote }}
{{- end }}
{{- with .root.Values.commonLabels }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{- define "garant.name" -}}
{{ include "garant.fullname" .root }}-{{ .component }}
{{- end -}}

{{- define "garant.rulesVersion" -}}
{{ (.Files.Get "rules.yaml" | fromYaml).rulesVersion }}
{{- end -}}

{{/* The StatefulSet of the SLA service: one for each version of the rules. */}}
{{- define "garant.slaName" -}}
{{ include "garant.fullname" . }}-sla-r{{ include "garant.rulesVersion" . }}
{{- end -}}

{{/* The Secret of a service: named by the platform team, or made by this chart. */}}
{{- define "garant.secret" -}}
{{- if or (include "garant.trial" .root) (not (get .root.Values.secrets .component)) -}}
{{ include "garant.fullname" .root }}-{{ .component }}
{{- else -}}
{{ get .root.Values.secrets .component }}
{{- end -}}
{{- end -}}

{{/* (dict "root" $ "image" .Values.image). */}}
{{- define "garant.image" -}}
{{- $image := .image -}}
{{- if $image.digest -}}
{{ $image.repository }}@{{ $image.digest }}
{{- else -}}
{{ $image.repository }}:{{ $image.tag | default .root.Values.image.tag | default .root.Chart.AppVersion }}
{{- end -}}
{{- end -}}
