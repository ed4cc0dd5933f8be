# Written by `garant platform strimzi` from shared/topics.py, shared/kafka/permissions.py and the settings.
# Do not edit it (docs/operations/kafka.md).
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata:
  name: garant-probe
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
  annotations:
    garant.ch/what: an agent
spec:
  authentication:
    type: scram-sha-512
  authorization:
    type: simple
    acls:
    - type: allow
      resource:
        type: topic
        name: probe.results
        patternType: literal
      operations:
      - Write
      host: '*'
    - type: allow
      resource:
        type: topic
        name: probe.targets
        patternType: literal
      operations:
      - Read
      host: '*'
  quotas:
    producerByteRate: 8388608
    consumerByteRate: 1048576
    requestPercentage: 100
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata:
  name: garant-requests
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
  annotations:
    garant.ch/what: an agent that also counts requests
spec:
  authentication:
    type: scram-sha-512
  authorization:
    type: simple
    acls:
    - type: allow
      resource:
        type: topic
        name: probe.results
        patternType: literal
      operations:
      - Write
      host: '*'
    - type: allow
      resource:
        type: topic
        name: probe.targets
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: uptime.changes
        patternType: literal
      operations:
      - Write
      host: '*'
  quotas:
    producerByteRate: 8388608
    consumerByteRate: 1048576
    requestPercentage: 100
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata:
  name: garant-receiver
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
  annotations:
    garant.ch/what: the receiver, for agents and other monitors that report over HTTPS
spec:
  authentication:
    type: scram-sha-512
  authorization:
    type: simple
    acls:
    - type: allow
      resource:
        type: topic
        name: probe.locations
        patternType: literal
      operations:
      - Read
      - Write
      host: '*'
    - type: allow
      resource:
        type: topic
        name: probe.results
        patternType: literal
      operations:
      - Write
      host: '*'
    - type: allow
      resource:
        type: topic
        name: probe.targets
        patternType: literal
      operations:
      - Read
      host: '*'
  quotas:
    producerByteRate: 8388608
    consumerByteRate: 8388608
    requestPercentage: 100
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata:
  name: garant-sla
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
  annotations:
    garant.ch/what: the projections and the journal
spec:
  authentication:
    type: scram-sha-512
  authorization:
    type: simple
    acls:
    - type: allow
      resource:
        type: group
        name: garant-sla
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: group
        name: garant-uptime
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: dead.letters
        patternType: literal
      operations:
      - Write
      host: '*'
    - type: allow
      resource:
        type: topic
        name: probe.results
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.credits
        patternType: literal
      operations:
      - Read
      - Write
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.deadlines
        patternType: literal
      operations:
      - Write
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.journal
        patternType: literal
      operations:
      - Read
      - Write
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.months
        patternType: literal
      operations:
      - Write
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.notices
        patternType: literal
      operations:
      - Write
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.projection.state
        patternType: literal
      operations:
      - Read
      - Write
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.quota
        patternType: literal
      operations:
      - Write
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.rejected
        patternType: literal
      operations:
      - Write
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.uptime.state
        patternType: literal
      operations:
      - Read
      - Write
      host: '*'
    - type: allow
      resource:
        type: topic
        name: subscription.events
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: terms.events
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: ticket.events
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: uptime.changes
        patternType: literal
      operations:
      - Read
      - Write
      host: '*'
  quotas:
    producerByteRate: 67108864
    consumerByteRate: 134217728
    requestPercentage: 300
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata:
  name: garant-billing
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
  annotations:
    garant.ch/what: ledger and invoices
