# Generated from deploy/helm by `make manifests`. Do not edit.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: raftlookupd
  labels:
    app.kubernetes.io/name: raftlookupd
spec:
  serviceName: raftlookupd-peers
  replicas: 3
  # Start all pods at once, because no replica is ready before all have found each other.
  podManagementPolicy: Parallel
  # Update one replica at a time, once the previous one is ready. The preStop sleep sets the pace, because minReadySeconds
  # does not slow a node drain, and many versions of Kubernetes ignore it with Parallel. A rollout may ignore an unready
  # pod that it has not reached yet, or replace it out of turn. Start one only while all pods are healthy, and roll
  # it back at once if it gets stuck.
  updateStrategy:
    type: RollingUpdate
    # Without an explicit partition, a pod that is deleted during a rollout may return with its old settings.
    rollingUpdate:
      partition: 0
  selector:
    matchLabels:
      app.kubernetes.io/name: raftlookupd
  template:
    metadata:
      labels:
        app.kubernetes.io/name: raftlookupd
      annotations:
        prometheus.io/path: /metrics
        prometheus.io/port: "4161"
        prometheus.io/scrape: "true"
    spec:
      automountServiceAccountToken: false
      # Disabled, because the generated Service variables resemble raftlookupd's own RAFTLOOKUPD_* settings.
      enableServiceLinks: false
      # Shutdown takes 20 s for preStop, up to 2 s to drain HTTP and up to 20 s if the disk hangs, plus a margin.
      terminationGracePeriodSeconds: 55
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: raftlookupd
              topologyKey: kubernetes.io/hostname
            weight: 100
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: raftlookupd
              topologyKey: topology.kubernetes.io/zone
            weight: 50
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels:
            app.kubernetes.io/name: raftlookupd
      containers:
      - name: raftlookupd
        image: ghcr.io/raftlookupd/raftlookupd:1.6.0
        imagePullPolicy: IfNotPresent
        args:
        - -data-path=/data
        # A pod that has lost its volume replaces its former replica, which had the same name.
        - -name=$(POD_NAME)
        - -join=raftlookupd-0.raftlookupd-peers,raftlookupd-1.raftlookupd-peers,raftlookupd-2.raftlookupd-peers
        # This applies only when the cluster is first formed. Do not change it when you add replicas.
        - -bootstrap-expect=3
        # Every nsqd must list all pods. If nsqds know only the name of the Service, see
        # https://github.com/raftlookupd/raftlookupd/blob/main/docs/kubernetes.md#connecting-clients
        - -without-quorum=overlay
        # nsqd asks this address for channels. It is a name, because the pod's IP address may change.
        - -broadcast-address=$(POD_NAME).raftlookupd-peers.$(POD_NAMESPACE).svc
        # Replicas advertise IP addresses to each other, because a cached name may still resolve to the old
        # address of a restarted pod.
        - -cluster-advertise-address=$(POD_IP)
        - -gossip-advertise-address=$(POD_IP)
        env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: POD_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: POD_IP
          valueFrom:
            fieldRef:
              fieldPath: status.podIP
        ports:
        - name: tcp
          containerPort: 4160
        - name: http
          containerPort: 4161
        - name: cluster
          containerPort: 4162
        - name: gossip
          containerPort: 4163
        - name: gossip-udp
          containerPort: 4163
          protocol: UDP
        # A replica serves nothing while it reads its log. Allow five minutes.
        startupProbe:
          httpGet:
            path: /livez
            port: http
          periodSeconds: 1
          timeoutSeconds: 2
          failureThreshold: 300
        # Allow a minute of failures, because a needless restart costs an election. /livez ignores the disk,
        # because a restart would not repair it.
        livenessProbe:
          httpGet:
            path: /livez
            port: http
          periodSeconds: 10
          timeoutSeconds: 5
          failureThreshold: 6
        readinessProbe:
          httpGet:
            path: /readyz
            port: http
          periodSeconds: 2
          timeoutSeconds: 2
          failureThreshold: 2
        # Keep serving until the Services have removed this pod. The sleep also paces rollouts and node drains, so that DNS
        # caches have dropped the first pod's old address before the third pod stops. Needs Kubernetes 1.30. A hook can only
        # delay a pod's termination, so `lookupctl can-restart` would not help here.
        lifecycle:
          preStop:
            sleep:
              seconds: 20
        # Set no CPU limit, because throttling for longer than -raft-timeout costs an election.
        resources:
          limits:
            memory: 512Mi
          requests:
            cpu: 100m
            memory: 128Mi
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
        # Mount whole directories, because Kubernetes does not update files that are mounted with subPath.
        volumeMounts:
        - {name: data, mountPath: /data}
  volumeClaimTemplates:
  - metadata:
      name: data
    spec:
      accessModes: ["ReadWriteOnce"]
      resources:
        requests:
          storage: 1Gi
