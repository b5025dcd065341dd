# Three nodes with keys and TLS. Put your image's name below, then:
#
#   kubectl apply -f kubernetes.yaml && kubectl wait --for=condition=Ready pod/rivulet-0
#   kubectl exec rivulet-0 -- rivulet cluster invite | kubectl create secret generic rivulet-invite --from-file=invite=/dev/stdin
#
# The other two fail, and are started again, until the invitation is there. Keep the secret when it has expired.
apiVersion: v1
kind: ConfigMap
metadata:
  name: rivulet
# One a pod. The first founds the cluster: once that stands, give it the others' line too, or on a new volume
# it would found another. For a pod that has lost its volume, see docs/deploy.md.
data:
  rivulet-0.toml: ""
  rivulet-1.toml: invite-file = "/etc/rivulet-invite/invite"
  rivulet-2.toml: invite-file = "/etc/rivulet-invite/invite"
---
# A name for each pod, also while it waits for the others.
apiVersion: v1
kind: Service
metadata:
  name: rivulet-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: rivulet }
  ports:
    - { name: peer, port: 7490 }
---
# What clients call: any node that is ready.
apiVersion: v1
kind: Service
metadata:
  name: rivulet
spec:
  selector: { app.kubernetes.io/name: rivulet }
  ports:
    - { name: https, port: 7480 }
    - { name: kafka, port: 9092 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: rivulet
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: rivulet }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rivulet
spec:
  replicas: 3
  serviceName: rivulet-nodes
  # After an outage no node is ready before a second one runs.
  podManagementPolicy: Parallel
  # Ready is not yet caught up: rivulet cluster upgrade --each deletes the pods in turn.
  updateStrategy: { type: OnDelete }
  selector:
    matchLabels: { app.kubernetes.io/name: rivulet }
  template:
    metadata:
      labels: { app.kubernetes.io/name: rivulet }
    spec:
      # They would be variables that begin with RIVULET_.
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app.kubernetes.io/name: rivulet }
      containers:
        - name: rivulet
          image: rivulet
          env:
            - { name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: OWN_NAME, value: $(POD).rivulet-nodes.$(NAMESPACE).svc }
          args:
            - start
            - --secure
            - --config-file=/etc/rivulet/$(POD).toml
            - --http=0.0.0.0:7480
            - --kafka=0.0.0.0:9092
            - --peer=0.0.0.0:7490
            - --advertise-http=https://$(OWN_NAME):7480
            - --kafka-advertise=$(OWN_NAME):9092
            - --advertise-peer=$(OWN_NAME):7490
            - --host=rivulet
            - --host=rivulet.$(NAMESPACE)
            - --host=rivulet.$(NAMESPACE).svc
          ports:
            - { name: https, containerPort: 7480 }
            - { name: kafka, containerPort: 9092 }
            - { name: peer, containerPort: 7490 }
          readinessProbe:
            httpGet: { path: /readyz, port: https, scheme: HTTPS }
            periodSeconds: 2
          resources:
            requests: { cpu: 500m, memory: 512Mi }
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
            - { name: config, mountPath: /etc/rivulet }
            - { name: invite, mountPath: /etc/rivulet-invite }
      volumes:
        - { name: tmp, emptyDir: {} }
        - { name: config, configMap: { name: rivulet } }
        - { name: invite, secret: { secretName: rivulet-invite, optional: true } }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 20Gi }
