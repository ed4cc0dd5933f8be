# Kafka with TLS, passwords and permissions, and three replicas of each record, spread over the zones. Change sizes and
# zones in an overlay (docs/operations/kafka.md). The versions are those that everything is tested with.
---
apiVersion: kafka.strimzi.io/v1
kind: Kafka
metadata:
  name: garant
  labels:
    app.kubernetes.io/part-of: garant
spec:
  kafka:
    version: 4.3.1
    metadataVersion: 4.3-IV0
    # Only Garant's pods can reach it.
    listeners:
    - name: tls
      port: 9093
      type: internal
      tls: true
      authentication:
        type: scram-sha-512
      networkPolicyPeers:
      - namespaceSelector: {}
        podSelector:
          matchLabels:
            app.kubernetes.io/name: garant
    authorization:
      type: simple
      superUsers:
      - garant-restore
    rack:
      topologyKey: topology.kubernetes.io/zone
    config:
      default.replication.factor: 3
      min.insync.replicas: 2
      offsets.topic.replication.factor: 3
      transaction.state.log.replication.factor: 3
      transaction.state.log.min.isr: 2
      share.coordinator.state.topic.replication.factor: 3
      share.coordinator.state.topic.min.isr: 2
      # Never elect a replica that lacks acknowledged records, and protect topics from mistakes: deleting a KafkaTopic
      # would otherwise delete its records.
      unclean.leader.election.enable: false
      auto.create.topics.enable: false
      delete.topic.enable: false
      log.retention.ms: -1
      log.retention.bytes: -1
      offsets.retention.minutes: 525600
      message.max.bytes: 16777216
      replica.fetch.max.bytes: 16777216
    metricsConfig:
      type: strimziMetricsReporter
    template:
      podDisruptionBudget:
        maxUnavailable: 1
  entityOperator:
    topicOperator:
      resources:
        requests:
          memory: 256Mi
          cpu: 100m
        limits:
          memory: 256Mi
    userOperator:
      resources:
        requests:
          memory: 256Mi
          cpu: 100m
        limits:
          memory: 256Mi
  kafkaExporter:
    topicRegex: .*
    groupRegex: .*garant-.*
    resources:
      requests:
        memory: 128Mi
        cpu: 50m
      limits:
        memory: 128Mi
---
# Who restores the archive (docs/operations/recover.md).
apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata:
  name: garant-restore
  labels:
    strimzi.io/cluster: garant
    app.kubernetes.io/part-of: garant
spec:
  authentication:
    type: scram-sha-512
