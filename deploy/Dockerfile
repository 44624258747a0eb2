# The image of the Helm chart's pods. In the checkout:
#   bin/package
#   docker build -f deploy/Dockerfile -t REGISTRY/curvefs:TAG .
FROM debian:bookworm-slim
# A default here would override the platform that BuildKit sets. The classic builder sets none.
ARG TARGETARCH

COPY dist/packages/curvefs_*_${TARGETARCH:-amd64}.deb /tmp/curvefs.deb
# Java's package fails where man1 is missing, as in slim images. libnbd0 and libiscsi7 are for file systems on volumes,
# memcached for the shared cache, curl and jq for curvefs-chart. Slim images would drop our manual, examples and licences.
RUN mkdir -p /usr/share/man/man1 \
  && apt-get update \
  && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
    -o 'Dpkg::Options::=--path-include=/usr/share/doc/curvefs/*' /tmp/curvefs.deb \
    libnbd0 libiscsi7 memcached curl jq \
  && rm -rf /tmp/curvefs.deb /var/lib/apt/lists/*
COPY deploy/curvefs-chart /usr/local/bin/
COPY deploy/curvefs-mounter /usr/local/bin/

ENV CURVEFS_JAVA_FLAGS=-Dcurvefs.log.level=INFO
ENTRYPOINT ["curvefs"]
