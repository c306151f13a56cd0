name: ci

on:
  push:
    branches: [main]
  pull_request:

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

  # Homebrew has Lua and libuv; static lua-cjson and luv are built here from LuaRocks' sources, as no package holds them.
  #
  # Limits: no sanitizers, no lints, no benchmark; trace hashes are promised on Linux only. This job was written without a Mac at hand and
  # has not been seen to pass: names and versions of packages are the likely faults. Until it has, it does not block the others.
  macos:
    name: macOS
    runs-on: macos-latest
    timeout-minutes: 30
    continue-on-error: true
    env:
      CI: "true"
      VORTEX_NO_SETUP: "1"
    steps:
      - uses: actions/checkout@v4
      - run: brew install ninja pkgconf libuv lua@5.4 luarocks cmocka
      - name: lua-cjson and luv, as static libraries
        run: |
          lua=$(brew --prefix lua@5.4)
          mkdir -p "$RUNNER_TEMP/static" && cd "$RUNNER_TEMP/static"
          luarocks --lua-dir="$lua" unpack lua-cjson 2.1.0.10-1
          luarocks --lua-dir="$lua" unpack luv 1.48.0-2
          luarocks --lua-dir="$lua" install --local luaunit
          cd "$(dirname "$(find . -name lua_cjson.c | head -n 1)")"
          cc -O2 -fPIC -I"$lua/include/lua" -I"$lua/include/lua5.4" -c lua_cjson.c strbuf.c fpconv.c
          ar rcs "$RUNNER_TEMP/static/liblua5.4-cjson.a" lua_cjson.o strbuf.o fpconv.o
          cd "$(dirname "$(find "$RUNNER_TEMP/static" -path '*/src/luv.c' | head -n 1)")"
          cc -O2 -fPIC -I"$lua/include/lua" -I"$lua/include/lua5.4" -I"$(brew --prefix libuv)/include" -c luv.c
          ar rcs "$RUNNER_TEMP/static/liblua5.4-luv.a" luv.o
          mkdir -p "$RUNNER_TEMP/static/include/luv" && cp ./*.h "$RUNNER_TEMP/static/include/luv"
      - name: build
        run: |
          lua=$(brew --prefix lua@5.4)
          uv=$(brew --prefix libuv)
          export PKG_CONFIG_PATH="$lua/lib/pkgconfig:$uv/lib/pkgconfig"
          cmake --preset release \
            -DVORTEX_LUA_LIBRARY="$lua/lib/liblua.a" \
            -DVORTEX_CJSON_LIBRARY="$RUNNER_TEMP/static/liblua5.4-cjson.a" \
            -DVORTEX_LUV_LIBRARY="$RUNNER_TEMP/static/liblua5.4-luv.a" \
            -DVORTEX_LUV_INCLUDE="$RUNNER_TEMP/static/include"
          cmake --build --preset release
      - name: tests
        run: |
          eval "$(luarocks --lua-dir="$(brew --prefix lua@5.4)" path)"
          ctest --preset release -LE lint
