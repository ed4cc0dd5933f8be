{{/* The environment of services: (dict "root" $ "component" "billing" "values" .Values.billing). */}}
{{- define "garant.kafkaBootstrap" -}}
{{- if include "garant.trial" . -}}
{{ include "garant.fullname" . }}-trial-kafka:9092
{{- else -}}
{{ .Values.kafka.bootstrap }}
{{- end -}}
{{- end -}}

{{- define "garant.replication" -}}
{{ .Values.kafka.replication | default (ternary 1 3 (eq .Values.mode "trial")) }}
{{- end -}}

{{- define "garant.kafkaProtocol" -}}
{{ ternary "PLAINTEXT" .Values.kafka.security.protocol (eq .Values.mode "trial") }}
{{- end -}}

{{/* Where Kafka is and how it is laid out, without who we are. */}}
{{- define "garant.kafkaPlainEnv" -}}
{{- $kafka := .root.Values.kafka -}}
{{- $protocol := include "garant.kafkaProtocol" .root -}}
- {name: GARANT_KAFKA_BOOTSTRAP, value: {{ include "garant.kafkaBootstrap" .root | quote }}}
- {name: GARANT_KAFKA_PREFIX, value: {{ $kafka.prefix | quote }}}
- {name: GARANT_KAFKA_TARGET_PARTITIONS, value: {{ $kafka.targetPartitions | quote }}}
- {name: GARANT_KAFKA_ACCOUNT_PARTITIONS, value: {{ $kafka.accountPartitions | quote }}}
- {name: GARANT_KAFKA_REPLICATION, value: {{ include "garant.replication" .root | quote }}}
- {name: GARANT_KAFKA_WAIT_S, value: {{ $kafka.waitSeconds | quote }}}
- {name: GARANT_KAFKA_SESSION_S, value: {{ $kafka.sessionSeconds | quote }}}
- {name: GARANT_KAFKA_SECURITY_PROTOCOL, value: {{ $protocol }}}
{{- if hasPrefix "SASL_" $protocol }}
- {name: GARANT_KAFKA_SASL_MECHANISM, value: {{ $kafka.security.saslMechanism }}}
{{- include "garant.kafkaTokenUrlEnv" . }}
{{- end }}
{{- if hasSuffix "SSL" $protocol }}
{{- if $kafka.security.caSecret }}
- {name: GARANT_KAFKA_CA_FILE, value: /etc/garant/kafka-ca/{{ $kafka.security.caKey }}}
{{- end }}
{{- if not $kafka.security.checkHostname }}
- {name: GARANT_KAFKA_CHECK_HOSTNAME, value: "false"}
{{- end }}
{{- end }}
{{- end -}}

{{/* The same and who we are: `user` is the user in Kafka, "billing" for "garant-billing". */}}
{{- define "garant.kafkaEnv" -}}
{{- $protocol := include "garant.kafkaProtocol" .root -}}
{{ include "garant.kafkaPlainEnv" . }}
{{- if hasPrefix "SASL_" $protocol }}
{{- include "garant.kafkaLoginEnv" . }}
{{- end }}
{{- if eq $protocol "SSL" }}
- {name: GARANT_KAFKA_CERT_FILE, value: /etc/garant/kafka-cert/tls.crt}
- {name: GARANT_KAFKA_KEY_FILE, value: /etc/garant/kafka-cert/tls.key}
{{- end }}
{{- end -}}

{{- define "garant.kafkaMounts" -}}
{{- $protocol := include "garant.kafkaProtocol" .root -}}
{{- if hasPrefix "SASL_" $protocol }}
- {name: kafka, mountPath: /etc/garant/kafka, readOnly: true}
{{- end }}
{{- include "garant.kafkaCaMount" . }}
{{- if eq $protocol "SSL" }}
- {name: kafka-cert, mountPath: /etc/garant/kafka-cert, readOnly: true}
{{- end }}
{{- end -}}

{{- define "garant.kafkaVolumes" -}}
{{- $protocol := include "garant.kafkaProtocol" .root -}}
{{- if hasPrefix "SASL_" $protocol }}
- name: kafka
  secret:
    secretName: {{ .kafkaSecret | default (include "garant.secret" (dict "root" .root "component" .user)) }}
    defaultMode: 0440
    items:
      - {key: {{ include "garant.kafkaSecretKey" . }}, path: {{ include "garant.kafkaSecretKey" . }}}
{{- end }}
{{- include "garant.kafkaCaVolume" . }}
{{- if eq $protocol "SSL" }}
- name: kafka-cert
  secret:
    secretName: {{ .kafkaSecret | default (include "garant.kafkaCert" .) }}
    defaultMode: 0440
{{- end }}
{{- end -}}

{{- define "garant.kafkaCaMount" -}}
{{- if and (hasSuffix "SSL" (include "garant.kafkaProtocol" .root)) .root.Values.kafka.security.caSecret }}
- {name: kafka-ca, mountPath: /etc/garant/kafka-ca, readOnly: true}
{{- end }}
{{- end -}}

