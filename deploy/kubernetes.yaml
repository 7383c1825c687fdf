# Three brokers as a StatefulSet. Clients in the Kubernetes cluster bootstrap from kvorum-bootstrap:9092.
apiVersion: v1
kind: Service
metadata:
  name: kvorum-bootstrap # only ready pods, so not that of a dead machine
spec:
  selector: {app: kvorum}
  ports:
    - {name: client, port: 9092}
---
apiVersion: v1
kind: Service
metadata:
  name: kvorum
spec:
  clusterIP: None
  publishNotReadyAddresses: true # pods serve clients and each other before they are ready
  selector: {app: kvorum}
  ports:
    - {name: client, port: 9092}
    - {name: controller, port: 9093}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kvorum
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: kvorum}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kvorum
spec:
  serviceName: kvorum
  replicas: 3
  podManagementPolicy: Parallel # the first pod cannot become ready without the others
  selector:
    matchLabels: {app: kvorum}
  template:
    metadata:
      labels: {app: kvorum}
    spec:
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: kvorum}
      containers:
        - name: kvorum
          image: kvorum:0.11.0-compat
          command:
            - sh
            - -c
            - export KAFKA_NODE_ID=${HOSTNAME##*-}; exec /etc/kafka/docker/run
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: DOMAIN
              value: kvorum.$(NAMESPACE).svc.cluster.local
            - name: KAFKA_LISTENERS
              value: PLAINTEXT://:9092,CONTROLLER://:9093
            - name: KAFKA_ADVERTISED_LISTENERS
              value: PLAINTEXT://$(POD).$(DOMAIN):9092
            - name: KAFKA_CONTROLLER_QUORUM_VOTERS
              value: 0@kvorum-0.$(DOMAIN):9093,1@kvorum-1.$(DOMAIN):9093,2@kvorum-2.$(DOMAIN):9093
            - name: KAFKA_KVORUM_HTTP_LISTENER
              value: 0.0.0.0:8080
            - name: KAFKA_LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS
              value: "30" # a new pod leads again when the clients' DNS caches have its address
          livenessProbe: # passes during log recovery and without a quorum
            httpGet: {path: /livez, port: 8080}
            timeoutSeconds: 5
            failureThreshold: 6
          # Updates and drains stop the next pod only when this one is back in its ISRs.
          readinessProbe:
            exec:
              command: [kvorum, health, --local, --in-sync, --quiet]
            initialDelaySeconds: 30 # and when clients can know its new address
            periodSeconds: 2
            timeoutSeconds: 5
          resources: # the broker derives its memory bound from the limit
            requests: {cpu: 500m, memory: 1Gi}
            limits: {memory: 1Gi}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kvorum}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
