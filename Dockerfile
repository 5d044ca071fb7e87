# A broker on port 9092 with its data in /data:
#   docker build -t moldau . && docker run -p 9092:9092 moldau
FROM node:26-bookworm-slim AS build
WORKDIR /source
COPY . .
RUN npm ci && npm pack --pack-destination /tmp
WORKDIR /moldau
# The packed file lacks the compiled code, which shortens a start but fits only this build of Node.js.
# The lock file gives the image the tested versions of the dependencies that have ranges.
RUN echo '{}' > package.json && cp /source/package-lock.json . \
  && npm install --omit=dev --no-audit --no-fund /tmp/moldau-*.tgz \
  && cp /source/build/bin/*.cache node_modules/moldau/build/bin/

FROM debian:bookworm-slim
# Node.js needs libatomic. Debian keeps only the current version of a package, so none is pinned.
# hadolint ignore=DL3008
RUN apt-get update && apt-get install -y --no-install-recommends libatomic1 && rm -rf /var/lib/apt/lists/*
COPY --from=build /usr/local/bin/node /usr/local/bin/node
COPY --from=build /usr/local/LICENSE /usr/local/share/doc/node/LICENSE
COPY --from=build /moldau /opt/moldau
COPY container /opt/moldau/
RUN /opt/moldau/install
ENV MOLDAU_IMAGE_HTTP_LISTENER=:8080
EXPOSE 9092 8080
VOLUME /data
HEALTHCHECK --interval=5s --timeout=4s --start-period=60s CMD ["/opt/moldau/entry", "health"]
ENTRYPOINT ["/opt/moldau/entry"]
CMD ["start"]
