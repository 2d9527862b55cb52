# `make docs`. The navigation is the list in docs/README.md.
site_name: Evenkeel
use_directory_urls: false  # so the site also opens from files; only its search needs a server
strict: true
hooks: [docs/site_hooks.py]
exclude_docs: |
  *.py
  __pycache__
not_in_nav: /development/decisions/0*
extra_css: [site.css]
theme:
  name: readthedocs
  highlightjs: false  # it would be loaded from another site
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn
