name: ci

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  # The same commands as on a developer's machine.
  linux:
    name: Debian ${{ matrix.debian }}
    runs-on: ubuntu-latest
    # Sanitizers use personality(2) and ptrace, and tests make namespaces: a container's default profile refuses these.
    container:
      image: debian:${{ matrix.debian }}
      options: --privileged --init --shm-size 4g
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        debian: [12, 13]
    steps:
      - name: git, without which the checkout is no clone
        run: |
          apt-get update
          apt-get install -y --no-install-recommends git ca-certificates
          git config --global --add safe.directory '*'
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade tests build the first version
      - run: scripts/check
      - run: scripts/demo
      - name: clang, without sanitizers
        run: |
          cmake --preset release -B build/clang -DCMAKE_C_COMPILER=clang
          cmake --build build/clang
          ctest --test-dir build/clang -j 4 --output-on-failure --no-tests=error -LE 'lint|browser|install|mutants'
