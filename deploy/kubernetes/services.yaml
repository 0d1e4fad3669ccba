# Generated from deploy/helm by `make manifests`. Do not edit.
# This service routes only to ready replicas. It has no endpoints while none is ready.
# nsqds, consumers and nsqadmin list every replica instead:
# -lookupd-tcp-address=raftlookupd-0.raftlookupd-peers.nsq.svc:4160, and so on.
apiVersion: v1
kind: Service
metadata:
  name: raftlookupd
  labels:
    app.kubernetes.io/name: raftlookupd
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: raftlookupd
  ports:
  - name: tcp
    port: 4160
    targetPort: tcp
    appProtocol: tcp
  - name: http
    port: 4161
    targetPort: http
    # Istio would take the port's name for plain HTTP, and keep sending requests to a replaced pod's address.
    appProtocol: tcp
---
# This service gives each replica its own DNS name. It includes replicas that are not ready, because
# replicas find each other by these names before they are ready. Clients that list all replicas use them too.
apiVersion: v1
kind: Service
metadata:
  name: raftlookupd-peers
  labels:
    app.kubernetes.io/name: raftlookupd
    app.kubernetes.io/component: peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: raftlookupd
  ports:
  - name: tcp
    port: 4160
    targetPort: tcp
    appProtocol: tcp
  - name: http
    port: 4161
    targetPort: http
    # Istio would take the port's name for plain HTTP, and keep sending requests to a replaced pod's address.
    appProtocol: tcp
  - name: cluster
    port: 4162
    targetPort: cluster
    appProtocol: tcp
  - name: gossip
    port: 4163
    targetPort: gossip
    appProtocol: tcp
  - name: gossip-udp
    port: 4163
    targetPort: gossip-udp
    protocol: UDP
