# Stand-ins for the official images, for machines without an image registry. Each is Debian 12 with one program from
# conda-forge, and has the user, paths and variables on which our manifests rely. base-images.ts builds them.
FROM localhost/debian AS base
# Package registries may be reached through a proxy that only this machine's certificate authorities vouch for.
COPY authorities.pem /etc/
ENV PATH=/usr/local/bin:/opt/conda/bin:/usr/sbin:/usr/bin:/sbin:/bin LANG=C.UTF-8 \
    NODE_EXTRA_CA_CERTS=/etc/authorities.pem PIP_CERT=/etc/authorities.pem
COPY install /usr/local/bin/from-conda

FROM base AS node
RUN from-conda nodejs=26 && useradd --uid 1000 --create-home node
CMD ["node"]

FROM base AS python
RUN from-conda python=3.15 pip
CMD ["python3"]

FROM base AS redis
RUN from-conda 'redis-server>=8' \
    && groupadd --gid 1000 redis && useradd --uid 999 --gid redis redis && install -d -o redis -g redis /data
WORKDIR /data
CMD ["redis-server"]

FROM base AS rabbitmq
RUN from-conda rabbitmq-server=4 \
    && groupadd --gid 999 rabbitmq && useradd --uid 999 --gid rabbitmq --home-dir /var/lib/rabbitmq rabbitmq \
    && install -d -o rabbitmq -g rabbitmq -m 1777 /var/lib/rabbitmq /var/log/rabbitmq /etc/rabbitmq /etc/rabbitmq/conf.d \
    && sed -i '/^SYS_PREFIX=/c SYS_PREFIX=' /opt/conda/lib/rabbitmq/sbin/rabbitmq-defaults \
    && echo '[rabbitmq_management, rabbitmq_prometheus].' >/etc/rabbitmq/enabled_plugins \
    && echo 'log.console = true' >/etc/rabbitmq/conf.d/10-defaults.conf
# With RUNNING_UNDER_SYSTEMD, the start script replaces itself with the server.
ENV PATH=/opt/conda/lib/rabbitmq/sbin:$PATH HOME=/var/lib/rabbitmq RUNNING_UNDER_SYSTEMD=true
CMD ["rabbitmq-server"]

FROM base AS postgres
RUN from-conda postgresql=17 \
    && groupadd --gid 70 postgres && useradd --uid 70 --gid postgres --home-dir /var/lib/postgresql postgres \
    && install -d -o postgres -g postgres -m 1777 /var/lib/postgresql/data /run/postgresql
COPY start-postgres /usr/local/bin/
ENV PGDATA=/var/lib/postgresql/data PGHOST=/run/postgresql
ENTRYPOINT ["start-postgres"]
CMD ["postgres"]

FROM base AS jaeger
COPY jaeger /usr/local/bin/
USER 10001
ENTRYPOINT ["jaeger"]
