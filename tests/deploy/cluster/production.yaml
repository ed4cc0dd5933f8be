# Everything a production installation must say, in its smallest form, for test_mistakes.py. Its Kafka and PostgreSQL
# are those of the trial beside it: one broker, so that three replicas are one of the mistakes.
mode: production
kafka:
  bootstrap: garant-trial-kafka:9092
  waitSeconds: 20
  security: {protocol: PLAINTEXT}
secrets: {billing: billing, support: support, status: status}
archive: {location: /archive, claim: archive}
support: {mail: {address: support@garant.example}}
status:
  publicUrl: https://status.garant.example
  config:
    vendor: Example
    product: {en: Example}
    language: en
    groups:
      - id: all
        components: [{id: app, name: {en: Application}, targets: [app-1]}]
probe:
  agents: [{location: zurich}]
  config:
    locations: [zurich]
    targets:
      - {target: app-1, name: App, host: app.example, interval_s: 60, checks: [{kind: tcp, port: 443}]}
