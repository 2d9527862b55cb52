apiVersion: apps/v1
kind: Deployment
metadata:
  name: evenkeel
  labels:
    app.kubernetes.io/name: evenkeel
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: evenkeel
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
  template:
    metadata:
      labels:
        app.kubernetes.io/name: evenkeel
        azure.workload.identity/use: "true"
    spec:
      serviceAccountName: evenkeel
      automountServiceAccountToken: false
      # Kubernetes would set EVENKEEL_PORT and others for the service, which look like settings.
      enableServiceLinks: false
      # A clean shutdown takes at most 20 seconds.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: evenkeel
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: evenkeel
      containers:
        - name: evenkeel
          image: evenkeel
          args: ["run", "/specs"]
          envFrom:
            - configMapRef:
                name: evenkeel-settings
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            # Each replica passes requests on to the one that has the fleet.
            - name: EVENKEEL_ADVERTISE_ADDRESS
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
          ports:
            - name: http
              containerPort: 8080
          livenessProbe:
            httpGet:
              path: /livez
              port: http
            periodSeconds: 15
            timeoutSeconds: 5
            failureThreshold: 4
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests:
              cpu: 100m
              memory: 256Mi
            limits:
              memory: 512Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: ["ALL"]
          volumeMounts:
            - name: state
              mountPath: /var/lib/evenkeel
              # Each pod needs a state directory of its own, also on a volume that they share.
              subPathExpr: $(POD_NAME)
            - name: tmp
              mountPath: /tmp
      volumes:
        # Contains the audit trail, which is deleted with the pod. ../components/persistent-state keeps it.
        - name: state
          emptyDir:
            sizeLimit: 1Gi
        - name: tmp
          emptyDir:
            sizeLimit: 64Mi
