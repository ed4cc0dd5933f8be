# Every connection that Garant's pods make or accept, and nothing else. The network policies
# are made from this file, and the tests on a cluster try every pair of pods from both sides.
#
# `from` and `to` are components, or something outside: dns, kafka, database, mail, otlp, webhooks, targets, bucket,
# identityProvider, gateway, monitoring. In a trial kafka, database and mail are the components trial-kafka, trial-postgres and trial-mail.
# `ports` are those of the component `to`; what is outside has its ports in the values (networkPolicy).
# `pings`: echo requests too, which a policy can only allow by naming no port.
# `when`: trial, or what the values must name for the connection to exist (mail, httpRoute, monitoring, otlp,
# archive, console, portal, receiver).
connections:
  # Names.
  - {from: any, to: dns}
  # Kafka, and with it the endpoint of its tokens where there is one (networkPolicy.kafkaTokens).
  - {from: sla, to: kafka}
  - {from: billing, to: kafka}
  - {from: support, to: kafka}
  - {from: status, to: kafka}
  - {from: probe, to: kafka}
  - {from: preflight, to: kafka}
  - {from: topics, to: kafka}
  - {from: verify, to: kafka}
  - {from: archive, to: kafka, when: archive}
  # PostgreSQL, which the SLA service and the agents do not use.
  - {from: billing, to: database}
  - {from: support, to: database}
  - {from: status, to: database}
  - {from: preflight, to: database}
  - {from: verify, to: database}
  # The status page's notifications, and emails with invoices.
  - {from: status, to: support, ports: [28084]}
  - {from: billing, to: support, ports: [28084]}
  # The status service asks the others for the conditions that need a person.
  - {from: status, to: sla, ports: [28082]}
  - {from: status, to: billing, ports: [28083]}
  - {from: status, to: probe, ports: [28091]}
  - {from: status, to: status-public, ports: [28090]}
  - {from: status, to: console, ports: [28085], when: console}
  - {from: status, to: portal, ports: [28086], when: portal}
  - {from: status, to: receiver, ports: [28079], when: receiver}
  # The public pods copy the pages, and pass subscriptions on.
  - {from: status-public, to: status, ports: [28089]}
  # The figures of monthly statements.
  - {from: billing, to: status, ports: [28088]}
  # The console calls the other services. Neither it nor the portal reaches Kafka.
  - {from: console, to: sla, ports: [28082], when: console}
  - {from: console, to: billing, ports: [28083], when: console}
  - {from: console, to: support, ports: [28084], when: console}
  - {from: console, to: status, ports: [28088], when: console}
  - {from: console, to: identityProvider, when: console.oidc}
  # The portal's token opens only the routes below /portal.
  - {from: portal, to: billing, ports: [28083], when: portal}
  - {from: portal, to: support, ports: [28084], when: portal}
  - {from: portal, to: status, ports: [28088], when: portal}
  # It passes customers' credit links on.
  - {from: portal, to: console, ports: [28085], when: portal.console}
  # The receiver calls nothing but Kafka.
  - {from: receiver, to: kafka, when: receiver}
  # Emails.
  - {from: support, to: mail, when: mail}
  # Other connections to the outside.
  # Without keys for the bucket, the job may also ask the agent of EKS Pod Identity.
  - {from: archive, to: bucket, when: archive}
  # The heartbeat goes this way, too: to port 443 of a public address.
  - {from: status, to: webhooks}
  - {from: probe, to: targets}
  - {from: gateway, to: status-public, ports: [28087], when: httpRoute}
  - {from: gateway, to: billing, ports: [28083], when: httpRoute.billing}
  - {from: gateway, to: support, ports: [28084], when: httpRoute.support}
  - {from: gateway, to: status, ports: [28088], when: httpRoute.statusApi}
  - {from: gateway, to: console, ports: [28085], when: httpRoute.console}
  - {from: gateway, to: portal, ports: [28086], when: httpRoute.portal}
  - {from: gateway, to: receiver, ports: [28079], when: httpRoute.receiver}
  # Monitoring.
  - {from: monitoring, to: sla, ports: [28082], when: monitoring}
  - {from: monitoring, to: billing, ports: [28083], when: monitoring}
  - {from: monitoring, to: support, ports: [28084], when: monitoring}
  - {from: monitoring, to: status, ports: [28088], when: monitoring}
  - {from: monitoring, to: status-public, ports: [28090], when: monitoring}
  - {from: monitoring, to: probe, ports: [28091], when: monitoring}
  - {from: monitoring, to: console, ports: [28085], when: monitoring.console}
  - {from: monitoring, to: portal, ports: [28086], when: monitoring.portal}
  - {from: monitoring, to: receiver, ports: [28079], when: monitoring.receiver}
  - {from: sla, to: otlp, when: otlp}
  - {from: billing, to: otlp, when: otlp}
  - {from: support, to: otlp, when: otlp}
  - {from: status, to: otlp, when: otlp}
  - {from: probe, to: otlp, when: otlp}
  - {from: console, to: otlp, when: otlp.console}
  # A trial: its agents probe the demo application, and `garant demo` in its pod calls the services.
  - {from: probe, to: trial-demo, ports: [28080, 28081], pings: true, when: trial}
  - {from: trial-demo, to: kafka, when: trial}
  - {from: trial-demo, to: sla, ports: [28082], when: trial}
  - {from: trial-demo, to: billing, ports: [28083], when: trial}
  - {from: trial-demo, to: support, ports: [28084], when: trial}
  - {from: trial-demo, to: status, ports: [28087, 28088], when: trial}
  - {from: trial-demo, to: status-public, ports: [28087], when: trial}
  - {from: trial-demo, to: trial-mail, ports: [28025, 28143], when: trial}
  - {from: trial-demo-start, to: kafka, when: trial}
  - {from: trial-demo-start, to: billing, ports: [28083], when: trial}
  - {from: trial-demo-start, to: support, ports: [28084], when: trial}
