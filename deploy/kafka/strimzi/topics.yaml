# Written by `garant platform strimzi` from shared/topics.py, shared/kafka/permissions.py and the settings.
# Do not edit it (docs/operations/kafka.md).
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: garant-probe-results
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
  annotations:
    garant.ch/what: Results of the probe agents, in order for each target.
    garant.ch/key: target
spec:
  topicName: probe.results
  partitions: 12
  replicas: 3
  config:
    cleanup.policy: delete
    retention.ms: '3024000000'
    retention.bytes: '-1'
    message.timestamp.type: LogAppendTime
    max.message.bytes: '8388608'
    min.insync.replicas: '2'
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: garant-probe-targets
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
  annotations:
    garant.ch/what: Staff's targets, locations and reference hosts. A record without a value removes what its key
      names, unless that key begins with signing-key/.
    garant.ch/key: target
spec:
  topicName: probe.targets
  partitions: 1
  replicas: 3
  config:
    cleanup.policy: delete
    retention.ms: '-1'
    retention.bytes: '-1'
    message.timestamp.type: CreateTime
    max.message.bytes: '8388608'
    min.insync.replicas: '2'
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: garant-probe-locations
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
  annotations:
    garant.ch/what: What the receiver has heard last from each location, and from each alert of another monitor.
    garant.ch/key: location
spec:
  topicName: probe.locations
  partitions: 1
  replicas: 3
  config:
    cleanup.policy: compact
    retention.ms: '-1'
    retention.bytes: '-1'
    message.timestamp.type: CreateTime
    max.message.bytes: '8388608'
    min.cleanable.dirty.ratio: '0.2'
    segment.bytes: '52428800'
    segment.ms: '86400000'
    min.insync.replicas: '2'
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: garant-uptime-changes
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
  annotations:
    garant.ch/what: Targets' states, how far they were observed, maintenance, corrections, exclusions and request
      counts.
    garant.ch/key: target
spec:
  topicName: uptime.changes
  partitions: 12
  replicas: 3
  config:
    cleanup.policy: delete
    retention.ms: '-1'
    retention.bytes: '-1'
    message.timestamp.type: CreateTime
    max.message.bytes: '8388608'
    min.insync.replicas: '2'
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: garant-subscription-events
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
  annotations:
    garant.ch/what: Subscriptions started, changed and cancelled, and their usage fees.
    garant.ch/key: account
spec:
  topicName: subscription.events
  partitions: 6
  replicas: 3
  config:
    cleanup.policy: delete
    retention.ms: '-1'
    retention.bytes: '-1'
    message.timestamp.type: CreateTime
    max.message.bytes: '8388608'
    min.insync.replicas: '2'
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: garant-ticket-events
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
  annotations:
    garant.ch/what: Support tickets and the work on them.
    garant.ch/key: account
spec:
  topicName: ticket.events
  partitions: 6
  replicas: 3
  config:
    cleanup.policy: delete
    retention.ms: '-1'
    retention.bytes: '-1'
    message.timestamp.type: CreateTime
    max.message.bytes: '8388608'
    min.insync.replicas: '2'
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: garant-terms-events
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
  annotations:
    garant.ch/what: Terms of service, whole documents.
    garant.ch/key: version
spec:
  topicName: terms.events
  partitions: 1
  replicas: 3
  config:
    cleanup.policy: delete
    retention.ms: '-1'
    retention.bytes: '-1'
    message.timestamp.type: CreateTime
    max.message.bytes: '8388608'
    min.insync.replicas: '2'
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: garant-sla-journal
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
  annotations:
    garant.ch/what: All events in the order in which the SLA service applies them.
    garant.ch/key: none
spec:
  topicName: sla.journal
  partitions: 6
  replicas: 3
  config:
    cleanup.policy: delete
    retention.ms: '-1'
    retention.bytes: '-1'
    message.timestamp.type: LogAppendTime
    max.message.bytes: '8388608'
    min.insync.replicas: '2'
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: garant-sla-months
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
  annotations:
    garant.ch/what: Monthly uptime.
    garant.ch/key: account
spec:
  topicName: sla.months
  partitions: 6
  replicas: 3
  config:
    cleanup.policy: delete
    retention.ms: '-1'
    retention.bytes: '-1'
    message.timestamp.type: CreateTime
    max.message.bytes: '8388608'
    min.insync.replicas: '2'
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: garant-sla-credits
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
  annotations:
    garant.ch/what: Credits granted and adjusted, also those that billing holds because of a daily limit.
    garant.ch/key: account
spec:
  topicName: sla.credits
  partitions: 6
  replicas: 3
  config:
    cleanup.policy: delete
    retention.ms: '-1'
    retention.bytes: '-1'
    message.timestamp.type: CreateTime
    max.message.bytes: '8388608'
    min.insync.replicas: '2'
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: garant-billing-credits
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
  annotations:
    garant.ch/what: Credits that invoices may deduct, here or in another billing system, and what became of them.
    garant.ch/key: account
