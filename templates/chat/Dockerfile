# One image for the agent, which is its default command, and the web server: next start --hostname 0.0.0.0
# Both run with a read-only root, and write only to /tmp.
FROM node:26-bookworm-slim AS build
ENV NEXT_TELEMETRY_DISABLED=1
WORKDIR /app
# The packages come first, so that a change of the code does not install them again.
COPY package*.json ./
COPY vendor ./vendor
RUN npm "$([ -e package-lock.json ] && echo ci || echo install)"
COPY . .
RUN npm run build && npm prune --omit=dev && rm -rf .next/cache

FROM node:26-bookworm-slim
# The kernel drops the signals of PID 1 until it has installed handlers, so tini is PID 1.
RUN apt-get update && apt-get install -y --no-install-recommends tini && rm -rf /var/lib/apt/lists/*
ENV NODE_ENV=production MUSTER_METRICS_HOST=0.0.0.0 MUSTER_METRICS_PORT=9464 \
    PATH=/app/node_modules/.bin:$PATH TINI_SUBREAPER=1 NEXT_TELEMETRY_DISABLED=1 SHOP_FILE=/tmp/shop.sqlite
WORKDIR /app
COPY --from=build /app ./
# A new volume for blobs takes the owner of its mount point.
RUN install -d -o 10001 -g 10001 /var/lib/muster/blobs
# Numeric, because Kubernetes cannot verify that a named user is not root.
USER 10001:10001
EXPOSE 3000 9464
ENTRYPOINT ["/usr/bin/tini", "--"]
CMD ["muster", "agent", "run", "agent/index.ts"]
