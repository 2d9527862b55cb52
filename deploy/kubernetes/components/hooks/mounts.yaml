apiVersion: apps/v1
kind: Deployment
metadata:
  name: evenkeel
spec:
  template:
    spec:
      containers:
        - name: evenkeel
          volumeMounts:
            - name: config
              mountPath: /etc/evenkeel
              readOnly: true
            - name: hook-tokens
              mountPath: /var/run/secrets/hooks
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: evenkeel-config
            # Scripts can be added to the ConfigMap.
            defaultMode: 0555
        - name: hook-tokens
          secret:
            secretName: evenkeel-hooks
            optional: true
            defaultMode: 0440
