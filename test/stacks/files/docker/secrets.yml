# Secrets in every form.
version: "3.12"
services:
  app:
    image: nginx
    secrets:
      - plain
      - source: other
        target: renamed
        uid: "103"
        gid: "104"
        mode: 0400
      - outside
      - {source: old, target: /absolute/path}
    configs: [outside]
secrets:
  plain: {file: password.txt, labels: {a: b}}
  other: {file: ./password.txt, name: other-v2, template_driver: golang}
  unused: {file: password.txt}
  driven: {driver: vault, driver_opts: {path: x}}
  outside: {external: true, name: the-outside}
  old: {external: {name: older}}
configs:
  outside: {external: true}
