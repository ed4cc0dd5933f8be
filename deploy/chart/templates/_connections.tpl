{{/* The connections that hold with these values, each {from, to, ports, pings}; outsides of a trial are its own components. */}}
{{- define "garant.connections" -}}
{{- $v := .Values -}}
{{- $trial := eq .Values.mode "trial" -}}
{{- $console := not (empty (include "garant.console" .)) -}}
{{- $consoleOn := dict "console" $console "console.oidc" (not (empty $v.console.oidc.issuer)) "httpRoute.console" (and $console $v.httpRoute.enabled (not (empty $v.httpRoute.console.hostnames))) "monitoring.console" (and $console (not (empty $v.networkPolicy.monitoring.peers))) "otlp.console" (and $console (not (empty $v.otlp.endpoint))) -}}
{{- $portal := not (empty (include "garant.portal" .)) -}}
{{- $portalOn := dict "portal" $portal "portal.console" (and $portal $console) "httpRoute.portal" (and $portal $v.httpRoute.enabled (not (empty ($v.httpRoute.portal).hostnames))) "monitoring.portal" (and $portal (not (empty $v.networkPolicy.monitoring.peers))) -}}
{{- $receiver := not (empty ($v.receiver).enabled) -}}
{{- $receiverOn := dict "receiver" $receiver "httpRoute.receiver" (and $receiver $v.httpRoute.enabled) "monitoring.receiver" (and $receiver (not (empty $v.networkPolicy.monitoring.peers))) -}}
{{- $on := dict "trial" $trial "httpRoute" $v.httpRoute.enabled "httpRoute.billing" (and $v.httpRoute.enabled (not (empty $v.httpRoute.billing.hostnames))) "httpRoute.support" (and $v.httpRoute.enabled (not (empty $v.httpRoute.support.hostnames))) "httpRoute.statusApi" (and $v.httpRoute.enabled (not (empty $v.httpRoute.statusApi.hostnames))) "monitoring" (not (empty $v.networkPolicy.monitoring.peers)) "otlp" (not (empty $v.otlp.endpoint)) "archive" (not (empty $v.archive.location)) "mail" (or $trial (ne "[]" (include "garant.outsidePorts" (dict "root" . "to" "mail")))) -}}
{{- $own := dict "kafka" (list "trial-kafka" (list 9092)) "database" (list "trial-postgres" (list 5432)) "mail" (list "trial-mail" (list 28025 28143)) -}}
connections:
{{- range (.Files.Get "connections.yaml" | fromYaml).connections }}
{{- if or (not .when) (get $on .when) (get $consoleOn .when) (get $portalOn .when) (get $receiverOn .when) }}
{{- $to := .to }}{{ $ports := .ports | default list }}
{{- if and $trial (hasKey $own .to) }}
{{- $to = index (get $own .to) 0 }}{{ $ports = index (get $own .to) 1 }}
{{- end }}
  - {from: {{ .from }}, to: {{ $to }}, ports: {{ toJson $ports }}, pings: {{ .pings | default false }}}
{{- end }}
{{- end }}
{{- end -}}

{{/* Addresses that are not on the public internet. */}}
{{- define "garant.privateRanges" -}}
- 0.0.0.0/8
- 10.0.0.0/8
- 100.64.0.0/10
- 127.0.0.0/8
- 169.254.0.0/16
- 172.16.0.0/12
- 192.168.0.0/16
- 198.18.0.0/15
- 224.0.0.0/3
{{- end -}}

