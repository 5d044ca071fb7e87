#!/bin/bash
# Builds SCRATCH/images.tar: an image for each built checkout, and one that holds the namespaces of a pod. Each has the
# last stage of its own Dockerfile. The first stage, which compiles, is replaced by the checkout's packed files.
#   images.sh CLONE SCRATCH BASE [NODE CHECKOUT]...
. "$(dirname "$0")/../container/engine.sh"
import_debian "$3"
set -e
tags=(docker.io/library/pause:test)
podman import --quiet --change 'ENTRYPOINT ["/bin/sleep", "1d"]' "$3" "${tags[0]}"

shift 3
while (($# > 0)); do
  node=$1 checkout=$2
  shift 2
  stage=$(mktemp -d -p /var/lib/containers)
  install -D "$node" "$stage/usr/local/bin/node"
  cp "$(dirname "$node")/../LICENSE" "$stage/usr/local"
  (cd "$checkout" && npm pack --silent --ignore-scripts --pack-destination "$stage")
  npm install --prefix "$stage/moldau" --prefer-offline --omit=dev --no-audit --no-fund "$stage"/*.tgz
  cp -r "$checkout/container" "$stage"
  sed -n '/^FROM debian/,${s/--from=build //;p}' "$checkout/Dockerfile" > "$stage/Dockerfile"
  tags+=("docker.io/library/moldau:$(sed -n 's/^appVersion: //p' "$checkout/chart/Chart.yaml")")
  podman build --pull-never --layers=false --network host --tag "${tags[-1]}" "$stage"
done
podman save --quiet --multi-image-archive --output "$scratch/images.tar" "${tags[@]}"
