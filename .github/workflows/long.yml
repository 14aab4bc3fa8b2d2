name: Long tests

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  long:
    name: ${{ matrix.part }}
    runs-on: ubuntu-latest
    # Each part has a shorter limit of its own in test/parts.ts.
    timeout-minutes: 150
    strategy:
      fail-fast: false
      matrix:
        part:
          - mutations
          - seeds
          - fuzz
          - waiting-cases
          - long-tests
          - tagged-tests
          - kafka-3.9
          - kafka-4.4
          - images
          - speed
          - busy-cases
          - scheduler-cases
          - chaos
    container:
      image: node:26-trixie
      # Tests build and run images, and make name spaces with their own mounts and networks.
      options: --init --privileged
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # tests of upgrades check out earlier releases
          persist-credentials: false
      - name: Let git read a checkout that the runner's user owns
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: Install what only the long tests need
        env:
          DEBIAN_FRONTEND: noninteractive
        run: |
          apt-get update
          apt-get install -y --no-install-recommends buildah iproute2 jq mmdebstrap prometheus redis-server tini
      - run: npm run test:long -- --verbose ${{ matrix.part }}