{{- define "garant.kafkaCaVolume" -}}
{{- if and (hasSuffix "SSL" (include "garant.kafkaProtocol" .root)) .root.Values.kafka.security.caSecret }}
- name: kafka-ca
  secret:
    secretName: {{ .root.Values.kafka.security.caSecret }}
    defaultMode: 0440
{{- end }}
{{- end -}}

{{/* The Secret with PostgreSQL's authority; empty in a trial and where none is named. */}}
{{- define "garant.databaseCa" -}}
{{- if not (include "garant.trial" .root) }}{{ .root.Values.database.caSecret }}{{ end -}}
{{- end -}}

{{/* PostgreSQL's client reads these, whatever the URL leaves open. */}}
{{- define "garant.databaseCaEnv" -}}
{{- if include "garant.databaseCa" . }}
- {name: PGSSLMODE, value: verify-full}
- {name: PGSSLROOTCERT, value: /etc/garant/database-ca/{{ .root.Values.database.caKey }}}
{{- end }}
{{- end -}}

{{- define "garant.databaseCaMount" -}}
{{- if include "garant.databaseCa" . }}
- {name: database-ca, mountPath: /etc/garant/database-ca, readOnly: true}
{{- end }}
{{- end -}}

{{- define "garant.databaseCaVolume" -}}
{{- if include "garant.databaseCa" . }}
- name: database-ca
  secret:
    secretName: {{ include "garant.databaseCa" . }}
    defaultMode: 0440
{{- end }}
{{- end -}}

{{- define "garant.kafkaCert" -}}
{{ get .root.Values.kafka.security.certSecrets .user | default (printf "%s-%s-kafka" (include "garant.fullname" .root) .user) }}
{{- end -}}

{{- define "garant.secretEnv" -}}
- name: {{ .name }}
  valueFrom:
    secretKeyRef:
      name: {{ .secret }}
      key: {{ .key }}
{{- end -}}

{{- define "garant.otlpEnv" -}}
{{- with .root.Values.otlp }}
{{- if .endpoint }}
- {name: OTEL_EXPORTER_OTLP_ENDPOINT, value: {{ .endpoint | quote }}}
- {name: OTEL_TRACES_SAMPLER, value: {{ .sampler | quote }}}
- {name: OTEL_TRACES_SAMPLER_ARG, value: {{ .samplerArgument | quote }}}
{{- if .headersSecret }}
{{ include "garant.secretEnv" (dict "name" "OTEL_EXPORTER_OTLP_HEADERS" "secret" .headersSecret "key" "headers") }}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{/* Support's mailbox and relay: (dict "root" $), with `plain` true everything but the secrets. */}}
{{- define "garant.mailEnv" -}}
{{- $mail := .root.Values.support.mail -}}
{{- $secret := include "garant.secret" (dict "root" .root "component" "support") -}}
{{- if include "garant.trial" .root }}
{{- $host := printf "%s-trial-mail" (include "garant.fullname" .root) }}
{{- $address := "support@garant.example" }}
{{- $mail = dict "address" $address "domain" "" "imap" (dict "host" $host "port" 28143 "user" $address "folder" "INBOX" "tls" "none") "smtp" (dict "host" $host "port" 28025 "user" $address "tls" "none") }}
{{- end }}
- {name: GARANT_SUPPORT_ADDRESS, value: {{ $mail.address | quote }}}
{{- with $mail.domain }}
- {name: GARANT_SUPPORT_DOMAIN, value: {{ . | quote }}}
{{- end }}
{{- with $mail.provider }}
- {name: GARANT_SUPPORT_MAIL_PROVIDER, value: {{ . | quote }}}
{{- end }}
{{- with $mail.imap }}{{ if or .host $mail.provider }}
{{- with .host }}
- {name: GARANT_SUPPORT_IMAP_HOST, value: {{ . | quote }}}
{{- end }}
- {name: GARANT_SUPPORT_IMAP_PORT, value: {{ .port | quote }}}
- {name: GARANT_SUPPORT_IMAP_USER, value: {{ .user | quote }}}
- {name: GARANT_SUPPORT_IMAP_FOLDER, value: {{ .folder | quote }}}
- {name: GARANT_SUPPORT_IMAP_TLS, value: {{ .tls | quote }}}
{{- end }}{{ end }}
{{- with $mail.smtp }}{{ if or .host $mail.provider }}
{{- with .host }}
- {name: GARANT_SUPPORT_SMTP_HOST, value: {{ . | quote }}}
{{- end }}
- {name: GARANT_SUPPORT_SMTP_PORT, value: {{ include "garant.smtpPort" $mail | quote }}}
- {name: GARANT_SUPPORT_SMTP_TLS, value: {{ .tls | quote }}}
{{- with .user }}
- {name: GARANT_SUPPORT_SMTP_USER, value: {{ . | quote }}}
{{- end }}
{{- end }}{{ end }}
{{- with $mail.oauth }}{{ if .grant }}
{{- range $name, $value := dict "TENANT" .tenant "CLIENT_ID" .clientId "TOKEN_URL" .tokenUrl "SCOPE" .scope }}
{{- if $value }}
- {name: GARANT_SUPPORT_OAUTH_{{ $name }}, value: {{ $value | quote }}}
{{- end }}
{{- end }}
{{- end }}{{ end }}
{{- if not .plain }}
{{- $keys := include "garant.mailSecretKeys" $mail | fromJsonArray }}
{{- range $keys }}
{{ include "garant.secretEnv" (dict "name" (printf "GARANT_SUPPORT_%s" (. | upper | replace "-" "_")) "secret" $secret "key" .) }}
{{- end }}
{{- if has "oauth-refresh-token" $keys }}
{{- /* A public client has no secret. */}}
- name: GARANT_SUPPORT_OAUTH_CLIENT_SECRET
  valueFrom:
    secretKeyRef: {name: {{ $secret }}, key: oauth-client-secret, optional: true}
{{- end }}
{{- end }}
{{- end -}}

