# Kafka's own KafkaDockerWrapper turns the KAFKA_ variables into properties and formats the storage, as it does
# in apache/kafka.
set -eu
config=$(mktemp -d)
export CLUSTER_ID="${CLUSTER_ID:-Z2FyYW50LXRlc3RzLTAwMQ}"
set -- -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Dlog4j2.configurationFile=/opt/kafka/log4j2.yaml -cp '/opt/kafka/libs/*'
java "$@" kafka.docker.KafkaDockerWrapper setup \
  --default-configs-dir /nowhere --mounted-configs-dir /nowhere --final-configs-dir "$config"
exec java ${KAFKA_HEAP_OPTS:-} "$@" kafka.Kafka "$config/server.properties"
