# Publishes a tag such as v1.2.3 or v1.2.3-rc.1: both packages, the image and the chart. CONTRIBUTING.md lists the settings
# that it needs.
name: release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/test.yml

  publish:
    needs: test
    runs-on: ubuntu-latest
    timeout-minutes: 90
    environment: release
    concurrency: release
    permissions:
      contents: write
      packages: write
      id-token: write
      attestations: write
    env:
      REGISTRY: ${{ vars.CONTAINER_REGISTRY }}
      ADDRESS: ${{ github.server_url }}/${{ github.repository }}
    steps:
      - name: Derive the names
        run: |
          {
            echo "VERSION=${GITHUB_REF_NAME#v}"
            echo "IMAGE=${REGISTRY:?set the variable CONTAINER_REGISTRY}/${GITHUB_REPOSITORY,,}"
            echo "CHARTS=$REGISTRY/${GITHUB_REPOSITORY_OWNER,,}/charts"
          } >> "$GITHUB_ENV"
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: azure/setup-helm@v5
      - uses: docker/setup-qemu-action@v4
      - uses: docker/setup-buildx-action@v4
      - uses: docker/login-action@v4
        with:
          registry: ${{ env.REGISTRY }}
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - run: npm ci
      - name: Set the version, and pack
        run: npm run release -- "$VERSION" --repository "$ADDRESS" --image "$IMAGE"

      # A published package cannot be replaced, so the image must build first. Its push uses the cache of this step.
      - name: Build the image
        uses: docker/build-push-action@v7
        with:
          context: .
          platforms: linux/amd64,linux/arm64

      # Nothing is pushed before this step, because npm may refuse it. npm logs in as the packages' trusted publisher.
      - name: Publish the packages
        env:
          NPM_CONFIG_PROVENANCE: "true"
        run: npm run release -- "$VERSION" --repository "$ADDRESS" --image "$IMAGE" --publish "$(npm config get registry)"

      - name: Publish the image
        id: image
        uses: docker/build-push-action@v7
        with:
          context: .
          platforms: linux/amd64,linux/arm64
          push: true
          tags: |
            ${{ env.IMAGE }}:${{ env.VERSION }}
            ${{ env.IMAGE }}:${{ contains(env.VERSION, '-') && 'next' || 'latest' }}
          labels: |
            org.opencontainers.image.source=${{ env.ADDRESS }}
            org.opencontainers.image.version=${{ env.VERSION }}
            org.opencontainers.image.revision=${{ github.sha }}
      - uses: actions/attest-build-provenance@v4
        with:
          subject-name: ${{ env.IMAGE }}
          subject-digest: ${{ steps.image.outputs.digest }}
          push-to-registry: true

      # helm uses the login of docker.
      - name: Publish the chart
        run: |
          helm push ".work/release/chart/moldau-$VERSION.tgz" "oci://$CHARTS"
          cp ".work/release/chart/moldau-$VERSION.tgz" ".work/release/moldau-chart-$VERSION.tgz"
      - uses: actions/attest-build-provenance@v4
        with:
          subject-path: .work/release/*.tgz
      - name: Create the release's page
        env:
          GH_TOKEN: ${{ github.token }}
          IS_PRERELEASE: ${{ contains(env.VERSION, '-') }}
        run: >-
          gh release create "$GITHUB_REF_NAME" .work/release/*.tgz --verify-tag --prerelease="$IS_PRERELEASE"
          --notes "See the [changelog]($ADDRESS/blob/$GITHUB_REF_NAME/CHANGELOG.md)."
