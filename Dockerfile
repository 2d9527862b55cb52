# The build stage installs Evenkeel with pip; the final image contains neither pip nor build tools.
# To pin the base image: make image BASE=python:3.15-slim@sha256:...
ARG BASE=python:3.15-slim

FROM ${BASE} AS build
WORKDIR /src
# Dependencies change less often than the code, so they have their own cached layer.
COPY requirements.lock ./
RUN python -m venv /opt/evenkeel \
 && /opt/evenkeel/bin/pip install --no-cache-dir --disable-pip-version-check --no-compile \
      --no-deps --require-hashes -r requirements.lock
COPY pyproject.toml README.md LICENSE ./
COPY controller controller
COPY providers providers
COPY specs specs
# Compiling bytecode here shortens each start by a second or more; a container with a read-only root could not cache it.
RUN /opt/evenkeel/bin/pip install --no-cache-dir --disable-pip-version-check --no-compile \
      --no-deps --no-build-isolation . \
 && /opt/evenkeel/bin/pip uninstall --yes --disable-pip-version-check hatchling editables pip \
 && python -m compileall -q -j 0 --invalidation-mode unchecked-hash /opt/evenkeel/lib

FROM ${BASE} AS run
# git is needed to read specs from a repository.
# hadolint ignore=DL3008
RUN apt-get update \
 && apt-get install --yes --no-install-recommends git \
 && rm -rf /var/lib/apt/lists/* \
 && install -d -o 65532 -g 65532 /var/lib/evenkeel
COPY --from=build /opt/evenkeel /opt/evenkeel
# An empty provider is an error. Without it, a container without settings would manage a simulated region.
ENV PATH=/opt/evenkeel/bin:$PATH \
    PYTHONDONTWRITEBYTECODE=1 \
    PYTHONUNBUFFERED=1 \
    EVENKEEL_PROVIDER= \
    EVENKEEL_LISTEN=0.0.0.0:8080 \
    EVENKEEL_LOG_FORMAT=json \
    EVENKEEL_STATE_DIR=/var/lib/evenkeel
USER 65532:65532
WORKDIR /var/lib/evenkeel
VOLUME /var/lib/evenkeel
EXPOSE 8080
# Checks only that the process works. An Azure outage is no reason for a restart.
HEALTHCHECK --interval=15s --timeout=5s --start-period=20s \
  CMD ["python", "-c", "import urllib.request as r; r.urlopen('http://127.0.0.1:8080/livez', timeout=4)"]
ENTRYPOINT ["evenkeel"]
CMD ["run", "/specs"]
