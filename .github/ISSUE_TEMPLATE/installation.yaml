name: Failed installation or upgrade
description: tswarm cannot be built, installed, started or upgraded.
body:
  - type: markdown
    attributes:
      value: |
        **Do not report a vulnerability here.** Follow `SECURITY.md`, which the repository's Security tab shows.

        **This report is public.** Read what you paste, and remove join tokens, unlock keys, recovery keys, private keys, passwords and other secrets.
  - type: textarea
    id: problem
    attributes:
      label: What has failed?
      description: Include the command and its output. If tswarmd does not start, add the output of `journalctl -u tswarmd -n 50`.
    validations:
      required: true
  - type: textarea
    id: versions
    attributes:
      label: Versions
      description: Name the version that you are installing, and the one that ran before. Add the output of `tsctl version` and `node --version`, and that of `docker version`, `uname -rm` and `head -1 /etc/os-release` on the host.
      render: text
    validations:
      required: true
  - type: textarea
    id: doctor
    attributes:
      label: Output of tsctl doctor
      description: Run `sudo tsctl doctor` on the host, if it has tsctl. Add `--before-install` if tswarmd is not installed.
      render: text
  - type: textarea
    id: why
    attributes:
      label: Output of tsctl why
      description: Run `tsctl why` if there is a cluster already.
      render: text
  - type: checkboxes
    id: secrets
    attributes:
      label: Before you submit
      options:
        - label: This report contains no secret, and describes no vulnerability.
          required: true
