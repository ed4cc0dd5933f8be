# Every value of the chart, with its default. `helm install garant deploy/chart` with nothing else is a trial; what a
# production installation must say is in docs/operations/install.md. Each line is checked (values.schema.json): a name
# that is not here is refused.

# -- `trial` brings a single Kafka, PostgreSQL, mail server and demo application of its own, marked `trial` in every name.
# `production` uses your own, which are set below, and starts empty.
mode: trial

# -- The first part of all names, instead of the name of the release. At most 32 characters.
fullnameOverride: ""
# -- Labels for every object.
commonLabels: {}

image:
  # -- Where the image is, such as `registry.example/garant`.
  repository: localhost/garant
  # -- Empty is the chart's appVersion.
  tag: ""
  # -- `sha256:...`; if set, it is used instead of the tag.
  digest: ""
  # -- `IfNotPresent`, `Always` or `Never`.
  pullPolicy: IfNotPresent
  # -- Secrets to pull with: `[{name: registry}]`.
  pullSecrets: []

serviceAccount:
  # -- An existing account for all pods but the archive's; if empty, one is created. No pod gets its token.
  name: ""

# -- The user, group and fsGroup of every pod. `assigned` leaves all three to a cluster that assigns them, as OpenShift does.
# A trial cannot change it later, because its PostgreSQL refuses another user's files.
userId: 10001
# -- Log level of every service: `debug`, `info`, `warning` or `error`.
logLevel: info
# -- Priority class of every pod; each component has one of its own too.
priorityClassName: ""
# -- Nodes for every pod; each component has one of its own too.
nodeSelector: {}
# -- Tolerations of every pod; each component has some of its own too.
tolerations: []

kafka:
  # -- Addresses of your Kafka, `host:port,host:port`. Production only.
  bootstrap: ""
  # -- Set before every topic, group and user name.
  prefix: ""
  # -- Replicas of each topic. 0 is 3 in production and 1 in a trial.
  replication: 0
  # -- Partitions of the topics about targets. Cannot be changed later: docs/operations/sizing.md#partitions.
  targetPartitions: 12
  # -- Partitions of the topics about accounts and of the journal. Cannot be changed later.
  accountPartitions: 6
  # -- How many seconds a service waits for Kafka when it starts. Then it ends with an error.
  waitSeconds: 120
  # -- After so many seconds without contact to an instance, the others take over its partitions.
  sessionSeconds: 10
  security:
    # -- `SASL_SSL`, `SSL`, `SASL_PLAINTEXT` or `PLAINTEXT`. A trial speaks PLAINTEXT within itself.
    protocol: SASL_SSL
    # -- `SCRAM-SHA-512`, `SCRAM-SHA-256`, `PLAIN` or `OAUTHBEARER`.
    saslMechanism: SCRAM-SHA-512
    # -- With SASL: each service's user name, API key or OAuth client id. Empty is `kafka-username` of its Secret, or
    # without that key `<prefix>garant-<service>`.
    usernames:
      sla: ""
      billing: ""
      support: ""
      status: ""
      receiver: ""
      probe: ""
      auditor: ""
      admin: ""
    oauth:
      # -- With `OAUTHBEARER`: the token endpoint. A service's user name is its client id, `kafka-password` its secret.
      tokenUrl: ""
      # -- The scope to ask for.
      scope: ""
      # -- The key in caSecret with the certificates to trust at tokenUrl; empty trusts the public authorities.
      caKey: ""
      # -- Instead of tokenUrl: each service's Secret has a token under `kafka-token`, which something else renews.
      tokenInSecret: false
      # -- SASL extensions of all services: `{logicalCluster: lkc-1a2b3c}`.
      extensions: {}
      # -- More of them for each service: `{billing: {identityPoolId: pool-1a2b}}`.
      serviceExtensions: {}
    # -- Secret with the certificates to trust; empty trusts those of the system.
    caSecret: ""
    # -- Its key.
    caKey: ca.crt
    # -- Whether the broker's certificate must name the host it is reached under.
    checkHostname: true
    # -- With `SSL`: the Secret with tls.crt and tls.key of each service; empty is `<release>-<service>-kafka`.
    certSecrets:
      sla: ""
      billing: ""
      support: ""
      status: ""
      receiver: ""
      probe: ""
      auditor: ""
      admin: ""
  topics:
    # -- Whether `garant platform topics apply` runs before each install and upgrade, as user `garant-admin`.
    apply: false

