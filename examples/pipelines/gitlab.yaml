# Deploys the project's images on each push to the default branch. Save it as .gitlab-ci.yml.
#
# It needs a runner that allows Docker-in-Docker, and these protected variables under "Settings", "CI/CD":
#   TSWARM_CERTIFICATE   of the type "File": the file from "tsctl cluster client-certificate --stack NAME ci"
#   TSWARM_HOST          the managers, such as host1:2377,host2:2377,host3:2377
#   TSWARM_PACKAGE       what npm installs tsctl from, such as git+URL#COMMIT
#
# GitLab cannot mask the certificate, because it has several lines and spaces. Set its visibility to "Visible", and
# never print the file in a job: it holds a private key.
#
# If the nodes have another architecture than the runner, such as arm64, Docker needs its buildx plugin, which is
# installed below, and QEMU. Without QEMU a build fails with "exec format error". To get QEMU, enable the line below.
deploy:
  image: node:26-trixie
  services: [docker:28-dind]
  variables:
    DOCKER_HOST: tcp://docker:2376
    DOCKER_TLS_CERTDIR: /certs
    DOCKER_CERT_PATH: /certs/client
    DOCKER_TLS_VERIFY: "1"
  rules:
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
  # One deployment runs at a time, and GitLab skips one that a later commit has overtaken.
  resource_group: deploy
  environment: production
  timeout: 30m
  before_script:
    - command -v docker || { apt-get update && apt-get install -y --no-install-recommends docker-cli docker-buildx; }
    # - docker run --privileged --rm tonistiigi/binfmt --install all
    - npm install -g --allow-git=root "${TSWARM_PACKAGE:?}"
  script:
    # The message of a release has at most 200 characters.
    - tsctl up --images-only --rollback-on-failure --message "$(printf '%s\n' "$CI_COMMIT_TITLE" | cut -c 1-100)"
