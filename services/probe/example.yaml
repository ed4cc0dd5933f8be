# One file for all agents. Each runs with `garant run probe --config FILE --location NAME`.
# Try it: `garant target check --config FILE`.

locations: [zurich, frankfurt, paris]

# Loopback and private addresses are refused unless allowed here: allow: [loopback, private]
allow: []

# Outside endpoints that tell "my own network is gone" from "the target is down". One of them by name
# also tells when lookups fail here. More than half must be silent before a failure becomes `unknown`.
references:
  interval_s: 2
  timeout_s: 1
  endpoints:
    - {kind: tcp, host: 9.9.9.9, port: 53}
    - {kind: tcp, host: 1.1.1.1, port: 53}
    - {kind: tcp, host: dns.quad9.net, port: 53}

# What waits on disk while Kafka is away; beyond either bound the oldest results are dropped.
spool: {max_mb: 512, max_days: 14}

targets:
  - target: app-1
    name: Application server 1
    host: app.example.ch
    interval_s: 30
    confirm_down: 2
    confirm_up: 2
    checks:
      - {kind: icmp}
      - {kind: tcp, port: 443}
      # Without `status`, 200 to 399 is up and redirects within the origin are followed.
      - kind: https
        path: /health
        status: "200"
        certificate_days: 14
        timeout_s: 5
        contains: '"status":"ok"'
        not_contains: [maintenance]
        headers:
          - {name: Accept, value: application/json}
          # A secret comes from a file or a variable of the agent:
          # - {name: Authorization, prefix: Bearer, file: /etc/garant/headers/app-token}
