{{/* Each service's environment besides Kafka, its database and its token. */}}
{{- define "garant.env.sla" -}}
# The pod's name makes it a static member of the consumer group, so it gets its partitions back after a restart.
- name: GARANT_SLA_INSTANCE
  valueFrom:
    fieldRef:
      fieldPath: metadata.name
- {name: GARANT_SLA_HOST, value: 0.0.0.0}
{{- end -}}

{{- define "garant.env.billing" -}}
- {name: GARANT_BILLING_HOST, value: 0.0.0.0}
- {name: GARANT_BILLING_SUPPORT_URL, value: "http://{{ include "garant.fullname" .root }}-support:28084"}
{{ include "garant.secretEnv" (dict "name" "GARANT_BILLING_SUPPORT_TOKEN" "secret" (include "garant.secret" (dict "root" .root "component" "support")) "key" "token") }}
- {name: GARANT_BILLING_STATUS_URL, value: "http://{{ include "garant.fullname" .root }}-status:28088"}
{{ include "garant.secretEnv" (dict "name" "GARANT_BILLING_STATUS_TOKEN" "secret" (include "garant.secret" (dict "root" .root "component" "status")) "key" "token") }}
{{- include "garant.portalTokenEnv" . }}
{{- if .values.seller }}
- {name: GARANT_BILLING_SELLER_FILE, value: /etc/garant/billing/seller.yaml}
{{- end }}
{{- end -}}

{{- define "garant.env.support" -}}
- {name: GARANT_SUPPORT_HOST, value: 0.0.0.0}
{{- if include "garant.console" .root }}
- {name: GARANT_SUPPORT_CONSOLE_URL, value: {{ include "garant.consoleUrl" .root }}}
{{- end }}
{{- if include "garant.portal" .root }}
- {name: GARANT_SUPPORT_PORTAL_URL, value: {{ include "garant.portalUrl" .root }}}
{{- end }}
{{- include "garant.portalTokenEnv" . }}
{{- if include "garant.trial" .root }}
- {name: GARANT_SUPPORT_AUTHSERV_ID, value: mail.garant.example}
- {name: GARANT_SUPPORT_AUTH_RESULTS_BELOW_RECEIVED, value: "true"}
- {name: GARANT_SUPPORT_STAFF, value: staff@garant.example}
- {name: GARANT_SUPPORT_STAFF_LANGUAGE, value: en}
{{- end }}
{{- include "garant.mailEnv" . }}
{{- end -}}

