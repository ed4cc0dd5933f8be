# Every option of a production installation on, with several replicas.
mode: production
commonLabels: {team: platform}
image: {repository: registry.example/garant, digest: "sha256:0000000000000000000000000000000000000000000000000000000000000000", pullSecrets: [{name: registry}]}
logLevel: warning
priorityClassName: business
tolerations: [{key: dedicated, operator: Equal, value: garant, effect: NoSchedule}]
kafka:
  bootstrap: kafka.example:9093
  prefix: eu-
  accountPartitions: 6
  targetPartitions: 12
  security: {protocol: SSL, caSecret: garant-cluster-ca-cert, checkHostname: false, certSecrets: {admin: kafka-admin}}
  topics: {apply: true}
database: {caSecret: postgres-ca}
sla:
  replicas: 3
  settings: {GARANT_SLA_SNAPSHOT_EVERY_S: 5}
  affinity:
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector: {matchLabels: {app.kubernetes.io/component: sla}}
billing: {replicas: 2, settings: {GARANT_BILLING_CREDIT_LIMIT_PER_DAY: "500000.00"}, nodeSelector: {pool: services}}
support:
  replicas: 6
  priorityClassName: letters
  mail:
    address: support@example.ch
    domain: mail.example.ch
    imap: {host: imap.example.ch, user: support, port: 993}
    smtp: {host: relay.example.ch, user: support, port: 587, tls: starttls}
  settings: {GARANT_SUPPORT_AUTHSERV_ID: mx.example.ch, GARANT_SUPPORT_STAFF: "anna@example.ch,ben@example.ch", GARANT_SUPPORT_VENDOR: Example AG}
  extraIngress:
    - from: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: zammad}}}]
      ports: [{protocol: TCP, port: 28084}]
  extraEnv:
    - name: GARANT_SUPPORT_ZAMMAD_SECRET
      valueFrom: {secretKeyRef: {name: zammad, key: secret}}
status:
  replicas: 2
  publicUrl: https://status.example.ch
  podAnnotations: {example.ch/owner: platform}
  config:
    vendor: Example
    product: Example Cloud
    groups:
      - id: cloud
        components:
          - {id: app, name: Application, targets: [app-1]}
console:
  replicas: 2
  publicUrl: https://garant.internal.example.ch
  oidc: {issuer: "https://login.example.ch/realms/staff", clientId: garant}
  settings: {GARANT_CONSOLE_SUPPORT_GROUP: helpdesk}
portal: {replicas: 2, publicUrl: "https://my.example.ch"}
receiver: {enabled: true, replicas: 2}
probe:
  agents:
    - {location: zurich, zone: ch-zh-1}
    - {location: Geneve.Cointrin.2, name: geneva, zone: ch-ge-1}
    - {location: lugano, zone: ch-ti-1, tolerations: [{key: edge, operator: Exists}]}
  externalAgents: true
  spool: {size: 4Gi, storageClassName: fast}
  config:
    locations: [zurich, Geneve.Cointrin.2, lugano, frankfurt]
    references:
      endpoints: [{kind: icmp, host: 1.1.1.1}]
    targets:
      - target: app-1
        name: Application
        host: app.example.ch
        checks:
          - {kind: icmp}
          - {kind: https}
otlp: {endpoint: "http://collector.observability:4318", samplerArgument: "0.1", headersSecret: otlp}
networkPolicy:
  kafka: {peers: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: kafka}}}]}
  database: {peers: [{ipBlock: {cidr: 10.1.0.0/16}}], ports: [5432, 6432]}
  mail: {peers: [{ipBlock: {cidr: 10.2.0.0/16}}]}
  otlp: {peers: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: observability}}}]}
  gateway: {peers: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: gateways}}}]}
  monitoring: {peers: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: observability}}}]}
httpRoute:
  enabled: true
  parentRefs: [{name: public, namespace: gateways, sectionName: https}]
  status: {hostnames: [status.example.ch]}
  billing: {hostnames: [billing.internal.example.ch]}
  support: {hostnames: [desk.internal.example.ch]}
  statusApi: {hostnames: [status-api.internal.example.ch]}
  console: {hostnames: [garant.internal.example.ch]}
  portal: {hostnames: [my.example.ch]}
archive: {location: "s3://garant/eu", secret: bucket, extraEnv: [{name: AWS_REGION, value: eu-central-2}]}
externalSecrets:
  enabled: true
  storeRef: {name: vault}
  keys: {sla: garant/sla, billing: garant/billing, support: garant/support, status: garant/status, console: garant/console, portal: garant/portal, receiver: garant/receiver, probe: garant/probe, auditor: garant/auditor}
certManager:
  enabled: true
  issuerRef: {name: lets-encrypt}
  gatewaySecret: garant-gateway-tls
  kafka: true
  kafkaIssuerRef: {name: kafka-users, kind: Issuer}
monitoring:
  podMonitor: {enabled: true, labels: {release: prometheus}}
  rules: {enabled: true, labels: {release: prometheus}, runbooks: "https://wiki.example.ch/garant"}
  dashboards: {enabled: true}
