{{/* The components as data: arguments, ports and folders. */}}
{{- define "garant.components" -}}
sla:
  args: [run, sla]
  ports: {http: 28082}
billing:
  args: [run, billing]
  ports: {http: 28083}
  database: GARANT_BILLING_DATABASE_URL
  token: GARANT_BILLING_TOKEN
support:
  args: [run, support]
  ports: {http: 28084}
  database: GARANT_SUPPORT_DATABASE_URL
  token: GARANT_SUPPORT_TOKEN
status:
  args: [run, status]
  ports: {http: 28088, origin: 28089}
  database: GARANT_STATUS_DATABASE_URL
  token: GARANT_STATUS_TOKEN
status-public:
  ports: {http: 28090}
console:
  args: [run, console]
  ports: {http: 28085}
portal:
  args: [run, portal]
  ports: {http: 28086}
receiver:
  args: [run, receiver]
  ports: {http: 28079}
probe:
  ports: {http: 28091}
trial-kafka:
  ports: {kafka: 9092}
trial-postgres:
  ports: {postgres: 5432}
trial-mail:
  ports: {smtp: 28025, imap: 28143}
trial-demo:
  ports: {http: 28080, tcp: 28081}
{{- end -}}
