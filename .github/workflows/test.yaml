# Runs the quick checks and `npm test`. actionlint accepts this file, but it has never run on GitHub: see docs/testing.md.
name: test
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}
jobs:
  unit:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: npm ci --ignore-scripts
      - name: Lint
        run: npm run lint
      - name: Check the types
        run: npm run typecheck
      - name: Run the unit tests
        run: npm run test:unit

  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
          persist-credentials: false
      # The tests need root on Debian 12. This is no `container:` job, because that would get the socket of the runner's
      # engine, which the daemons of the tests would take for their own.
      #
      #   --init           reaps the processes that outlive their daemon
      #   --cgroupns host  lets the tests' engines make cgroups with controllers
      #   /tmp             holds the data of those engines, which cannot be on an overlay file system
      #   /dev/shm         is the memory of User-Mode Linux, and must allow execution
      #   /opt/tswarm      is a short path that belongs to root, and that users without rights can read
      - name: Run npm test on Debian 12
        run: |
          docker run --rm --privileged --init --cgroupns host --env CI \
            --volume /tmp --tmpfs /dev/shm:exec,size=4g \
            --volume /lib/modules:/lib/modules:ro --volume "$GITHUB_WORKSPACE:/checkout:ro" \
            node:26-bookworm bash -ec '
              mount --make-rshared /
              cp -r /checkout /opt/tswarm
              cd /opt/tswarm
              npm test'
