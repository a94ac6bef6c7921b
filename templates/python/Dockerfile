# The image of the agent. It runs with a read-only root, and writes only to /tmp.
FROM python:3.15-slim-bookworm
# The kernel drops the signals of PID 1 until it has installed handlers, so tini is PID 1.
RUN apt-get update && apt-get install -y --no-install-recommends tini && rm -rf /var/lib/apt/lists/*
ENV PYTHONUNBUFFERED=1 MUSTER_METRICS_HOST=0.0.0.0 MUSTER_METRICS_PORT=9464 TINI_SUBREAPER=1
WORKDIR /app
# The packages come first, so that a change of the code does not install them again.
COPY requirements.txt ./
COPY vendor/muster-python ./vendor/muster-python
RUN pip install --no-cache-dir -r requirements.txt
COPY . .
# Numeric, because Kubernetes cannot verify that a named user is not root.
USER 10001:10001
EXPOSE 9464
ENTRYPOINT ["/usr/bin/tini", "--"]
CMD ["python", "-m", "app.agent"]
