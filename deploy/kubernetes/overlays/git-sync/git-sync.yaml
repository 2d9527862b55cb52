apiVersion: apps/v1
kind: Deployment
metadata:
  name: evenkeel
spec:
  template:
    metadata:
      annotations:
        # Only Evenkeel gets the identity that may change VMs. Add further sidecars, separated by semicolons.
        azure.workload.identity/skip-containers: git-sync
    spec:
      containers:
        - name: evenkeel
          args: ["run", "/git/current/specs"]
          volumeMounts:
            - name: git
              mountPath: /git
              readOnly: true
        - name: git-sync
          # To pin the image, write @sha256:... in place of the tag.
          image: registry.k8s.io/git-sync/git-sync:v4.4.0
          args:
            - --repo=https://REPLACE-HOST/fleets.git
            - --ref=main
            - --root=/git
            - --link=current
            - --period=15s
            # Evenkeel may still be reading the previous worktree.
            - --stale-worktree-timeout=120s
          resources:
            requests:
              cpu: 20m
              memory: 64Mi
            limits:
              memory: 256Mi
          securityContext:
            # The user of this image. ssh does not run as a user that is not in /etc/passwd.
            runAsUser: 65533
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: ["ALL"]
          volumeMounts:
            - name: git
              mountPath: /git
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: git
          emptyDir:
            sizeLimit: 1Gi
