# Builds the FlareDB image from source, for linux/amd64 or linux/arm64. Run it in the root of a checkout:
#
#   docker build --file deploy/docker/Dockerfile --tag flaredb:0.1.0-SNAPSHOT .

# This stage runs on the target platform, because it produces the Java runtime and trains the
# ahead-of-time cache.
FROM maven:3.10-eclipse-temurin-25 AS build
WORKDIR /src
COPY . .
RUN --mount=type=cache,target=/var/cache/maven,sharing=locked \
    mvn -B -q -Dmaven.repo.local=/var/cache/maven package -Pdist -Dmaven.test.skip -pl :rdb-cli -am
RUN mkdir /dist \
    && tar --extract --file target/flaredb-*-linux-*.tar.gz --strip-components 1 --directory /dist \
    && rm -r /dist/deploy /dist/docs /dist/examples /dist/protocol

FROM debian:13-slim

# A new named volume inherits the owner of the directory on which it is mounted.
RUN groupadd --gid 10001 flaredb \
    && useradd --uid 10001 --gid flaredb --no-create-home --home-dir /var/lib/flaredb \
        --shell /usr/sbin/nologin flaredb \
    && install -d -o flaredb -g flaredb -m 0700 /var/lib/flaredb /etc/flaredb/tls /etc/flaredb/admin /backups

# COPY preserves the modification times of the jars, without which the JVM ignores the cache.
COPY --from=build /dist /opt/flaredb

ENV PATH=/opt/flaredb/bin:$PATH
# The IDs are numeric, so that Kubernetes can verify runAsNonRoot.
USER 10001:10001
WORKDIR /var/lib/flaredb
EXPOSE 2379 20180 23790
ENTRYPOINT ["flaredb"]
CMD ["--help"]