spec:
  authentication:
    type: scram-sha-512
  authorization:
    type: simple
    acls:
    - type: allow
      resource:
        type: group
        name: garant-billing
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: billing.credits
        patternType: literal
      operations:
      - Read
      - Write
      host: '*'
    - type: allow
      resource:
        type: topic
        name: billing.deductions
        patternType: literal
      operations:
      - Write
      host: '*'
    - type: allow
      resource:
        type: topic
        name: dead.letters
        patternType: literal
      operations:
      - Write
      host: '*'
    - type: allow
      resource:
        type: topic
        name: restore.leavers
        patternType: literal
      operations:
      - Read
      - Write
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.credits
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.months
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.quota
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: subscription.events
        patternType: literal
      operations:
      - Read
      - Write
      host: '*'
    - type: allow
      resource:
        type: topic
        name: terms.events
        patternType: literal
      operations:
      - Read
      host: '*'
  quotas:
    producerByteRate: 8388608
    consumerByteRate: 33554432
    requestPercentage: 100
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata:
  name: garant-support
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
  annotations:
    garant.ch/what: tickets, work and every email that we send
spec:
  authentication:
    type: scram-sha-512
  authorization:
    type: simple
    acls:
    - type: allow
      resource:
        type: group
        name: garant-support
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: dead.letters
        patternType: literal
      operations:
      - Read
      - Write
      host: '*'
    - type: allow
      resource:
        type: topic
        name: restore.leavers
        patternType: literal
      operations:
      - Read
      - Write
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.deadlines
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.journal
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.notices
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.quota
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.rejected
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: subscription.events
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: terms.events
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: ticket.events
        patternType: literal
      operations:
      - Read
      - Write
      host: '*'
  quotas:
    producerByteRate: 8388608
    consumerByteRate: 33554432
    requestPercentage: 100
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata:
  name: garant-status
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
  annotations:
    garant.ch/what: the status page, targets and terms, replays that explain credits, and the console's live updates
spec:
  authentication:
    type: scram-sha-512
  authorization:
    type: simple
    acls:
    - type: allow
      resource:
        type: topic
        name: probe.locations
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: probe.results
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: probe.targets
        patternType: literal
      operations:
      - Read
      - Write
      host: '*'
    - type: allow
      resource:
        type: topic
        name: restore.leavers
        patternType: literal
      operations:
      - Read
      - Write
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.credits
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.deadlines
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.journal
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.months
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.projection.state
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.quota
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.rejected
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: subscription.events
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: terms.events
        patternType: literal
      operations:
      - Read
      - Write
      host: '*'
    - type: allow
      resource:
        type: topic
        name: ticket.events
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: uptime.changes
        patternType: literal
      operations:
      - Read
      - Write
      host: '*'
  quotas:
    producerByteRate: 1048576
    consumerByteRate: 50331648
    requestPercentage: 200
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata:
  name: garant-invoicing
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
  annotations:
    garant.ch/what: another billing system, which deducts credits from its invoices
spec:
  authentication:
    type: scram-sha-512
  authorization:
    type: simple
    acls:
    - type: allow
      resource:
        type: group
        name: garant-invoicing
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: billing.credits
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: billing.deductions
        patternType: literal
      operations:
      - Read
      host: '*'
  quotas:
    producerByteRate: 1048576
    consumerByteRate: 8388608
    requestPercentage: 50
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata:
  name: garant-operator
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
  annotations:
    garant.ch/what: 'a person who runs `garant publish`: maintenance, corrections, terms'
spec:
  authentication:
    type: scram-sha-512
  authorization:
    type: simple
    acls:
    - type: allow
      resource:
        type: topic
        name: terms.events
        patternType: literal
      operations:
      - Write
      host: '*'
    - type: allow
      resource:
        type: topic
        name: uptime.changes
        patternType: literal
      operations:
      - Write
      host: '*'
  quotas:
    producerByteRate: 8388608
    consumerByteRate: 1048576
    requestPercentage: 50
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata:
  name: garant-auditor
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
  annotations:
    garant.ch/what: a person who audits, and the jobs `garant verify` and `garant archive write`; writes no topic
