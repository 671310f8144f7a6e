# Deploys the project's images on each push to main. Save it as .github/workflows/deploy.yaml.
#
# It needs these settings of the repository, under "Secrets and variables", "Actions":
#   the secret TSWARM_CERTIFICATE   the content of the file from "tsctl cluster client-certificate --stack NAME ci"
#   the variable TSWARM_HOST        the managers, such as host1:2377,host2:2377,host3:2377
#   the variable TSWARM_PACKAGE     what npm installs tsctl from, such as git+URL#COMMIT
#
# If the nodes have another architecture than the runner, such as arm64, Docker needs its buildx plugin, which GitHub's
# runners have, and QEMU. Without QEMU a build fails with "exec format error". To get QEMU, enable the step below.
name: deploy
on:
  push:
    branches: [main]
permissions:
  contents: read
# One deployment runs at a time, and none is stopped halfway.
concurrency: deploy
jobs:
  deploy:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      # - uses: docker/setup-qemu-action@v3
      - name: Install tsctl
        env:
          TSWARM_PACKAGE: ${{ vars.TSWARM_PACKAGE }}
        run: npm install -g --allow-git=root "${TSWARM_PACKAGE:?}"
      - name: Deploy
        env:
          TSWARM_HOST: ${{ vars.TSWARM_HOST }}
          CERTIFICATE: ${{ secrets.TSWARM_CERTIFICATE }}
        # The certificate is kept outside of the checkout, so that no image gets it.
        run: |
          (umask 077; printf '%s\n' "${CERTIFICATE:?}" >"$RUNNER_TEMP/ci.pem")
          unset CERTIFICATE
          tsctl --certificate "$RUNNER_TEMP/ci.pem" up --images-only --rollback-on-failure \
            --message "$(git log -1 --format=%s | cut -c 1-100)"
