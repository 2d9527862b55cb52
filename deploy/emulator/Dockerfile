# The emulator of Azure Resource Manager: docs/emulator/clients.md. Build Evenkeel's image first.
ARG BASE=evenkeel
FROM ${BASE}
# Settings are variables, because a service container of a CI system takes no arguments.
ENV EVENKEEL_HOST=0.0.0.0 \
    EVENKEEL_PORT=8443 \
    EVENKEEL_STATE=none \
    EVENKEEL_CERTIFICATES=/tmp/emulator \
    EVENKEEL_SPEED=60 \
    EVENKEEL_THROTTLE=off
COPY healthy.py /opt/evenkeel/healthy.py
EXPOSE 8443
HEALTHCHECK --interval=2s --timeout=5s --start-period=20s CMD ["python", "/opt/evenkeel/healthy.py"]
ENTRYPOINT ["evenkeel", "emulator"]
CMD []
