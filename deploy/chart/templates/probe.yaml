{{- $root := . }}
{{- $config := include "garant.probeConfig" . }}
{{- /* An agent takes a changed file by itself, and refuses a wrong one: it is not restarted for it. */}}
{{- range $agent := (include "garant.probeAgents" . | fromYaml).agents }}
{{- $c := dict "root" $root "component" "probe" "user" "probe" "values" (mergeOverwrite (deepCopy $root.Values.probe) (deepCopy $agent)) }}
{{- with $agent.kafkaSecret }}{{ $c = mergeOverwrite $c (dict "user" "requests" "kafkaSecret" .) }}{{ end }}
{{- $short := $agent.name | default (lower $agent.location) }}
{{- $_ := set $c "workload" (printf "%s-%s" (include "garant.name" $c) $short) }}
{{- $labels := printf "garant.ch/location: %s" $short }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $c.workload }}
  labels:
    {{- include "garant.labels" $c | nindent 4 }}
    {{ $labels }}
spec:
  serviceName: {{ include "garant.name" $c }}-pods
  replicas: 1
  # Otherwise a pod that never became ready would stay when the values are corrected.
  podManagementPolicy: Parallel
  minReadySeconds: 2
  selector:
    matchLabels:
      {{- include "garant.selector" $c | nindent 6 }}
      {{ $labels }}
  template:
    metadata:
      labels:
        {{- include "garant.podLabels" $c | nindent 8 }}
        {{ $labels }}
      {{- include "garant.podAnnotations" $c | nindent 6 }}
    spec:
      {{- include "garant.scheduling" $c | nindent 6 }}
      securityContext:
        {{- include "garant.podSecurity" $root | nindent 8 }}
        {{- if $root.Values.probe.icmp }}
        # Lets every user send pings without a capability. This sysctl is safe, so every cluster allows it.
        sysctls:
          - name: net.ipv4.ping_group_range
            value: "0 2147483647"
        {{- end }}
      {{- if and (include "garant.trial" $root) (not $root.Values.probe.config) }}
      # Wait until the demo application answers, so that its first start does not count as an outage.
      initContainers:
        - name: wait
          {{- include "garant.container" $c | nindent 10 }}
          args: [demo, wait, --host, {{ include "garant.fullname" $root }}-trial-demo]
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
      {{- end }}
      containers:
        - name: probe
          {{- include "garant.container" $c | nindent 10 }}
          args: [run, probe, --config, /etc/garant/probe/agent.yaml, --location, {{ $agent.location | quote }}, --host, 0.0.0.0, --port, "28091"]
          env:
            {{- include "garant.uniqueEnv" (list $c (include "garant.commonEnv" $c)) | nindent 12 }}
          ports:
            - {name: http, containerPort: 28091}
          {{- include "garant.probes" $c | nindent 10 }}
          volumeMounts:
            - {name: spool, mountPath: /var/lib/garant}
            - {name: tmp, mountPath: /tmp}
            - {name: config, mountPath: /etc/garant/probe, readOnly: true}
            {{- if $agent.prometheusSecret }}
            - {name: prometheus, mountPath: /etc/garant/prometheus, readOnly: true}
            {{- end }}
            {{- if $c.values.headersSecret }}
            - {name: headers, mountPath: /etc/garant/headers, readOnly: true}
            {{- end }}
            {{- include "garant.kafkaMounts" $c | nindent 12 }}
      volumes:
        {{- include "garant.tmpVolume" $c | nindent 8 }}
        - name: config
          configMap:
            name: {{ include "garant.name" $c }}
        {{- with $agent.prometheusSecret }}
        - name: prometheus
          secret:
            secretName: {{ . | quote }}
            defaultMode: 0440
        {{- end }}
        {{- with $c.values.headersSecret }}
        - name: headers
          secret:
            secretName: {{ . | quote }}
            defaultMode: 0440
            # Without it only the checks that need it are unknown: the agent must start all the same.
            optional: true
        {{- end }}
        {{- include "garant.kafkaVolumes" $c | nindent 8 }}
        {{- if not $root.Values.probe.spool.persistent }}
        - name: spool
          emptyDir:
            sizeLimit: {{ $root.Values.probe.spool.size }}
        {{- end }}
  {{- if $root.Values.probe.spool.persistent }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: spool
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $root.Values.probe.spool.storageClassName }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ $root.Values.probe.spool.size }}
  {{- end }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "garant.fullname" . }}-probe
  labels:
    {{- include "garant.labels" (dict "root" . "component" "probe") | nindent 4 }}
data:
  agent.yaml: |
    {{- $config | nindent 4 }}
