# Mounts a config file with hooks, and the Secret evenkeel-hooks with their tokens. An edit of the file restarts the pods.
# List this component before persistent-state.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configMapGenerator:
  - name: evenkeel-config
    namespace: evenkeel
    files:
      - config.yaml
patches:
  - path: mounts.yaml