{{/* Not empty where the relay is that of the provider; takes support.mail. */}}
{{- define "garant.providersRelay" -}}
{{- if and .provider (has .smtp.host (list "" (get (dict "microsoft" "smtp.office365.com" "google" "smtp.gmail.com") .provider))) }}true{{ end -}}
{{- end -}}

{{/* The port of the relay; takes support.mail. */}}
{{- define "garant.smtpPort" -}}
{{- if .smtp.port }}{{ .smtp.port }}{{ else if include "garant.providersRelay" . }}{{ ternary 465 587 (eq .smtp.tls "implicit") }}{{ else }}25{{ end -}}
{{- end -}}

{{/* The keys of support's Secret that its logins to mail servers need, as JSON; takes support.mail. */}}
{{- define "garant.mailSecretKeys" -}}
{{- $oauth := .oauth | default dict -}}
{{- $keys := list -}}
{{- if $oauth.grant -}}
{{- $keys = list (get (dict "clientCredentials" "oauth-client-secret" "refreshToken" "oauth-refresh-token" "serviceAccount" "oauth-service-account-key") $oauth.grant) -}}
{{- else if or .imap.host .provider -}}
{{- $keys = list "imap-password" -}}
{{- end -}}
{{- if and (or (and .smtp.host .smtp.user) (include "garant.providersRelay" .)) (not (and $oauth.grant (dig "smtp" true $oauth))) -}}
{{- $keys = append $keys "smtp-password" -}}
{{- end -}}
{{ toJson $keys }}
{{- end -}}

{{/* A map of settings as variables. */}}
{{- define "garant.settingsEnv" -}}
{{- range $name, $value := . }}
- {name: {{ $name }}, value: {{ $value | toString | quote }}}
{{- end }}
{{- end -}}

{{/* A container's variables, from the component's context and any number of YAML lists: (list $c FIRST SECOND ...).
Server-side apply, which Helm 4 uses, refuses a name that occurs twice. So a later variable replaces an earlier one,
whose value is filled in where $(NAME) referred to it. */}}
{{- define "garant.uniqueEnv" -}}
{{- $env := list -}}
{{- $byName := dict -}}
{{- range $variable := rest . | join "\n" | fromYamlArray -}}
{{- $earlier := get $byName .name -}}
{{- if and $earlier (not (include "garant.isInstalledTwice" (list (first $) .name))) -}}
{{- $env = without $env $earlier -}}
{{- range append $env $variable }}{{ if and .value (hasKey $earlier "value") -}}
{{- $_ := set . "value" (replace (printf "$(%s)" $earlier.name) $earlier.value .value) -}}
{{- end }}{{ end -}}
{{- end -}}
{{- $env = append $env $variable -}}
{{- $_ := set $byName .name $variable -}}
{{- end -}}
{{ toYaml $env }}
{{- end -}}

{{/* Not empty if the component runs in the cluster with a variable twice, as charts up to 0.4.0 installed it:
(list $c NAME). Both must stay, because Helm's patch that removes one of them silently removes the other, too.
$c.workload is the name of the workload, where that is not the component's usual name. */}}
{{- define "garant.isInstalledTwice" -}}
{{- $c := first . -}}
{{- range $kind, $api := dict "Deployment" "apps/v1" "StatefulSet" "apps/v1" "CronJob" "batch/v1" -}}
{{- with lookup $api $kind $c.root.Release.Namespace ($c.workload | default (include "garant.name" $c)) -}}
{{- $count := 0 -}}
{{- range (first ((.spec.jobTemplate).spec | default .spec).template.spec.containers).env -}}
{{- if eq .name (last $) }}{{ $count = add1 $count }}{{ end -}}
{{- end -}}
{{- if gt $count 1 }}true{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* The extraEnv of a component's values, as YAML. */}}
{{- define "garant.extraEnv" -}}
{{- with .extraEnv }}{{ toYaml . }}{{ end -}}
{{- end -}}
