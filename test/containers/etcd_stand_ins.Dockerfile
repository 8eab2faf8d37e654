# Real etcd, with the user, directories and defaults of etcd's and of Bitnami's image. These write
# the old volumes of etcd_stages.py, which runs without a registry.
FROM phalanx-test:etcd AS etcd
COPY etcd /usr/local/bin/etcd
CMD ["/usr/local/bin/etcd"]

FROM etcd AS bitnami
RUN cd /opt/bitnami/scripts/etcd && rm setup.sh entrypoint.sh healthcheck.sh && \
    cp /bin/true setup.sh && cp /bin/true healthcheck.sh && cp /usr/bin/env entrypoint.sh && \
    chown root:root /bitnami/etcd && chmod 775 /bitnami/etcd && rmdir /bitnami/etcd/data
ENV ETCD_DATA_DIR=/bitnami/etcd/data ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379 \
    ETCD_ADVERTISE_CLIENT_URLS=http://127.0.0.1:2379
USER 1001:0
