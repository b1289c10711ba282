# A tag such as v1.2.3 becomes a release with archives and checksums, and an image. The release is a draft until all are there.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

env:
  GH_REPO: ${{ github.repository }}

jobs:
  check:
    uses: ./.github/workflows/change.yml

  prerelease:
    uses: ./.github/workflows/nightly.yml

  draft:
    needs: [check, prerelease]
    runs-on: ubuntu-26.04
    permissions:
      contents: write
    steps:
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes "See CHANGELOG.md and UPGRADING.md."
        env:
          GH_TOKEN: ${{ github.token }}

  archive:
    needs: draft
    strategy:
      matrix:
        system: [ubuntu-26.04, ubuntu-26.04-arm]
    runs-on: ${{ matrix.system }}
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
      # Programs built on the runner itself would need its newer glibc.
      - name: Build the archive on Debian 12
        run: |
          docker run --rm --volume "$PWD:/build" --workdir /build \
            rust:1.100-bookworm cargo xtask archive --tag "$GITHUB_REF_NAME"
      - name: Check that the programs need only glibc 2.34
        shell: bash
        run: |
          needed=$(objdump -p target/release/{redlock,stock} | grep -oP 'GLIBC_\K[0-9.]+' | sort -V | tail -n 1)
          echo "The programs need glibc $needed"
          dpkg --compare-versions "$needed" le 2.34
      - run: gh release upload "$GITHUB_REF_NAME" target/archive/*.tar.gz*
        env:
          GH_TOKEN: ${{ github.token }}

  image:
    needs: archive
    runs-on: ubuntu-26.04
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v7
      - run: |
          image="ghcr.io/${GITHUB_REPOSITORY_OWNER,,}/stock:${GITHUB_REF_NAME#v}"
          docker build --tag "$image" .
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          docker push "$image"
        env:
          GH_TOKEN: ${{ github.token }}

  publish:
    needs: image
    runs-on: ubuntu-26.04
    permissions:
      contents: write
    steps:
      - run: gh release edit "$GITHUB_REF_NAME" --draft=false
        env:
          GH_TOKEN: ${{ github.token }}