spec:
  topicName: billing.credits
  partitions: 6
  replicas: 3
  config:
    cleanup.policy: delete
    retention.ms: '-1'
    retention.bytes: '-1'
    message.timestamp.type: CreateTime
    max.message.bytes: '8388608'
    min.insync.replicas: '2'
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: garant-billing-deductions
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
  annotations:
    garant.ch/what: What another billing system is to deduct under each reference, if Kafka is its connector.
    garant.ch/key: reference
spec:
  topicName: billing.deductions
  partitions: 1
  replicas: 3
  config:
    cleanup.policy: compact
    retention.ms: '-1'
    retention.bytes: '-1'
    message.timestamp.type: CreateTime
    max.message.bytes: '8388608'
    min.cleanable.dirty.ratio: '0.2'
    segment.bytes: '52428800'
    segment.ms: '86400000'
    min.insync.replicas: '2'
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: garant-sla-deadlines
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
  annotations:
    garant.ch/what: 'First responses and resolutions: due, at risk, met, missed, late.'
    garant.ch/key: account
spec:
  topicName: sla.deadlines
  partitions: 6
  replicas: 3
  config:
    cleanup.policy: delete
    retention.ms: '-1'
    retention.bytes: '-1'
    message.timestamp.type: CreateTime
    max.message.bytes: '8388608'
    min.insync.replicas: '2'
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: garant-sla-quota
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
  annotations:
    garant.ch/what: 'Support quota: opened, used, warned.'
    garant.ch/key: account
spec:
  topicName: sla.quota
  partitions: 6
  replicas: 3
  config:
    cleanup.policy: delete
    retention.ms: '-1'
    retention.bytes: '-1'
    message.timestamp.type: CreateTime
    max.message.bytes: '8388608'
    min.insync.replicas: '2'
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: garant-sla-notices
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
  annotations:
    garant.ch/what: New terms that customers must be notified of.
    garant.ch/key: account
spec:
  topicName: sla.notices
  partitions: 6
  replicas: 3
  config:
    cleanup.policy: delete
    retention.ms: '-1'
    retention.bytes: '-1'
    message.timestamp.type: CreateTime
    max.message.bytes: '8388608'
    min.insync.replicas: '2'
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: garant-sla-rejected
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
  annotations:
    garant.ch/what: Events that the SLA service has rejected, with the reason.
    garant.ch/key: none
spec:
  topicName: sla.rejected
  partitions: 1
  replicas: 3
  config:
    cleanup.policy: delete
    retention.ms: '-1'
    retention.bytes: '-1'
    message.timestamp.type: CreateTime
    max.message.bytes: '8388608'
    min.insync.replicas: '2'
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: garant-dead-letters
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
  annotations:
    garant.ch/what: Records that could not be read, unchanged, with their origin.
    garant.ch/key: none
spec:
  topicName: dead.letters
  partitions: 1
  replicas: 3
  config:
    cleanup.policy: delete
    retention.ms: '-1'
    retention.bytes: '-1'
    message.timestamp.type: CreateTime
    max.message.bytes: '8388608'
    min.insync.replicas: '2'
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: garant-restore-leavers
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
  annotations:
    garant.ch/what: Keyed hashes of the people who were erased or have unsubscribed, and each database's last changes.
    garant.ch/key: service and hash
spec:
  topicName: restore.leavers
  partitions: 1
  replicas: 3
  config:
    cleanup.policy: compact
    retention.ms: '-1'
    retention.bytes: '-1'
    message.timestamp.type: CreateTime
    max.message.bytes: '8388608'
    min.cleanable.dirty.ratio: '0.2'
    segment.bytes: '52428800'
    segment.ms: '86400000'
    min.insync.replicas: '2'
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: garant-sla-uptime-state
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
  annotations:
    garant.ch/what: Snapshots of the uptime projection, in pieces.
    garant.ch/key: half and piece
spec:
  topicName: sla.uptime.state
  partitions: 12
  replicas: 3
  config:
    cleanup.policy: compact
    retention.ms: '-1'
    retention.bytes: '-1'
    message.timestamp.type: CreateTime
    max.message.bytes: '8388608'
    min.cleanable.dirty.ratio: '0.2'
    segment.bytes: '52428800'
    segment.ms: '86400000'
    min.insync.replicas: '2'
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: garant-sla-projection-state
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
  annotations:
    garant.ch/what: Snapshots and checkpoints of the SLA projection, in pieces.
    garant.ch/key: half and piece
spec:
  topicName: sla.projection.state
  partitions: 6
  replicas: 3
  config:
    cleanup.policy: compact
    retention.ms: '-1'
    retention.bytes: '-1'
    message.timestamp.type: CreateTime
    max.message.bytes: '8388608'
    min.cleanable.dirty.ratio: '0.2'
    segment.bytes: '52428800'
    segment.ms: '86400000'
    min.insync.replicas: '2'
