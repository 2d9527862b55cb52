export EVENKEEL_SPECS=web.yaml
evenkeel reconcile web.yaml --until-converged --timeout 60s > first.txt 2>&1
evenkeel reimage web/web-000001 --erase-os-disk && echo "Azure has accepted the reimage"