database:
  # -- How many seconds a service waits for its PostgreSQL when it starts. Then it ends with an error.
  waitSeconds: 120
  # -- Secret with the certificates to trust of your PostgreSQL, which must then name the host it is reached under
  # (`verify-full`). Empty leaves it to `database-url`: `...?sslmode=require`.
  caSecret: ""
  # -- Its key.
  caKey: ca.crt

# Secrets of a production installation, one for each service, made by you (or by externalSecrets below). Keys:
# `kafka-password` (with SASL, for all but the console and the portal), `database-url` and `token` (billing, support,
# status), `imap-password` and `smtp-password` (support, where it logs in).
secrets:
  # -- Secret of the SLA service: `kafka-password`.
  sla: ""
  # -- Secret of billing: `kafka-password`, `database-url`, `token`.
  billing: ""
  # -- Secret of support: `kafka-password`, `database-url`, `token`, `imap-password`, `smtp-password`; with OAuth `oauth-client-secret`, `oauth-refresh-token` or `oauth-service-account-key`.
  support: ""
  # -- Secret of the status service: `kafka-password`, `database-url`, `token`; for a heartbeat also `heartbeat-url`.
  status: ""
  # -- Secret of the console: `session-key` (40 random characters), and with an identity provider `oidc-client-secret`.
  console: ""
  # -- Secret of the portal, if there is one: `token`. Billing, support and the status service read it, too.
  portal: ""
  # -- Secret of the receiver, if it is enabled: `kafka-password`.
  receiver: ""
  # -- Secret of the probe agents: `kafka-password`.
  probe: ""
  # -- Secret of `garant-auditor`, who runs `garant verify` and `garant archive write`: `kafka-password`.
  auditor: ""
  # -- Secret of `garant-admin`, needed with kafka.topics.apply before anything is installed: `kafka-password`.
  admin: ""

# Each component has replicas, resources, settings, extraEnv, podAnnotations, nodeSelector, tolerations, affinity,
# priorityClassName and terminationGracePeriodSeconds.
sla:
  # -- Instances that share the partitions.
  replicas: 1
  # -- Settings of the service by their names: `GARANT_SLA_SNAPSHOT_EVERY_S: 10` (docs/reference/settings.md).
  settings: {}
  # -- More variables, as in a pod. One with the name of a variable of the chart replaces it,
  # except for GARANT_HOME, GARANT_KAFKA_BOOTSTRAP and GARANT_SLA_INSTANCE.
  extraEnv: []
  # -- More rules of its network policy, for what connections.yaml does not name: `[{from: [...], ports: [...]}]`.
  extraIngress: []
  # -- The same for what it calls: `[{to: [...], ports: [...]}]`.
  extraEgress: []
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""
  terminationGracePeriodSeconds: 60
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 512Mi}

billing:
  # -- At most as many as kafka.accountPartitions.
  replicas: 1
  # -- Who sends the invoices: name, address and accounts (docs/reference/billing.md). Empty: the seller that is entered in the console.
  seller: {}
  settings: {}
  extraEnv: []
  extraIngress: []
  extraEgress: []
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""
  terminationGracePeriodSeconds: 60
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 256Mi}

support:
  # -- At most as many as kafka.accountPartitions.
  replicas: 1
  mail:
    # -- The address that customers write to. Every email is sent from it.
    address: ""
    # -- Domain of our Message-IDs; empty is that of the address.
    domain: ""
    # -- `microsoft` or `google`: fills in the servers and OAuth settings that are empty (docs/how-to/mailbox.md).
    provider: ""
    imap: {host: "", port: 993, user: "", folder: INBOX, tls: auto}
    # -- Port 0 is 587 at the provider's relay, and 25 at any other.
    smtp: {host: "", port: 0, user: "", tls: auto}
    oauth:
      # -- `clientCredentials`, `refreshToken` or `serviceAccount`; empty logs in with passwords.
      grant: ""
      # -- Microsoft's directory (tenant) ID.
      tenant: ""
      clientId: ""
      # -- Empty is the provider's.
      tokenUrl: ""
      # -- Empty is the provider's.
      scope: ""
      # -- Whether the relay takes the token, too; if not, its user logs in with `smtp-password`.
      smtp: true
  # -- Settings such as `GARANT_SUPPORT_AUTHSERV_ID: mx.example.ch`.
  settings: {}
  extraEnv: []
  extraIngress: []
  extraEgress: []
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""
  terminationGracePeriodSeconds: 60
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 512Mi}

