name: Bug report
description: A command, a service or a node does not do what the manual says.
body:
  - type: markdown
    attributes:
      value: |
        **Do not report a vulnerability here.** Follow `SECURITY.md`, which the repository's Security tab shows.

        **This report is public.** Read what you paste, and remove join tokens, unlock keys, recovery keys, private keys, passwords and other secrets. `tsctl why` prints lines of your application's logs, and both `why` and `doctor` print host names and addresses.
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
      description: Include the command, its output and its exit status.
    validations:
      required: true
  - type: textarea
    id: steps
    attributes:
      label: How can it be reproduced?
      description: Give the steps, and the smallest Compose file that shows the problem. Leave out the values of `.env`.
  - type: textarea
    id: versions
    attributes:
      label: Versions
      description: Paste the output of `tsctl version` and `tsctl node ls`. Add that of `docker version`, `uname -r` and `head -1 /etc/os-release` on the affected node.
      render: text
    validations:
      required: true
  - type: textarea
    id: why
    attributes:
      label: Output of tsctl why
      description: Run `tsctl why`, and `tsctl why NAME` for the affected service, stack or node. If the command fails, paste its error.
      render: text
    validations:
      required: true
  - type: textarea
    id: doctor
    attributes:
      label: Output of tsctl doctor
      description: Run `sudo tsctl doctor` on the affected node. It works without a running tswarmd.
      render: text
    validations:
      required: true
  - type: checkboxes
    id: secrets
    attributes:
      label: Before you submit
      options:
        - label: This report contains no secret, and describes no vulnerability.
          required: true