{{/* The peers and ports of an outside, as one rule of an egress policy: (dict "root" $ "to" "kafka"). */}}
{{- define "garant.outside" -}}
{{- $policy := .root.Values.networkPolicy -}}
{{- if eq .to "targets" -}}
- to:
    - ipBlock:
        cidr: 0.0.0.0/0
        except: [169.254.169.254/32]
    - ipBlock:
        cidr: ::/0
{{- else if eq .to "webhooks" -}}
- to:
    - ipBlock:
        cidr: 0.0.0.0/0
        except:
          {{- include "garant.privateRanges" . | nindent 10 }}
    - ipBlock:
        cidr: ::/0
        except: ["::/127", "64:ff9b::/96", "fc00::/7", "fe80::/10", "ff00::/8"]
  ports:
    - {protocol: TCP, port: 443}
{{- else if eq .to "dns" -}}
- to:
    {{- toYaml $policy.dns.peers | nindent 4 }}
  ports:
    {{- range $policy.dns.ports }}
    - {protocol: UDP, port: {{ . }}}
    - {protocol: TCP, port: {{ . }}}
    {{- end }}
{{- else -}}
{{- $out := get $policy .to | default dict -}}
- ports:
    {{- range (include "garant.outsidePorts" . | fromJsonArray) }}
    - {protocol: TCP, port: {{ . }}}
    {{- end }}
  {{- with $out.peers }}
  to:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- if and (eq .to "kafka") (include "garant.kafkaOauthValues" .root | fromJson).tokenUrl }}
{{ include "garant.outside" (dict "root" .root "to" "kafkaTokens") }}
{{- else if and (eq .to "bucket") (include "garant.bucketWithoutKeys" .root) }}
{{- /* The agent of EKS Pod Identity, which hands out only the role of the calling pod's account. */}}
- to: [{ipBlock: {cidr: 169.254.170.23/32}}, {ipBlock: {cidr: "fd00:ec2::23/128"}}]
  ports: [{protocol: TCP, port: 80}]
{{- end }}
{{- end -}}
{{- end -}}

{{/* The ports of kafka, database, mail, otlp, bucket and identityProvider: those in networkPolicy, or else those of their addresses in the values. */}}
{{- define "garant.outsidePorts" -}}
{{- $ports := (get .root.Values.networkPolicy .to | default dict).ports -}}
{{- if and (not $ports) (eq .to "kafka") -}}
{{- range splitList "," .root.Values.kafka.bootstrap -}}
{{- $ports = append $ports (regexFind "[0-9]+$" . | int) -}}
{{- end -}}
{{- else if and (not $ports) (eq .to "kafkaTokens") -}}
{{- $url := urlParse .root.Values.kafka.security.oauth.tokenUrl -}}
{{- $ports = list (regexFind ":[0-9]+$" $url.host | trimPrefix ":" | int | default (ternary 443 80 (eq $url.scheme "https"))) -}}
{{- else if and (not $ports) (eq .to "otlp") -}}
{{- $ports = list (regexReplaceAll "^https?://[^/]*:([0-9]+).*$" .root.Values.otlp.endpoint "${1}" | int | default 4318) -}}
{{- else if and (not $ports) (eq .to "identityProvider") -}}
{{- $issuer := .root.Values.console.oidc.issuer -}}
{{- $ports = list (regexFind ":[0-9]+(/|$)" $issuer | trimAll ":/" | int | default (ternary 443 80 (hasPrefix "https:" $issuer))) -}}
{{- else if and (not $ports) (eq .to "bucket") -}}
{{- $ports = list 443 -}}
{{- range .root.Values.archive.extraEnv }}{{ if and (hasPrefix "AWS_ENDPOINT_URL" .name) .value -}}
{{- $ports = append $ports (regexFind ":[0-9]+(/|$)" .value | trimAll ":/" | int | default (ternary 80 443 (hasPrefix "http:" .value))) -}}
{{- end }}{{ end -}}
{{- else if and (not $ports) (eq .to "mail") -}}
{{- with $mail := .root.Values.support.mail -}}
{{- if or $mail.imap.host $mail.provider }}{{ $ports = append $ports (int $mail.imap.port) }}{{ end -}}
{{- if or $mail.smtp.host $mail.provider }}{{ $ports = append $ports (include "garant.smtpPort" $mail | int) }}{{ end -}}
{{- with $mail.oauth }}{{ if .grant -}}
{{- $url := .tokenUrl | default "" -}}
{{- $ports = append $ports (regexFind ":[0-9]+(/|$)" $url | trimAll ":/" | int | default (ternary 80 443 (hasPrefix "http:" $url))) -}}
{{- end }}{{ end -}}
{{- end -}}
{{- end -}}
{{ $ports | uniq | toJson }}
{{- end -}}
