hooks:
  smoke:
    url: https://REPLACE-HOST/check
    tokenFile: /var/run/secrets/hooks/smoke
