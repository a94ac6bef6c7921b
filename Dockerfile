# Builds three images: `muster` (the default; managers, the API server, and the base for your agents), `agents` (the
# reference agents, which need git) and `python` (an agent in Python).
# Usage: docker build --target muster -t muster .
ARG NODE=node:26-bookworm-slim
ARG PYTHON=python:3.15-slim-bookworm

FROM ${NODE} AS build
WORKDIR /app
COPY package.json package-lock.json .npmrc ./
RUN npm ci --ignore-scripts --no-audit --no-fund
COPY tsconfig.json tsconfig.build.json ./
COPY scripts ./scripts
COPY patterns ./patterns
COPY src ./src
COPY samples ./samples
RUN node scripts/build.cjs

FROM ${NODE} AS dependencies
WORKDIR /app
COPY package.json package-lock.json .npmrc ./
# Agents that use muster/ai need these packages, which other users of Muster install themselves.
RUN node -e "const p = require('./package.json'); \
    for (const name of ['ai', '@ai-sdk/openai']) { \
      p.dependencies[name] = p.devDependencies[name]; \
      for (const list of ['devDependencies', 'peerDependencies', 'peerDependenciesMeta']) delete p[list][name]; \
    } \
    fs.writeFileSync('package.json', JSON.stringify(p))"
RUN npm ci --omit=dev --ignore-scripts --no-audit --no-fund

FROM ${NODE} AS muster
# The kernel drops the signals of PID 1 until it has installed handlers, so tini is PID 1.
RUN apt-get update \
    && apt-get install -y --no-install-recommends tini \
    && rm -rf /var/lib/apt/lists/*
# Without TINI_SUBREAPER, tini prints a warning if the container engine adds its own init process.
ENV NODE_ENV=production TINI_SUBREAPER=1
WORKDIR /opt/muster
COPY --from=dependencies /app/node_modules ./node_modules
COPY package.json LICENSE ./
COPY bin ./bin
COPY schemas ./schemas
COPY patterns ./patterns
COPY --from=build /app/dist ./dist
# /app is for your program and its packages. It finds 'muster', and any package that it does not install, in /node_modules.
# Manifests name the entry points below /app. npm needs a home, and a new volume takes the owner of its mount point.
RUN ln -s /opt/muster/bin/muster.cjs /usr/local/bin/muster \
    && ln -s /opt/muster /opt/muster/node_modules/muster \
    && ln -s /opt/muster/node_modules /node_modules \
    && groupadd --gid 10001 muster \
    && useradd --uid 10001 --gid 10001 --create-home --no-log-init muster \
    && install -d -o 10001 -g 10001 /app /app/node_modules /app/bin /app/dist /app/dist/cli /var/lib/muster/blobs \
    && ln -s /opt/muster/bin/* /app/bin \
    && ln -s /opt/muster/dist/cli/*.js /app/dist/cli
WORKDIR /app
# Numeric, because Kubernetes cannot verify that a named user is not root.
USER 10001:10001
# The HTTP API port, and the port for metrics and probes.
EXPOSE 8009 9464
ENTRYPOINT ["/usr/bin/tini", "--", "node", "/opt/muster/bin/muster.cjs"]
CMD ["manager"]

FROM muster AS agents
USER root
RUN apt-get update \
    && apt-get install -y --no-install-recommends git ca-certificates \
    && rm -rf /var/lib/apt/lists/*
USER 10001:10001
# The agent kind and id are the arguments: docker run muster-agents code-review code-review-1
ENTRYPOINT ["/usr/bin/tini", "--", "node", "/opt/muster/dist/cli/reference-agent.js"]
CMD ["code-review"]

FROM ${PYTHON} AS python
RUN apt-get update \
    && apt-get install -y --no-install-recommends tini \
    && rm -rf /var/lib/apt/lists/*
ENV PYTHONUNBUFFERED=1 TINI_SUBREAPER=1
COPY clients/python /tmp/muster
RUN pip install --no-cache-dir /tmp/muster && rm -r /tmp/muster
WORKDIR /app
COPY deploy/python/agent.py ./
USER 10001:10001
ENTRYPOINT ["/usr/bin/tini", "--"]
CMD ["python", "/app/agent.py"]

# The last stage is the default target of `docker build .`.
FROM muster
