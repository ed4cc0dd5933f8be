{{/* Who a pod is to Kafka with SASL: (dict "root" $ "user" "billing"). */}}

{{/* "true" unless the component of this name is the console or the portal, which call only the services' APIs. */}}
{{- define "garant.usesKafka" -}}
{{- if not (has . (list "console" "portal")) }}true{{ end -}}
{{- end -}}

{{/* kafka.security.oauth as JSON; takes the root. `helm upgrade --reuse-values` leaves out keys that are new. */}}
{{- define "garant.kafkaOauthValues" -}}
{{ merge (dict) (.Values.kafka.security.oauth | default dict) (dict "extensions" dict "serviceExtensions" dict) | toJson }}
{{- end -}}

{{/* The user's name in the values, if any. */}}
{{- define "garant.kafkaUsername" -}}
{{ get (.root.Values.kafka.security.usernames | default dict) .user }}
{{- end -}}

{{/* "true" with OAUTHBEARER. */}}
{{- define "garant.kafkaOauth" -}}
{{- if and (hasPrefix "SASL_" (include "garant.kafkaProtocol" .root)) (eq .root.Values.kafka.security.saslMechanism "OAUTHBEARER") }}true{{ end -}}
{{- end -}}

{{/* The key of a service's Secret with which it logs in. */}}
{{- define "garant.kafkaSecretKey" -}}
{{- if and (include "garant.kafkaOauth" .) (include "garant.kafkaOauthValues" .root | fromJson).tokenInSecret }}kafka-token{{ else }}kafka-password{{ end -}}
{{- end -}}

{{/* The user's SASL extensions, as GARANT_KAFKA_OAUTH_EXTENSIONS takes them. */}}
{{- define "garant.kafkaExtensions" -}}
{{- if include "garant.kafkaOauth" . -}}
{{- $oauth := include "garant.kafkaOauthValues" .root | fromJson -}}
{{- $pairs := list -}}
{{- range $name, $value := merge (dict) (get $oauth.serviceExtensions .user | default dict) $oauth.extensions -}}
{{- $pairs = append $pairs (printf "%s=%s" $name $value) -}}
{{- end -}}
{{ join "," $pairs }}
{{- end -}}
{{- end -}}

{{/* Where tokens come from, which is the same for all users. */}}
{{- define "garant.kafkaTokenUrlEnv" -}}
{{- $oauth := include "garant.kafkaOauthValues" .root | fromJson -}}
{{- if and (include "garant.kafkaOauth" .) $oauth.tokenUrl }}
- {name: GARANT_KAFKA_OAUTH_TOKEN_URL, value: {{ $oauth.tokenUrl | quote }}}
{{- with $oauth.scope }}
- {name: GARANT_KAFKA_OAUTH_SCOPE, value: {{ . | quote }}}
{{- end }}
{{- with $oauth.caKey }}
- {name: GARANT_KAFKA_OAUTH_CA_FILE, value: /etc/garant/kafka-ca/{{ . }}}
{{- end }}
{{- end }}
{{- end -}}

{{/* The user's name is the one in the values, else the one in its Secret, else ours. */}}
{{- define "garant.kafkaLoginEnv" -}}
{{- if eq (include "garant.kafkaSecretKey" .) "kafka-token" }}
- {name: GARANT_KAFKA_OAUTH_TOKEN_FILE, value: /etc/garant/kafka/kafka-token}
{{- else }}
{{- $name := include "garant.kafkaUsername" . }}
{{- if $name }}
- {name: GARANT_KAFKA_USERNAME, value: {{ $name | quote }}}
{{- else }}
- name: GARANT_KAFKA_USERNAME
  valueFrom:
    secretKeyRef: {name: {{ .kafkaSecret | default (include "garant.secret" (dict "root" .root "component" .user)) }}, key: kafka-username, optional: true}
- {name: GARANT_KAFKA_DEFAULT_USERNAME, value: {{ printf "%sgarant-%s" .root.Values.kafka.prefix .user | quote }}}
{{- end }}
- {name: GARANT_KAFKA_PASSWORD_FILE, value: /etc/garant/kafka/kafka-password}
{{- end }}
{{- with include "garant.kafkaExtensions" . }}
- {name: GARANT_KAFKA_OAUTH_EXTENSIONS, value: {{ . | quote }}}
{{- end }}
{{- end -}}

{{/* The preflight logs in as each service, and reads SERVICE/KEY. What the values say of a user, by key, as YAML. */}}
{{- define "garant.kafkaLoginValues" -}}
{{- with include "garant.kafkaUsername" . }}
kafka-username: {{ . | quote }}
{{- end }}
{{- with include "garant.kafkaExtensions" . }}
kafka-oauth-extensions: {{ . | quote }}
{{- end }}
{{- end -}}

{{/* The same for all users, as data of the preflight's ConfigMap. */}}
{{- define "garant.preflightKafkaData" -}}
{{- range $user := list "admin" "auditor" "billing" "probe" "receiver" "sla" "status" "support" }}
{{- range $key, $value := include "garant.kafkaLoginValues" (dict "root" $ "user" $user) | fromYaml }}
{{ $user }}.{{ $key }}: {{ $value | quote }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The sources of the preflight's projected volume with a user's login. */}}
{{- define "garant.preflightKafkaSources" -}}
{{- $given := include "garant.kafkaLoginValues" . | fromYaml -}}
- secret:
    name: {{ include "garant.secret" (dict "root" .root "component" .user) }}
    optional: true
    items:
      - {key: {{ include "garant.kafkaSecretKey" . }}, path: {{ .user }}/{{ include "garant.kafkaSecretKey" . }}}
      {{- if not (hasKey $given "kafka-username") }}
      - {key: kafka-username, path: {{ .user }}/kafka-username}
      {{- end }}
{{- if $given }}
- configMap:
    name: {{ include "garant.fullname" .root }}-preflight
    items:
      {{- range $key, $_ := $given }}
      - {key: {{ $.user }}.{{ $key }}, path: {{ $.user }}/{{ $key }}}
      {{- end }}
{{- end }}
{{- end -}}
