# Three brokers as a StatefulSet. Clients in the Kubernetes cluster bootstrap from kvorum:9092.
apiVersion: v1
kind: Service
metadata:
  name: kvorum
spec:
  clusterIP: None
  publishNotReadyAddresses: true # the voters must find each other before any of them is ready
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
      securityContext: {runAsUser: 1000, fsGroup: 1000}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: kvorum}
      containers:
        - name: kvorum
          image: kvorum:compat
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
          livenessProbe: # passes during log recovery and without a quorum
            httpGet: {path: /livez, port: 8080}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            exec:
              command: [kvorum, health, --local, --quiet]
            periodSeconds: 2
            timeoutSeconds: 5
          securityContext: {readOnlyRootFilesystem: true}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kvorum}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