status:
  replicas: 1
  # -- Where readers find the page: `https://status.example.ch`.
  publicUrl: ""
  # -- What is public (docs/how-to/status-page.md); empty in a trial is its demo application.
  config: {}
  # -- A Secret whose `key.pem` is the Ed25519 key that signs evidence. Empty: the service keeps a key in its database.
  signingKeySecret: ""
  # -- Which conditions that need a person Garant sends by email and chat: `all`, `without-rule` (those that no Prometheus
  # rule reports) or `none`. Empty is `without-rule` with monitoring.rules.enabled, and otherwise `all`.
  conditionAlerts: ""
  settings: {}
  extraEnv: []
  extraIngress: []
  extraEgress: []
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""
  terminationGracePeriodSeconds: 60
  resources:
    # -- Also for the worker processes that replay the journal: docs/operations/sizing.md#memory.
    requests: {cpu: 50m, memory: 256Mi}
    limits: {memory: 1536Mi}
  public:
    # -- The pods that serve the page to visitors, behind the Service `RELEASE-status-public`. 0 is status.replicas. They
    # have the nodeSelector, tolerations and priorityClassName of status.
    replicas: 0
    # -- For a proxy other than the Gateway of httpRoute: let it in at port 28087.
    extraIngress: []
    extraEgress: []
    podAnnotations: {}
    # -- Empty is the nodeAffinity of status.affinity.
    affinity: {}
    resources:
      # -- Also of the container `public` in the status service's pods.
      requests: {cpu: 10m, memory: 64Mi}
      limits: {memory: 256Mi}

console:
  replicas: 1
  # -- Where staff find the console, and where emails to them lead: `https://garant.intranet.example.ch`. It has no public address unless httpRoute.console names one.
  publicUrl: ""
  # -- Staff sign in with passkeys and links, instead of at an identity provider.
  emailSignIn: false
  oidc:
    # -- The identity provider (OpenID Connect) at which staff sign in. Without one or console.emailSignIn a production has no console, and in a
    # trial everybody who reaches the console may be anybody.
    issuer: ""
    # -- The console's name there.
    clientId: ""
  # -- Settings such as `GARANT_CONSOLE_SUPPORT_GROUP: helpdesk`.
  settings: {}
  extraEnv: []
  extraIngress: []
  extraEgress: []
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""
  terminationGracePeriodSeconds: 30
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 384Mi}

portal:
  replicas: 1
  # -- Where customers find their own pages, and where emails to them lead: `https://my.example.ch`. Without it a production has no portal; a trial always has one.
  publicUrl: ""
  settings: {}
  extraEnv: []
  extraIngress: []
  extraEgress: []
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""
  terminationGracePeriodSeconds: 30
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 384Mi}

receiver:
  # -- Whether staff can add locations: agents and other monitors that report over HTTPS.
  enabled: false
  # -- One is enough; several are safe.
  replicas: 1
  # -- An address of its own, without a path: `https://probes.example.ch`. Empty is the host of status.publicUrl. Either way it gets the paths below `/receiver`.
  publicUrl: ""
  extraEnv: []
  extraIngress: []
  extraEgress: []
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""
  terminationGracePeriodSeconds: 30
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 512Mi}

probe:
  # -- The agents, one for each location: `[{location: zurich, zone: ch-zh-1}]`. If empty, a trial has three simulated ones. An agent that reads a Prometheus has the keys of its `prometheusSecret` as files in /etc/garant/prometheus. One that counts requests logs in to Kafka as `garant-requests`, with its `kafkaSecret` (docs/how-to/prometheus.md).
  agents: []
  # -- What is probed: the agents' file (docs/how-to/probe-your-server.md). Empty in a trial is its demo application.
  config: {}
  # -- Secret with the secrets of checks' request headers. Its keys are files in /etc/garant/headers, read again when they change. An entry of probe.agents may name another.
  headersSecret: ""
  # -- Whether agents outside of this cluster probe the locations of probe.config that have no agent here.
  externalAgents: false
  # -- Whether agents may send pings, by the safe sysctl net.ipv4.ping_group_range.
  icmp: true
  spool:
    # -- Whether results that wait for Kafka are kept when the pod is deleted.
    persistent: true
    size: 1Gi
    storageClassName: ""
  extraEnv: []
  extraIngress: []
  extraEgress: []
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""
  terminationGracePeriodSeconds: 30
  resources:
    requests: {cpu: 50m, memory: 96Mi}
    limits: {memory: 256Mi}

