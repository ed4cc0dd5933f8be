{{/* The mistakes that the schema cannot find: a line for each, which says what to change. */}}
{{- define "garant.mistakes" -}}
{{- $v := .Values -}}
{{- $production := eq $v.mode "production" -}}
{{- $services := list "sla" "billing" "support" "status" "probe" -}}
{{- $signIn := or $v.console.oidc.issuer $v.console.emailSignIn -}}
{{- if $signIn }}{{ $services = append $services "console" }}{{ end -}}
{{- $portal := $v.portal | default dict -}}
{{- if $portal.publicUrl }}{{ $services = append $services "portal" }}{{ end -}}
{{- $receiver := $v.receiver | default dict -}}
{{- if $receiver.enabled }}{{ $services = append $services "receiver" }}{{ end -}}
{{- $agents := (include "garant.probeAgents" . | fromYaml).agents -}}
{{- $known := (include "garant.probeConfig" . | fromYaml).locations | default list -}}
{{- if $production }}
{{- if not $v.kafka.bootstrap }}
kafka.bootstrap is empty: set it to your Kafka's addresses, for example kafka.example:9093
{{- end }}
{{- if eq (int (include "garant.replication" .)) 1 }}
kafka.replication is 1: a lost broker would lose history; set it to 3 (or 2)
{{- end }}
{{- if not $v.probe.config }}
probe.config is empty: name the agents' locations in it, and any targets, as docs/how-to/probe-your-server.md shows
{{- end }}
{{- if not $v.probe.agents }}
probe.agents is empty: name an agent for each location, for example [{location: zurich}]
{{- end }}
{{- if not $v.status.config }}
status.config is empty: describe the status page in it, as docs/how-to/status-page.md shows
{{- end }}
{{- if not $v.status.publicUrl }}
status.publicUrl is empty: set it to where readers find the page, for example https://status.example.ch
{{- end }}
{{- if not (or $v.archive.location $v.archive.declined) }}
archive.location is empty: set it to s3://BUCKET/PREFIX, or to /archive with archive.claim (docs/operations/back-up.md); or set archive.declined to true, and accept that the probe results behind each credit are deleted after 35 days, and that a lost Kafka cannot be restored
{{- end }}
{{- if not $v.support.mail.address }}
support.mail.address is empty: set it to the address that customers write to, from which every email is sent
{{- end }}
{{- with $oauth := $v.support.mail.oauth }}{{ if .grant }}
{{- if and (ne .grant "serviceAccount") (not .clientId) }}
support.mail.oauth.clientId is empty: set it to the ID of the application
{{- end }}
{{- if and (not .tokenUrl) (not $v.support.mail.provider) }}
support.mail.oauth.tokenUrl is empty: set it, or support.mail.provider
{{- else if and (not .tokenUrl) (eq $v.support.mail.provider "microsoft") (not .tenant) }}
support.mail.oauth.tenant is empty: set it to the directory (tenant) ID of the application
{{- end }}
{{- else if or .clientId .tenant .tokenUrl }}
support.mail.oauth.grant is empty: set it to clientCredentials, refreshToken or serviceAccount
{{- end }}{{ end }}
{{- if and (include "garant.providersRelay" $v.support.mail) (eq $v.support.mail.smtp.tls "none") }}
support.mail.smtp.tls is none, but the provider takes no login without TLS: set it to auto, and support.mail.smtp.port to 0
{{- end }}
{{- if and $v.support.mail.imap.host (not $v.support.mail.provider) (not (hasKey $v.support.settings "GARANT_SUPPORT_AUTHSERV_ID")) }}
support.settings has no GARANT_SUPPORT_AUTHSERV_ID: set it to the name your mail server verifies senders under, or every email waits in quarantine
{{- end }}
{{- range $service := ternary (append $services "auditor") $services (not (and (empty $v.verify.schedule) (empty $v.archive.location))) }}
{{- $c := dict "root" $ "component" $service "user" $service }}
{{- if or (hasPrefix "SASL_" $v.kafka.security.protocol) (not (has $service (list "sla" "probe" "receiver" "auditor"))) }}
{{- if and $v.externalSecrets.enabled (not (get $v.externalSecrets.keys $service)) (not (get $v.secrets $service)) }}
externalSecrets.keys.{{ $service }} is empty: set it to what the store calls the secret of {{ $service }}
{{- else if not (or $v.externalSecrets.enabled (get $v.secrets $service)) }}
secrets.{{ $service }} is empty: name the Secret with {{ include "garant.secretKeys" $c }}
{{- end }}
{{- end }}
{{- end }}
{{- range $value, $set := dict "secrets.portal" $v.secrets.portal "externalSecrets.keys.portal" $v.externalSecrets.keys.portal }}
{{- if and $set (not $portal.publicUrl) }}
{{ $value }} is set, but without portal.publicUrl there is no portal: set that to where customers find it, for example https://my.example.ch, or remove the secret
{{- end }}
{{- end }}
{{- range $value, $set := dict "secrets.receiver" $v.secrets.receiver "externalSecrets.keys.receiver" $v.externalSecrets.keys.receiver "receiver.publicUrl" $receiver.publicUrl }}
{{- if and $set (not $receiver.enabled) }}
{{ $value }} is set, but there is no receiver: set receiver.enabled to true, or remove it
{{- end }}
{{- end }}
{{- range $service := list "portal" "receiver" }}
{{- $own := get $v.secrets $service }}
{{- if and (has $service $services) $own (has $own (values (omit $v.secrets $service))) }}
secrets.{{ $service }} names the Secret of another service: the {{ $service }} faces the public, so create one of its own
{{- end }}
{{- end }}
{{- if and $v.kafka.topics.apply (hasPrefix "SASL_" $v.kafka.security.protocol) (not $v.secrets.admin) }}
secrets.admin is empty: topics are created before everything else; set it to an existing Secret with {{ include "garant.kafkaSecretKey" (dict "root" $) }}
{{- end }}
{{- $oauth := include "garant.kafkaOauthValues" $ | fromJson }}
{{- if include "garant.kafkaOauth" (dict "root" $) }}
{{- if eq (empty $oauth.tokenUrl) (not $oauth.tokenInSecret) }}
kafka.security.saslMechanism is OAUTHBEARER: set either kafka.security.oauth.tokenUrl or kafka.security.oauth.tokenInSecret
{{- end }}
{{- if and $oauth.caKey (not (and $v.kafka.security.caSecret (eq $v.kafka.security.protocol "SASL_SSL"))) }}
kafka.security.oauth.caKey is a key of kafka.security.caSecret: set that, and kafka.security.protocol to SASL_SSL
{{- end }}
{{- else if or $oauth.tokenUrl $oauth.tokenInSecret $oauth.extensions $oauth.serviceExtensions }}
kafka.security.oauth is set, but not used: set kafka.security.saslMechanism to OAUTHBEARER with protocol SASL_SSL, or remove it
{{- end }}
{{- if and $v.kafka.topics.apply (eq $v.kafka.security.protocol "SSL") (not $v.kafka.security.certSecrets.admin) }}
kafka.security.certSecrets.admin is empty: topics are created before everything else; set it to an existing Secret with tls.crt and tls.key
{{- end }}
{{- else }}
{{- if $v.kafka.bootstrap }}
kafka.bootstrap is set, but a trial has its own Kafka: set mode to production, or remove it
{{- end }}
{{- if gt (int (include "garant.replication" .)) 1 }}
kafka.replication is {{ $v.kafka.replication }}, but a trial has one broker: set it to 1, or mode to production
{{- end }}
{{- range $service, $name := $v.secrets }}
{{- if $name }}
secrets.{{ $service }} is set, but a trial creates its own: set mode to production, or remove it
{{- end }}
{{- end }}
{{- if $v.externalSecrets.enabled }}
externalSecrets.enabled is true, but a trial creates its own secrets: set mode to production, or remove it
{{- end }}
{{- if $v.console.oidc.issuer }}
console.oidc.issuer is set, but a trial has no secret for it: set mode to production, or remove it
{{- end }}
{{- $isLocal := regexMatch `^(https?://(127(\.[0-9]+){3}|\[::1\]|([^/]+\.)?localhost)(:[0-9]+)?(/.*)?)?$` $v.console.publicUrl }}
{{- if not (or $isLocal $v.console.emailSignIn ($v.console.settings).GARANT_CONSOLE_LOCAL_SIGN_IN) }}
console.publicUrl is not local, but a trial has no passwords: remove it and use kubectl port-forward; or, where everybody who reaches the console may do everything, set console.settings.GARANT_CONSOLE_LOCAL_SIGN_IN to true
{{- end }}
{{- if $v.kafka.topics.apply }}
kafka.topics.apply is true, but in a trial the services create the topics: remove it, or set mode to production
{{- end }}
{{- end }}
{{- range $label, $_ := $v.commonLabels }}
{{- if or (hasPrefix "app.kubernetes.io/" $label) (hasPrefix "garant.ch/" $label) (hasPrefix "helm.sh/" $label) }}
commonLabels has {{ $label }}, which the chart sets: remove it
{{- end }}
{{- end }}
{{- range $service := list "billing" "support" }}
{{- if gt (int (get $v $service).replicas) (int $v.kafka.accountPartitions) }}
{{ $service }}.replicas is {{ (get $v $service).replicas }}, more than the {{ $v.kafka.accountPartitions }} of kafka.accountPartitions: one without a partition is never ready; set it to at most {{ $v.kafka.accountPartitions }}
{{- end }}
{{- end }}
{{- $seen := dict }}
{{- range $agent := $agents }}
{{- range ($v.probe.config).prometheus }}
{{- if and .requests (eq .location $agent.location) (not $agent.kafkaSecret) (ne (include "garant.kafkaProtocol" $) "PLAINTEXT") }}
probe.agents has location {{ .location }}, which counts requests: set its kafkaSecret to a Secret with the login of the Kafka user {{ $v.kafka.prefix }}garant-requests
{{- end }}
{{- end }}
{{- if not (has $agent.location $known) }}
probe.agents has location {{ $agent.location }}, which probe.config does not: add it to probe.config.locations ({{ join ", " $known }}), or remove the agent
{{- end }}
{{- $name := $agent.name | default (lower $agent.location) }}
{{- if not (regexMatch "^[a-z0-9]([-a-z0-9]{0,11}[a-z0-9])?$" $name) }}
probe.agents has location {{ $agent.location }}, which cannot be in an object's name: give the agent a `name` of at most 13 letters a-z, digits and -
{{- end }}
{{- if hasKey $seen $name }}
probe.agents has {{ $name }} twice: an agent for each location, with a name of its own
{{- end }}
{{- $_ := set $seen $name true }}
{{- end }}
{{- range $location := $known }}
{{- $has := false }}
{{- range $agents }}{{ if eq .location $location }}{{ $has = true }}{{ end }}{{ end }}
{{- if and $production (not $has) $agents (not $v.probe.externalAgents) }}
probe.config has location {{ $location }}, for which probe.agents has no agent: add one, or set probe.externalAgents to true if it runs outside of this cluster
{{- end }}
{{- end }}
{{- if and $v.console.oidc.issuer (not $v.console.oidc.clientId) }}
console.oidc.clientId is empty: set it to the name under which the identity provider knows the console
{{- end }}
{{- if and $v.console.oidc.issuer $v.console.emailSignIn }}
console.oidc.issuer and console.emailSignIn are both set: remove one of them
{{- end }}
{{- if and $signIn (not $v.console.publicUrl) }}
console.publicUrl is empty: set it to where staff find the console; signing in leads them there
{{- end }}
{{- if and $v.httpRoute.console.hostnames (not $signIn) }}
httpRoute.console.hostnames is set, but nobody has to sign in: set console.oidc.issuer to your identity provider or console.emailSignIn to true, or remove it
{{- end }}
{{- with $hosts := ($v.httpRoute.portal).hostnames }}
{{- $host := regexReplaceAll "^https?://|:[0-9]+$" ($portal.publicUrl | default "") "" | lower }}
{{- $isRouted := false }}
{{- range $hosts }}{{ if or (eq . $host) (and (hasPrefix "*" .) (hasSuffix (trimPrefix "*" .) $host)) }}{{ $isRouted = true }}{{ end }}{{ end }}
{{- if not $host }}
httpRoute.portal.hostnames is set, but portal.publicUrl is empty: set it to where customers find the portal, for example https://my.example.ch
{{- else if not $isRouted }}
httpRoute.portal.hostnames does not have {{ $host }}, to which the links in emails lead: add it, or correct portal.publicUrl
{{- end }}
{{- range $route := list "status" "billing" "support" "statusApi" "console" }}
{{- range (get $v.httpRoute $route).hostnames }}
{{- if has . $hosts }}
httpRoute.portal.hostnames has {{ . }}, and so has httpRoute.{{ $route }}.hostnames: give the portal a host name of its own
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- range include "garant.routes" . | fromJsonArray }}{{ if not .parentRefs }}
httpRoute.{{ .name }}.parentRefs is empty: name the Gateway, for example [{name: {{ if .isPublic }}public{{ else }}private{{ end }}, namespace: gateways}]
{{- end }}{{ end }}
{{- if and $v.httpRoute.enabled (not $v.httpRoute.status.hostnames) }}
httpRoute.status.hostnames is empty: name the host of the status page, for example [status.example.ch]
{{- end }}
{{- if and $v.httpRoute.enabled $v.networkPolicy.enabled (not $v.networkPolicy.gateway.peers) }}
networkPolicy.gateway.peers is empty, so the Gateway reaches nothing: name its namespace or pods, or set httpRoute.enabled to false
{{- end }}
{{- if and $v.monitoring.podMonitor.enabled $v.networkPolicy.enabled (not $v.networkPolicy.monitoring.peers) }}
networkPolicy.monitoring.peers is empty, so Prometheus reaches nothing: name its namespace or pods, or set monitoring.podMonitor.enabled to false
{{- end }}
{{- if and $v.externalSecrets.enabled (not $v.externalSecrets.storeRef.name) }}
externalSecrets.storeRef.name is empty: name the store
{{- end }}
{{- if and (hasPrefix "/" $v.archive.location) (not $v.archive.claim) }}
archive.location is a folder, but archive.claim is empty: name the PersistentVolumeClaim that is mounted there
{{- end }}
{{- $account := $v.archive.serviceAccount | default dict }}
{{- if not $v.archive.location }}
{{- else if $v.archive.declined }}
archive.location and archive.declined are both set: remove one of them
{{- else if and $account.name $account.annotations }}
archive.serviceAccount.name and archive.serviceAccount.annotations are both set: annotate your own account yourself, or remove its name
{{- else if has (include "garant.archiveAccount" .) (list (include "garant.serviceAccount" .) ($v.serviceAccount.name | default "default")) }}
archive.serviceAccount.name is an account of other pods, which must not reach the bucket: name one that only the archive's job uses
{{- else if or $account.name $account.annotations }}
{{- else if $v.serviceAccount.name }}
serviceAccount.name does not apply to the archive's job: set archive.serviceAccount.name to an account of its own, or archive.serviceAccount.annotations to have one created, and move any right to the bucket there
{{- else if include "garant.bucketWithoutKeys" . }}
archive.location is a bucket without credentials: name its keys in archive.secret, or give the job a cloud identity with archive.serviceAccount.annotations or archive.serviceAccount.name
{{- end }}
{{- if and $v.certManager.enabled (not $v.certManager.issuerRef.name) }}
certManager.issuerRef.name is empty: name the issuer
{{- end }}
{{- if and $v.certManager.enabled $v.certManager.gatewaySecret (not $v.httpRoute.status.hostnames) }}
certManager.gatewaySecret is set, but httpRoute.status.hostnames is empty: the certificate is for those host names
{{- end }}
{{- if and $v.certManager.enabled $v.certManager.kafka (ne $v.kafka.security.protocol "SSL") }}
certManager.kafka is true, but kafka.security.protocol is {{ $v.kafka.security.protocol }}: certificates are only used with SSL; change one of the two
{{- end }}
{{- range $component := list "sla" "billing" "support" "status" "console" "portal" "receiver" "probe" }}
{{- range (get $v $component | default dict).extraEnv }}
{{- if has .name (list "GARANT_HOME" "GARANT_KAFKA_BOOTSTRAP" "GARANT_SLA_INSTANCE") }}
{{ $component }}.extraEnv has {{ .name }}, which the chart sets: remove it
{{- end }}
{{- end }}
{{- end }}
{{- if $production }}{{ include "garant.absent" . }}{{ end }}
{{- end -}}

