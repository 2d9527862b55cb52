# Two replicas that share the fleets through leases in Azure Blob Storage. Deploy one of the overlays, which differ in the
# source of the specs: ../overlays/git-sync or ../overlays/configmap.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: evenkeel
resources:
  - namespace.yaml
  - serviceaccount.yaml
  - deployment.yaml
  - service.yaml
  - poddisruptionbudget.yaml
  - networkpolicy.yaml
# The image that you have built and pushed. To pin it, replace `newTag` with `digest: sha256:...`.
images:
  - name: evenkeel
    newName: REPLACE-REGISTRY.azurecr.io/evenkeel
    newTag: 0.3.0
configMapGenerator:
  - name: evenkeel-settings
    envs: [settings.env]