otlp:
  # -- Where traces go (OTLP over HTTP): `http://collector:4318`. If empty, there is no tracing.
  endpoint: ""
  sampler: parentbased_traceidratio
  samplerArgument: "1"
  # -- Secret with a key `headers`, for a collector that asks for a login.
  headersSecret: ""

trial:
  # -- At least 32 random characters, from which a new trial's passwords are derived. Set it where the chart is rendered
  # without a cluster, as in Argo CD, and never change it there. Empty makes random passwords.
  passwordSeed: ""
  image:
    # -- The image with a Kafka and a PostgreSQL in it.
    repository: localhost/garant-trial
    tag: ""
    digest: ""
  persistence:
    # -- Whether a trial keeps its data when its pods are deleted.
    enabled: true
    storageClassName: ""
  kafka:
    size: 2Gi
    extraEnv: []
    resources:
      requests: {cpu: 200m, memory: 600Mi}
      limits: {memory: 900Mi}
  postgres:
    size: 1Gi
    extraEnv: []
    resources:
      requests: {cpu: 50m, memory: 128Mi}
      limits: {memory: 384Mi}
  mail:
    size: 256Mi
    extraEnv: []
    resources:
      requests: {cpu: 20m, memory: 96Mi}
      limits: {memory: 512Mi}
  demo:
    # -- Whether a subscription, terms and a customer of the demo application are declared.
    start: true
    resources:
      requests: {cpu: 20m, memory: 96Mi}
      limits: {memory: 384Mi}

networkPolicy:
  # -- Whether network policies allow only the connections in connections.yaml. Peers are written as in a NetworkPolicy.
  enabled: true
  dns:
    # -- The DNS servers.
    peers:
      - namespaceSelector:
          matchLabels: {kubernetes.io/metadata.name: kube-system}
    ports: [53]
  kafka:
    # -- Your Kafka; empty is any address at its ports.
    peers: []
    # -- Empty takes those of kafka.bootstrap.
    ports: []
  kafkaTokens:
    # -- The server of kafka.security.oauth.tokenUrl; empty is any address at its port.
    peers: []
    # -- Empty takes that of kafka.security.oauth.tokenUrl.
    ports: []
  database:
    # -- Your PostgreSQL; empty is any address at its ports.
    peers: []
    ports: [5432]
  mail:
    # -- Your mail servers and their OAuth token endpoint; empty is any address at their ports.
    peers: []
    # -- Empty takes those of support.mail.
    ports: []
  otlp:
    # -- The collector; empty is any address at its port.
    peers: []
    # -- Empty takes that of otlp.endpoint.
    ports: []
  bucket:
    # -- The server of the archive's bucket; empty is any address at its ports.
    peers: []
    # -- Empty takes 443, and the port of `AWS_ENDPOINT_URL` in archive.extraEnv.
    ports: []
  identityProvider:
    # -- The server of console.oidc.issuer; empty is any address at its port.
    peers: []
    # -- Empty takes that of console.oidc.issuer.
    ports: []
  gateway:
    # -- Who may reach what httpRoute publishes: the pods or namespace of each Gateway.
    peers: []
  monitoring:
    # -- Who may read metrics: Prometheus' pods or namespace. Empty is nobody.
    peers: []

