# The least that a production installation must say.
mode: production
kafka:
  bootstrap: kafka-0.kafka.example:9093,kafka-1.kafka.example:9093
secrets:
  sla: garant-kafka-sla
  billing: billing
  support: support
  status: status
  probe: garant-kafka-probe
  auditor: garant-kafka-auditor
archive:
  location: s3://garant/production
  secret: bucket
support:
  mail:
    address: support@example.ch
status:
  publicUrl: https://status.example.ch
  config:
    vendor: Example
    product: Example Cloud
    groups:
      - id: cloud
        components:
          - {id: app, name: Application, targets: [app-1]}
probe:
  agents:
    - {location: zurich}
  config:
    locations: [zurich]
    targets:
      - target: app-1
        name: Application
        host: app.example.ch
        checks:
          - {kind: https}
