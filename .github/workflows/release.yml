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
    runs-on: ubuntu-24.04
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
        # The programs run with the C library of these systems, or a newer one.
        system: [ubuntu-22.04, ubuntu-22.04-arm]
    runs-on: ${{ matrix.system }}
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
      - run: cargo xtask archive --tag "$GITHUB_REF_NAME"
      - run: gh release upload "$GITHUB_REF_NAME" target/archive/*.tar.gz*
        env:
          GH_TOKEN: ${{ github.token }}

  image:
    needs: archive
    runs-on: ubuntu-24.04
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v5
      - run: |
          image="ghcr.io/${GITHUB_REPOSITORY_OWNER,,}/stock:${GITHUB_REF_NAME#v}"
          docker build --tag "$image" .
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          docker push "$image"
        env:
          GH_TOKEN: ${{ github.token }}

  publish:
    needs: image
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - run: gh release edit "$GITHUB_REF_NAME" --draft=false
        env:
          GH_TOKEN: ${{ github.token }}