httpRoute:
  # -- Whether the status page is published through a Gateway (gateway.networking.k8s.io/v1).
  enabled: false
  # -- The Gateway of each route below that names none itself. The chart warns if a staff route shares a public route's Gateway.
  parentRefs: []
  status:
    # -- Host names of the status page.
    hostnames: []
    # -- The Gateway of this route: `[{name: public, namespace: gateways}]`.
    parentRefs: []
  # -- Billing's API, only where it has host names: whoever reaches it needs its token all the same.
  billing:
    hostnames: []
    parentRefs: []
  support:
    hostnames: []
    parentRefs: []
  # -- The staff API of the status service. Like those of billing and support, it is for a Gateway that only staff can reach.
  statusApi:
    hostnames: []
    parentRefs: []
  # -- The console, for a Gateway that only staff can reach.
  console:
    hostnames: []
    parentRefs: []
    # -- How long a request may take; `0s` is no limit. `""` leaves the field out, for a Gateway that refuses it, such as GKE's.
    timeout: 0s
  portal:
    # -- Host names of the customers' portal, with that of portal.publicUrl.
    hostnames: []
    parentRefs: []
  receiver:
    # -- Empty is the Gateway of the status page. The host name follows from receiver.publicUrl.
    parentRefs: []

preflight:
  # -- Whether `garant platform check` looks at settings, secrets, Kafka and databases before each install and upgrade.
  enabled: true
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 256Mi}

verify:
  # -- When `garant verify` checks the chain from probe results to deductions, as in a CronJob; empty is never.
  schedule: "30 2 * * *"
  # -- Ids of differences to ignore, one a line (docs/how-to/verify.md).
  known: ""
  resources:
    requests: {cpu: 50m, memory: 192Mi}
    limits: {memory: 1Gi}

archive:
  # -- Where `garant archive write` keeps the whole history: `s3://BUCKET/PREFIX`, or `/archive`, a volume of yours. Production needs it.
  location: ""
  # -- Whether production runs without an archive. The probe results behind each credit are then deleted after 35 days,
  # and a lost Kafka cannot be restored.
  declined: false
  # -- When it adds what is new, as in a CronJob.
  schedule: "17 * * * *"
  # -- Whether every run checks only the newest files for damage. Otherwise one run a day reads the whole archive.
  quick: false
  # -- Secret with the keys of the bucket: `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY`.
  secret: ""
  serviceAccount:
    # -- An existing account that only this job uses; if empty, `<release>-archive` is created.
    name: ""
    # -- Annotations of the created account, for a cloud identity instead of keys: `{eks.amazonaws.com/role-arn: ...}`.
    annotations: {}
  # -- PersistentVolumeClaim that is mounted at `/archive`.
  claim: ""
  # -- More variables, as in a pod: `AWS_REGION`, `AWS_ENDPOINT_URL`.
  extraEnv: []
  resources:
    requests: {cpu: 50m, memory: 256Mi}
    limits: {memory: 1Gi}

externalSecrets:
  # -- Whether the services' Secrets are made by the External Secrets operator (external-secrets.io/v1).
  enabled: false
  refreshInterval: 1h
  # -- The store to read.
  storeRef: {name: "", kind: ClusterSecretStore}
  # What the store calls the secret of each service; it must have the keys listed under secrets above.
  keys:
    sla: ""
    billing: ""
    support: ""
    status: ""
    console: ""
    portal: ""
    receiver: ""
    probe: ""
    auditor: ""

certManager:
  # -- Whether cert-manager (cert-manager.io/v1) makes certificates.
  enabled: false
  # -- Who signs.
  issuerRef: {name: "", kind: ClusterIssuer, group: cert-manager.io}
  # -- Secret for the certificate of the host names of httpRoute; empty makes none.
  gatewaySecret: ""
  # -- Whether each service gets a certificate for Kafka (kafka.security.protocol SSL).
  kafka: false
  # -- Who signs those; empty is issuerRef.
  kafkaIssuerRef: {name: "", kind: ClusterIssuer, group: cert-manager.io}

monitoring:
  podMonitor:
    # -- Whether Prometheus' operator reads the metrics (monitoring.coreos.com/v1).
    enabled: false
    interval: 15s
    # -- Labels your Prometheus selects by.
    labels: {}
  rules:
    # -- Whether the alerts are installed (PrometheusRule): docs/operations/alerts.md.
    enabled: false
    labels: {}
    # -- Where the alerts' runbooks are, without a slash at the end; empty means the manual in the console.
    runbooks: ""
  dashboards:
    # -- Whether Grafana's dashboards are installed as ConfigMaps.
    enabled: false
    # -- Labels your Grafana selects by.
    labels: {grafana_dashboard: "1"}
