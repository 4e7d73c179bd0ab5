# Publishes a tag to the repository that this workflow runs in. See "Release" in CONTRIBUTING.md.
name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+", "v[0-9]+.[0-9]+.[0-9]+-*"]

permissions:
  contents: read

# Registries accept lower case only, hence ${GITHUB_REPOSITORY,,} below.
jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  vulnerabilities:
    uses: ./.github/workflows/vulnerabilities.yml

  files:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          check-latest: true
          cache: false # a release uses nothing that another run wrote
      - uses: goreleaser/goreleaser-action@v7
        with:
          version: v2.11.2
          install-only: true
      - run: make release VERSION="$GITHUB_REF_NAME" IMAGE="ghcr.io/${GITHUB_REPOSITORY,,}"
      - name: Take the release notes from CHANGELOG.md
        run: |
          version=${GITHUB_REF_NAME#v}
          awk -v version="${version%%-*}" '/^## / { on = $2 == version; next } on' \
            CHANGELOG.md >dist/notes.md
          if ! grep -q . dist/notes.md; then
            echo "CHANGELOG.md has no section for ${version%%-*}" >&2
            exit 1
          fi
      - uses: actions/upload-artifact@v7
        with:
          name: files
          path: |
            dist/warren-*
            dist/notes.md
          if-no-files-found: error

  images:
    needs: [ci, vulnerabilities, files]
    runs-on: ubuntu-latest
    timeout-minutes: 90 # arm64 builds under emulation
    permissions:
      contents: read
      packages: write
    strategy:
      matrix:
        include:
          - {target: warren, suffix: ""}
          - {target: rabbitmq, suffix: -rabbitmq}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: docker/setup-qemu-action@v4
        with:
          platforms: arm64
          cache-image: false
      - uses: docker/setup-buildx-action@v4
      - uses: docker/login-action@v4
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - id: version
        run: echo "version=${GITHUB_REF_NAME#v}" >>"$GITHUB_OUTPUT"
      # Tags 1.2.3, 1.2 and latest; a release candidate gets only its own.
      - id: image
        uses: docker/metadata-action@v6
        with:
          images: ghcr.io/${{ github.repository }}
          flavor: suffix=${{ matrix.suffix }},onlatest=true
          tags: |
            type=semver,pattern={{version}}
            type=semver,pattern={{major}}.{{minor}}
      - uses: docker/build-push-action@v7
        with:
          context: .
          target: ${{ matrix.target }}
          platforms: linux/amd64,linux/arm64
          build-args: VERSION=${{ steps.version.outputs.version }}
          tags: ${{ steps.image.outputs.tags }}
          labels: ${{ steps.image.outputs.labels }}
          push: true

  # Runs last, so that neither the chart nor the release refers to a missing image.
  publish:
    needs: images
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: files
      - name: Push the chart
        run: |
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          helm push warren-*-chart.tgz "oci://ghcr.io/${GITHUB_REPOSITORY,,}/charts"
      - name: Create the release
        env:
          PRERELEASE: ${{ contains(github.ref_name, '-') }}
        run: |
          gh release create "$GITHUB_REF_NAME" warren-* --verify-tag --title "$GITHUB_REF_NAME" \
            --notes-file notes.md --prerelease="$PRERELEASE"
