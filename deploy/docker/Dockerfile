# Builds the FlareDB image. The build context is the unpacked release archive:
#
#   docker build --file deploy/docker/Dockerfile --tag flaredb:0.1.0-SNAPSHOT .
FROM debian:bookworm-slim

# A new named volume inherits the owner of the directory on which it is mounted.
RUN groupadd --gid 10001 flaredb \
    && useradd --uid 10001 --gid flaredb --no-create-home --home-dir /var/lib/flaredb \
        --shell /usr/sbin/nologin flaredb \
    && install -d -o flaredb -g flaredb -m 0700 /var/lib/flaredb /etc/flaredb/tls /etc/flaredb/admin

COPY runtime /opt/flaredb/runtime
COPY native /opt/flaredb/native
COPY lib /opt/flaredb/lib
COPY bin /opt/flaredb/bin
COPY flaredb.jar flaredb.aot LICENSE NOTICE /opt/flaredb/

ENV PATH=/opt/flaredb/bin:$PATH
# The IDs are numeric, so that Kubernetes can verify runAsNonRoot.
USER 10001:10001
WORKDIR /var/lib/flaredb
EXPOSE 2379 20180
ENTRYPOINT ["flaredb"]
CMD ["--help"]