spec:
  authentication:
    type: scram-sha-512
  authorization:
    type: simple
    acls:
    - type: allow
      resource:
        type: group
        name: garant-archive
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: billing.credits
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: billing.deductions
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: dead.letters
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: probe.locations
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: probe.results
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: probe.targets
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: restore.leavers
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.credits
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.deadlines
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.journal
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.months
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.notices
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.projection.state
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.quota
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.rejected
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.uptime.state
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: subscription.events
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: terms.events
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: ticket.events
        patternType: literal
      operations:
      - Read
      host: '*'
    - type: allow
      resource:
        type: topic
        name: uptime.changes
        patternType: literal
      operations:
      - Read
      host: '*'
  quotas:
    producerByteRate: 1048576
    consumerByteRate: 67108864
    requestPercentage: 100
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata:
  name: garant-admin
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
  annotations:
    garant.ch/what: 'who runs `garant platform topics apply`: creates topics, reads and writes none'
spec:
  authentication:
    type: scram-sha-512
  authorization:
    type: simple
    acls:
    - type: allow
      resource:
        type: topic
        name: billing.credits
        patternType: literal
      operations:
      - Create
      - Describe
      - DescribeConfigs
      host: '*'
    - type: allow
      resource:
        type: topic
        name: billing.deductions
        patternType: literal
      operations:
      - Create
      - Describe
      - DescribeConfigs
      host: '*'
    - type: allow
      resource:
        type: topic
        name: dead.letters
        patternType: literal
      operations:
      - Create
      - Describe
      - DescribeConfigs
      host: '*'
    - type: allow
      resource:
        type: topic
        name: probe.locations
        patternType: literal
      operations:
      - Create
      - Describe
      - DescribeConfigs
      host: '*'
    - type: allow
      resource:
        type: topic
        name: probe.results
        patternType: literal
      operations:
      - Create
      - Describe
      - DescribeConfigs
      host: '*'
    - type: allow
      resource:
        type: topic
        name: probe.targets
        patternType: literal
      operations:
      - Create
      - Describe
      - DescribeConfigs
      host: '*'
    - type: allow
      resource:
        type: topic
        name: restore.leavers
        patternType: literal
      operations:
      - Create
      - Describe
      - DescribeConfigs
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.credits
        patternType: literal
      operations:
      - Create
      - Describe
      - DescribeConfigs
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.deadlines
        patternType: literal
      operations:
      - Create
      - Describe
      - DescribeConfigs
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.journal
        patternType: literal
      operations:
      - Create
      - Describe
      - DescribeConfigs
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.months
        patternType: literal
      operations:
      - Create
      - Describe
      - DescribeConfigs
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.notices
        patternType: literal
      operations:
      - Create
      - Describe
      - DescribeConfigs
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.projection.state
        patternType: literal
      operations:
      - Create
      - Describe
      - DescribeConfigs
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.quota
        patternType: literal
      operations:
      - Create
      - Describe
      - DescribeConfigs
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.rejected
        patternType: literal
      operations:
      - Create
      - Describe
      - DescribeConfigs
      host: '*'
    - type: allow
      resource:
        type: topic
        name: sla.uptime.state
        patternType: literal
      operations:
      - Create
      - Describe
      - DescribeConfigs
      host: '*'
    - type: allow
      resource:
        type: topic
        name: subscription.events
        patternType: literal
      operations:
      - Create
      - Describe
      - DescribeConfigs
      host: '*'
    - type: allow
      resource:
        type: topic
        name: terms.events
        patternType: literal
      operations:
      - Create
      - Describe
      - DescribeConfigs
      host: '*'
    - type: allow
      resource:
        type: topic
        name: ticket.events
        patternType: literal
      operations:
      - Create
      - Describe
      - DescribeConfigs
      host: '*'
    - type: allow
      resource:
        type: topic
        name: uptime.changes
        patternType: literal
      operations:
      - Create
      - Describe
      - DescribeConfigs
      host: '*'
  quotas:
    producerByteRate: 1048576
    consumerByteRate: 1048576
    requestPercentage: 50
    controllerMutationRate: 10.0
