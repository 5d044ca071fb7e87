#!/bin/bash
# Builds the unchanged Dockerfile into SCRATCH/moldau.tar. Its two base images are made here, from Debian's packages and
# from the program NODE. BASE is the file that keeps Debian between runs. apt and npm use the network of this machine.
#   image.sh CLONE SCRATCH BASE NODE
. "$(dirname "$0")/engine.sh"
import_debian "$3"
node=$4

context=/var/lib/containers/node
mkdir -p "$context"/{bin,lib}
cp "$node" "$context/bin/node"
cp "$(dirname "$node")/../LICENSE" "$context"
cp -rL "$(dirname "$(realpath "$(command -v npm)")")/.." "$context/lib/npm"
ln -s ../lib/npm/bin/npm-cli.js "$context/bin/npm"
cp "${NODE_EXTRA_CA_CERTS:-/dev/null}" "$context/lib/authorities.pem"
cat > "$context/Dockerfile" << END
FROM debian:bookworm-slim
RUN apt-get update && apt-get install -y --no-install-recommends libatomic1
COPY . /usr/local
ENV NODE_EXTRA_CA_CERTS=/usr/local/lib/authorities.pem npm_config_registry=$(npm config get registry)
ENV npm_config_audit=false npm_config_update_notifier=false
END
build=(podman build --pull-never --layers=false --network host)
check 'a base image with Node.js is made' "${build[@]}" --tag docker.io/library/node:26-bookworm-slim "$context"
check 'both stages of the Dockerfile build' "${build[@]}" --tag moldau "$clone"
check 'the image has compiled code for its Node.js' podman run --rm --network none moldau \
  sh -c 'test -s /opt/moldau/node_modules/moldau/build/bin/whole-$(node --version)-*.cache'
check 'the image has the licences of Node.js and of the bundled code' podman run --rm --network none moldau \
  sh -c 'grep -q Node.js /usr/local/share/doc/node/LICENSE && grep -q preact /opt/moldau/node_modules/moldau/NOTICE'
podman save --quiet --output "$scratch/moldau.tar" moldau