{{/* The keys that a service's Secret must have: (dict "root" $ "component" "billing"). */}}
{{- define "garant.secretKeys" -}}
{{- $v := .root.Values -}}
{{- $keys := list -}}
{{- if and (include "garant.usesKafka" .component) (hasPrefix "SASL_" $v.kafka.security.protocol) }}{{ $keys = append $keys (include "garant.kafkaSecretKey" .) }}{{ end -}}
{{- if has .component (list "billing" "support" "status") }}{{ $keys = concat $keys (list "database-url" "token") }}{{ end -}}
{{- if eq .component "console" }}{{ $keys = append $keys "session-key" }}{{ end -}}
{{- if and (eq .component "console") $v.console.oidc.issuer }}{{ $keys = append $keys "oidc-client-secret" }}{{ end -}}
{{- if eq .component "portal" }}{{ $keys = append $keys "token" }}{{ end -}}
{{- if eq .component "support" -}}
{{- $keys = concat $keys (include "garant.mailSecretKeys" $v.support.mail | fromJsonArray) -}}
{{- end -}}
{{ join ", " $keys }}
{{- end -}}

{{/* Secrets that are not in the cluster, or lack a key; nothing where no cluster is asked (helm template). */}}
{{- define "garant.absent" -}}
{{- if lookup "v1" "Secret" .Release.Namespace "" }}
{{- $root := . }}
{{- range (include "garant.neededSecrets" . | fromYaml).secrets }}
{{- $needed := . }}
{{- $secret := lookup "v1" "Secret" $root.Release.Namespace .name }}
{{- if not $secret }}
Secret {{ .name }} ({{ .value }}) is not in namespace {{ $root.Release.Namespace }}: create it with {{ join ", " .keys }}
{{- else }}
{{- range $key := .keys }}
{{- if not (get ($secret.data | default dict) $key) }}
Secret {{ $needed.name }} ({{ $needed.value }}) has no {{ $key }}: add it
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The Secrets that must be made beforehand, as data: the value that names each, and the keys it must have. */}}
{{- define "garant.neededSecrets" -}}
{{- $v := .Values -}}
secrets:
{{- range $service, $name := $v.secrets }}
{{- if and $name (ternary $v.kafka.topics.apply (not $v.externalSecrets.enabled) (eq $service "admin")) }}
  - {value: secrets.{{ $service }}, name: {{ $name }}, keys: [{{ include "garant.secretKeys" (dict "root" $ "component" $service) }}]}
{{- end }}
{{- end }}
{{- if and (hasSuffix "SSL" $v.kafka.security.protocol) $v.kafka.security.caSecret }}
  - {value: kafka.security.caSecret, name: {{ $v.kafka.security.caSecret }}, keys: [{{ $v.kafka.security.caKey | quote }}]}
{{- end }}
{{- if $v.database.caSecret }}
  - {value: database.caSecret, name: {{ $v.database.caSecret }}, keys: [{{ $v.database.caKey | quote }}]}
{{- end }}
{{- if eq $v.kafka.security.protocol "SSL" }}
{{- $optional := dict "auditor" (or $v.verify.schedule $v.archive.location) "receiver" ($v.receiver).enabled }}
{{- range $service, $_ := $v.kafka.security.certSecrets }}
{{- $used := and (include "garant.usesKafka" $service) (dig $service true $optional) }}
{{- if and $used (ternary $v.kafka.topics.apply (not $v.certManager.kafka) (eq $service "admin")) }}
  - {value: kafka.security.certSecrets.{{ $service }}, name: {{ include "garant.kafkaCert" (dict "root" $ "user" $service) }}, keys: [tls.crt, tls.key]}
{{- end }}
{{- end }}
{{- end }}
{{- range $v.probe.agents }}{{ with .kafkaSecret }}
  - {value: probe.agents.kafkaSecret, name: {{ . }}, keys: [{{ ternary "tls.crt, tls.key" (include "garant.kafkaSecretKey" (dict "root" $)) (eq $v.kafka.security.protocol "SSL") }}]}
{{- end }}{{ end }}
{{- if and (hasPrefix "s3://" $v.archive.location) $v.archive.secret (not $v.externalSecrets.enabled) }}
  - {value: archive.secret, name: {{ $v.archive.secret }}, keys: [AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY]}
{{- end }}
{{- if and $v.otlp.endpoint $v.otlp.headersSecret }}
  - {value: otlp.headersSecret, name: {{ $v.otlp.headersSecret }}, keys: [headers]}
{{- end }}
{{- end -}}
