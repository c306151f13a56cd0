name: release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

jobs:
  check:
    uses: ./.github/workflows/ci.yml

  build:
    runs-on: ubuntu-latest
    # The oldest supported system, whose package installs on the newer one, too. The tests mount file systems.
    container:
      image: debian:12
      options: --privileged
    timeout-minutes: 60
    env:
      VORTEX_URL: ${{ github.server_url }}/${{ github.repository }}
      DEBEMAIL: ${{ github.repository_owner }}@users.noreply.github.com
    steps:
      - name: git, without which the checkout is no clone
        run: |
          apt-get update
          apt-get install -y --no-install-recommends git ca-certificates
          git config --global --add safe.directory '*'
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade test builds the first version
          persist-credentials: false
      - run: scripts/release "$GITHUB_REF_NAME" build/files
      - run: scripts/check-release build/files
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: build/files

  publish:
    needs: [check, build]
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --title "vortex-lua ${GITHUB_REF_NAME#v}" --notes-file NOTES.md ./*
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
