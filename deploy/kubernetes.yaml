# A cell of three nodes. docs/operate/kubernetes.md says how to make the image and the three Secrets, and how this file is tested.
# Change the lines marked CHANGE, then: kubectl apply -f kubernetes.yaml

# A StatefulSet needs a headless Service. The nodes find each other through their coordinator, and do not depend on its names.
apiVersion: v1
kind: Service
metadata:
  name: vouch
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: vouch }
  # A service mesh such as Istio learns from this list which ports pods call on each other, and from a name its protocol.
  ports:
    - { name: tcp-peer, port: 7400, targetPort: peer }
    - { name: https, port: 7480, targetPort: http }
---
# For the page, the commands and the client: any node answers for the cell.
apiVersion: v1
kind: Service
metadata:
  name: vouch-http
spec:
  # Without a leader no node is ready. Each can still store tasks, and show what is wrong.
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: vouch }
  ports:
    - { name: https, port: 7480, targetPort: http }
---
# A node needs no volume that outlasts its pod. The StatefulSet gives it a name that stays, and stops a pod before it starts its successor.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: vouch
spec:
  serviceName: vouch
  # CHANGE: with KEDA or an HPA, delete the next line, or each `kubectl apply` resets their number of pods.
  # If the cell runs already, first read "Autoscaling" in docs/operate/kubernetes.md.
  # Give each <topic>.later two partitions more than the most pods, or added pods stay idle.
  replicas: 3
  # No node is ready until two run. With OrderedReady, the first pod would wait for the second for ever.
  podManagementPolicy: Parallel
  # One pod at a time, and the next when this one is ready. With Parallel, older versions of Kubernetes ignore
  # minReadySeconds, and do not wait for a pod whose turn has not come: begin an update only when all three are ready.
  updateStrategy: { type: RollingUpdate }
  minReadySeconds: 5
  selector:
    matchLabels: { app.kubernetes.io/name: vouch }
  template:
    metadata:
      labels: { app.kubernetes.io/name: vouch }
    spec:
      # More than a drain takes: --handler-timeout-ms + --abort-grace-ms + --drain-timeout-ms, 91 s by default.
      # Raise it with the time limit of your handlers, and by 30 s if a definition has a `close`.
      # The tasks of a node that is killed are in doubt.
      terminationGracePeriodSeconds: 100
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        # The files of the Secrets get this group, so the node can read them.
        fsGroup: 10001
        seccompProfile: { type: RuntimeDefault }
      # The cell stands still while two nodes are away, so no machine should have two.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: vouch }
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: vouch }
      containers:
        - name: vouch
          image: registry.example.com/payments:1 # CHANGE: your image, with your modules in /tasks
          args: [run, /tasks/payments.ts] # CHANGE: for a worker on Node.js, [node, worker.mjs]
          # Variables, not flags: `kubectl exec vouch-0 -- vouch status` then needs no options.
          env:
            - { name: VOUCH_CELL, value: payments } # CHANGE
            - { name: KAFKA_GROUP_ID, value: payments } # CHANGE, but never for a cell that has run
            - { name: KAFKA_BROKERS, value: "kafka:9093" } # CHANGE
            # Without ZooKeeper: replace this line with { name: VOUCH_COORDINATOR, value: kafka }, and drop ZOOKEEPER_AUTH_FILE.
            - { name: ZOOKEEPER_CONNECT, value: "zookeeper:2181" } # CHANGE
            - name: VOUCH_NODE_ID
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            # The address, because DNS keeps that of a pod's predecessor for a while. If it is one of IPv6, 0.0.0.0
            # below stands for both families.
            - name: VOUCH_ADVERTISE_HOST
              valueFrom: { fieldRef: { fieldPath: status.podIP } }
            - { name: VOUCH_PEER_LISTEN, value: "0.0.0.0:7400" }
            - { name: VOUCH_HTTP_LISTEN, value: "0.0.0.0:7480" }
            - { name: VOUCH_CELL_SECRET_FILE, value: /secrets/cell/cell-secret }
            - { name: VOUCH_ADMIN_TOKEN_FILE, value: /secrets/cell/admin-token }
            - { name: ZOOKEEPER_AUTH_FILE, value: /secrets/cell/zookeeper-auth }
            # CHANGE: without a client certificate, delete the last two of these three. Without a private CA, also delete
            # the first, and set KAFKA_TLS to "true" if the brokers use TLS.
            - { name: KAFKA_CA_FILE, value: /secrets/kafka/ca.crt }
            - { name: KAFKA_CERT_FILE, value: /secrets/kafka/tls.crt }
            - { name: KAFKA_KEY_FILE, value: /secrets/kafka/tls.key }
            # CHANGE: one certificate for all pods, with the name of the Service vouch-http. It needs no pod's address.
            # For plain HTTP, delete these three and the scheme of the probes. Rename the Services' `https` to `http`.
            - { name: VOUCH_HTTP_CA_FILE, value: /secrets/http/ca.crt }
            - { name: VOUCH_HTTP_CERT_FILE, value: /secrets/http/tls.crt }
            - { name: VOUCH_HTTP_KEY_FILE, value: /secrets/http/tls.key }
          ports:
            - { name: peer, containerPort: 7400 }
            - { name: http, containerPort: 7480 }
          # The port opens when the task modules are loaded. /livez does not wait for Kafka, ZooKeeper or other nodes.
          startupProbe:
            httpGet: { path: /livez, port: http, scheme: HTTPS }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
          livenessProbe:
            httpGet: { path: /livez, port: http, scheme: HTTPS }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http, scheme: HTTPS }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 3
          # No limit on CPU: a node that is throttled answers late, and all nodes wait for it.
          # 1 GiB is enough for small records and light handlers: see docs/operate/sizing.md.
          resources:
            requests: { cpu: 500m, memory: 2Gi }
            limits: { memory: 2Gi }
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          # Whole folders: Kubernetes does not update a file that is mounted with subPath.
          volumeMounts:
            - { name: cell, mountPath: /secrets/cell, readOnly: true }
            - { name: kafka, mountPath: /secrets/kafka, readOnly: true }
            - { name: http, mountPath: /secrets/http, readOnly: true }
            - { name: data, mountPath: /data }
      # 288 is the mode 0440. A pod starts without an optional Secret, but its node exits if a variable names a missing file.
      volumes:
        - { name: cell, secret: { secretName: vouch-cell, defaultMode: 288 } }
        - { name: kafka, secret: { secretName: vouch-kafka, defaultMode: 288, optional: true } }
        - { name: http, secret: { secretName: vouch-http, defaultMode: 288, optional: true } }
        # For one lock file. With it, a restarted container proves that the last one is dead, and saves the quarantine.
        - { name: data, emptyDir: {} }
---
# When machines are drained, two nodes stay.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: vouch
spec:
  maxUnavailable: 1
  # Otherwise no machine can be drained while the nodes are not ready.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: { app.kubernetes.io/name: vouch }
---
# Only what comes in is limited, because your handlers decide where a node connects to.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: vouch
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: vouch }
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: vouch }
      ports:
        - { port: peer }
        - { port: http }
    # CHANGE: your applications, and Prometheus.
    - from:
        - podSelector:
            matchLabels: { vouch-client: "true" }
        - namespaceSelector:
            matchLabels: { kubernetes.io/metadata.name: monitoring }
      ports:
        - { port: http }