{{- define "garant.env.status" -}}
- {name: GARANT_STATUS_API_HOST, value: 0.0.0.0}
- {name: GARANT_STATUS_ORIGIN_PORT, value: "28089"}
- {name: GARANT_STATUS_FOLDER, value: /var/lib/garant-pages}
{{- if .values.signingKeySecret }}
- {name: GARANT_STATUS_SIGNING_KEY_FILE, value: /etc/garant/signing-key/key.pem}
{{- end }}
- {name: GARANT_STATUS_CONFIG, value: /etc/garant/status/status.yaml}
- {name: GARANT_STATUS_PUBLIC_URL, value: {{ .values.publicUrl | default "http://127.0.0.1:28087" | quote }}}
{{- include "garant.behindGatewayEnv" . }}
{{- include "garant.portalTokenEnv" . }}
{{- if include "garant.console" .root }}
- {name: GARANT_STATUS_CONSOLE_URL, value: {{ include "garant.consoleUrl" .root }}}
{{- end }}
{{- if (.root.Values.receiver).enabled }}
{{- $site := .root.Values.receiver.publicUrl | default (regexFind "^https?://[^/]+" .values.publicUrl) }}
- {name: GARANT_STATUS_RECEIVER_URL, value: "{{ $site | default "http://127.0.0.1:28079" }}/receiver"}
{{- end }}
- {name: GARANT_STATUS_SUPPORT_URL, value: "http://{{ include "garant.fullname" .root }}-support:28084"}
{{ include "garant.secretEnv" (dict "name" "GARANT_STATUS_SUPPORT_TOKEN" "secret" (include "garant.secret" (dict "root" .root "component" "support")) "key" "token") }}
{{ include "garant.conditionsEnv" . }}
{{- end -}}

{{/* Whom the status service asks for conditions, and whom it tells. An instance knows only its own conditions, so
the names that end in -pods lead to every pod. Support is among the further ones for that reason: GARANT_STATUS_SUPPORT_URL
leads to a single pod that is ready. */}}
{{- define "garant.conditionsEnv" -}}
{{- $full := include "garant.fullname" .root -}}
{{- $watched := list (printf "support=http://%s-support-pods:28084" $full) (printf "probe=http://%s-probe-pods:28091" $full) (printf "status-page=http://%s-status-public-pods:28090" $full) -}}
{{- if include "garant.console" .root }}{{ $watched = append $watched (printf "console=http://%s-console:28085" $full) }}{{ end -}}
{{- if include "garant.portal" .root }}{{ $watched = append $watched (printf "portal=http://%s-portal:28086" $full) }}{{ end -}}
{{- if (.root.Values.receiver).enabled }}{{ $watched = append $watched (printf "receiver=http://%s-receiver:28079" $full) }}{{ end -}}
- {name: GARANT_SLA_URL, value: "http://{{ $full }}-sla-pods:28082"}
- {name: GARANT_BILLING_URL, value: "http://{{ $full }}-billing-pods:28083"}
- {name: GARANT_STATUS_ALSO_WATCH, value: {{ join "," $watched | quote }}}
- {name: GARANT_STATUS_CONDITION_ALERTS, value: {{ .values.conditionAlerts | default (ternary "without-rule" "all" .root.Values.monitoring.rules.enabled) | quote }}}
- name: GARANT_STATUS_HEARTBEAT_URL
  valueFrom:
    secretKeyRef: {name: {{ include "garant.secret" . }}, key: heartbeat-url, optional: true}
{{- end -}}

{{- define "garant.behindGatewayEnv" -}}
{{- if .root.Values.httpRoute.enabled }}
{{- /* The gateway is a pod at an address that nobody knows before; else all visitors would count as it. */}}
- {name: FORWARDED_ALLOW_IPS, value: "10.0.0.0/8,172.16.0.0/12,192.168.0.0/16,100.64.0.0/10,fc00::/7"}
{{- end }}
{{- end -}}

{{- define "garant.consoleUrl" -}}
{{ .Values.console.publicUrl | default "http://127.0.0.1:28085" | quote }}
{{- end -}}

{{- define "garant.env.console" -}}
{{- $full := include "garant.fullname" .root -}}
{{- $secret := include "garant.secret" . -}}
- {name: GARANT_CONSOLE_HOST, value: 0.0.0.0}
- {name: GARANT_CONSOLE_PUBLIC_URL, value: {{ include "garant.consoleUrl" .root }}}
{{ include "garant.secretEnv" (dict "name" "GARANT_CONSOLE_SESSION_KEY" "secret" $secret "key" "session-key") }}
{{- if .values.oidc.issuer }}
- {name: GARANT_CONSOLE_OIDC_ISSUER, value: {{ .values.oidc.issuer | quote }}}
- {name: GARANT_CONSOLE_OIDC_CLIENT_ID, value: {{ .values.oidc.clientId | quote }}}
{{ include "garant.secretEnv" (dict "name" "GARANT_CONSOLE_OIDC_CLIENT_SECRET" "secret" $secret "key" "oidc-client-secret") }}
{{- else if .values.emailSignIn }}
- {name: GARANT_CONSOLE_EMAIL_SIGN_IN, value: "true"}
{{- else }}
- {name: GARANT_CONSOLE_TUNNEL_SIGN_IN, value: "true"}
{{- end }}
{{- if include "garant.portal" .root }}
- {name: GARANT_CONSOLE_PORTAL_URL, value: {{ include "garant.portalUrl" .root }}}
{{- end }}
- {name: GARANT_SLA_URL, value: "http://{{ $full }}-sla:28082"}
- {name: GARANT_BILLING_URL, value: "http://{{ $full }}-billing:28083"}
- {name: GARANT_SUPPORT_URL, value: "http://{{ $full }}-support:28084"}
- {name: GARANT_STATUS_URL, value: "http://{{ $full }}-status:28088"}
{{- range $service := list "billing" "support" "status" }}
{{ include "garant.secretEnv" (dict "name" (printf "GARANT_%s_TOKEN" (upper $service)) "secret" (include "garant.secret" (dict "root" $.root "component" $service)) "key" "token") }}
{{- end }}
{{- end -}}

{{- define "garant.portalUrl" -}}
{{ (.Values.portal).publicUrl | default "http://127.0.0.1:28086" | quote }}
{{- end -}}

{{/* For the portal, and for the services that it calls. */}}
{{- define "garant.portalTokenEnv" -}}
{{- if include "garant.portal" .root }}
{{ include "garant.secretEnv" (dict "name" "GARANT_PORTAL_TOKEN" "secret" (include "garant.secret" (dict "root" .root "component" "portal")) "key" "token") }}
{{- end }}
{{- end -}}

{{/* It faces the public, so it gets nothing from another service's Secret. */}}
{{- define "garant.env.portal" -}}
{{- $full := include "garant.fullname" .root -}}
- {name: GARANT_PORTAL_HOST, value: 0.0.0.0}
- {name: GARANT_PORTAL_PUBLIC_URL, value: {{ include "garant.portalUrl" .root }}}
{{- if include "garant.console" .root }}
- {name: GARANT_PORTAL_CONSOLE_URL, value: "http://{{ $full }}-console:28085"}
{{- end }}
{{- include "garant.portalTokenEnv" . }}
{{- include "garant.behindGatewayEnv" . }}
- {name: GARANT_BILLING_URL, value: "http://{{ $full }}-billing:28083"}
- {name: GARANT_SUPPORT_URL, value: "http://{{ $full }}-support:28084"}
- {name: GARANT_STATUS_URL, value: "http://{{ $full }}-status:28088"}
{{- end -}}

{{- define "garant.env.receiver" -}}
- {name: GARANT_RECEIVER_HOST, value: 0.0.0.0}
{{- end -}}

{{/* The receiver's host name, if it does not share those of the status page. */}}
{{- define "garant.receiverHost" -}}
{{- if (.Values.receiver).enabled -}}
{{ regexReplaceAll "^https?://|:[0-9]+$" (.Values.receiver.publicUrl | default "") "" | lower }}
{{- end -}}
{{- end -}}

{{/* What is public. */}}
{{- define "garant.statusConfig" -}}
{{- if .Values.status.config -}}
{{ toYaml .Values.status.config }}
{{- else -}}
{{ .Files.Get "trial/status.yaml" }}
{{- end -}}
{{- end -}}

{{/* What is probed, from where. */}}
{{- define "garant.probeConfig" -}}
{{- if .Values.probe.config -}}
{{ toYaml .Values.probe.config }}
{{- else -}}
{{ .Files.Get "trial/probes.yaml" | replace "DEMO_HOST" (printf "%s-trial-demo" (include "garant.fullname" .)) }}
{{- end -}}
{{- end -}}

{{- define "garant.probeAgents" -}}
agents:
{{- if and (include "garant.trial" .) (not .Values.probe.agents) }}
  - {location: zurich}
  - {location: geneva}
  - {location: lugano}
{{- else }}
  {{- toYaml .Values.probe.agents | nindent 2 }}
{{- end }}
{{- end -}}

{{/* For `garant demo` in a trial: where everything is, and the tokens for it. */}}
{{- define "garant.env.demo" -}}
{{- $full := include "garant.fullname" .root -}}
- {name: GARANT_DEMO_SLA_URL, value: "http://{{ $full }}-sla:28082"}
- {name: GARANT_DEMO_PAGE, value: "http://{{ $full }}-status-public:28087"}
- {name: GARANT_DEMO_MAIL_HOST, value: "{{ $full }}-trial-mail"}
- {name: GARANT_BILLING_URL, value: "http://{{ $full }}-billing:28083"}
- {name: GARANT_SUPPORT_URL, value: "http://{{ $full }}-support:28084"}
{{ include "garant.secretEnv" (dict "name" "GARANT_DEMO_MAIL_PASSWORD" "secret" (printf "%s-trial" $full) "key" "mail-password") }}
{{ include "garant.secretEnv" (dict "name" "GARANT_BILLING_TOKEN" "secret" (printf "%s-billing" $full) "key" "token") }}
{{ include "garant.secretEnv" (dict "name" "GARANT_SUPPORT_TOKEN" "secret" (printf "%s-support" $full) "key" "token") }}
{{ include "garant.kafkaEnv" . }}
{{- end -}}

{{/* The environment of a trial's Kafka, PostgreSQL or mail server. */}}
{{- define "garant.env.trialServer" -}}
{{- $trial := printf "%s-trial" (include "garant.fullname" .root) -}}
{{- if eq .component "trial-kafka" -}}
- {name: GARANT_TRIAL_ADVERTISED, value: "{{ $trial }}-kafka:9092"}
{{- else if eq .component "trial-postgres" -}}
{{ include "garant.secretEnv" (dict "name" "GARANT_TRIAL_POSTGRES_PASSWORD" "secret" $trial "key" "postgres-password") }}
{{- else -}}
{{ include "garant.secretEnv" (dict "name" "GARANT_DEMO_MAIL_PASSWORD" "secret" $trial "key" "mail-password") }}
{{- end -}}
{{- end -}}
