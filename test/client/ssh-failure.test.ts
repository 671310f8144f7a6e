import test from "ava";
import { sshError } from "../../src/client/ssh/failure.js";

const ADDED = "Warning: Permanently added 'a' (ED25519) to the list of known hosts.\r\n";
const DENIED = "\r\nroot@a: Permission denied (publickey).\r\n";
const NO_SUDO = "this user may not use sudo; log in as root, or allow sudo without a password";
const PASSWORD = "sudo asks for a password; log in as root, or allow sudo without a password";

/** The standard output comes first, and then the errors. */
const CASES: Readonly<Record<string, readonly [printed: string, reason: string]>> = {
  "cloud-init names another user": [
    `Please login as the user "ubuntu" rather than the user "root".\n\n\n${ADDED}`,
    "this user may not log in; use ubuntu@a:2222 instead",
  ],
  "cloud-init knows no other user": [
    `Please login as the user "NONE" rather than the user "root".\n\n\n${ADDED}`,
    "this user may not log in; use a user who may use sudo instead",
  ],
  "an image refuses in its own words": [
    `Root is disabled here.\n\n${ADDED}bash: warning: setlocale: LC_ALL: cannot change locale (de_DE.UTF-8)\n`,
    "Root is disabled here.",
  ],
  "ssh only has notices": [
    `\n${ADDED}** The server may need to be upgraded.\r\n`,
    "ssh ended without running the command",
  ],
  "the first password has expired": [
    `\n${ADDED}WARNING: Your password has expired.\nPassword change required but no TTY available.\n`,
    'the password has expired; to change the password, run "ssh -p 2222 root@a"',
  ],
  "no key is accepted": [
    DENIED,
    `the SSH login was refused; check the user name; if your key is in a file, such as AWS's .pem file, name the file with --identity-file ("tsctl setup", "tsctl upgrade" and "tsctl context update" have that flag); to try the login, run "ssh -p 2222 root@a"`,
  ],
  "a downloaded key file is readable for all": [
    `Permissions 0644 for '/keys/my key.pem' are too open.\r\nLoad key "/keys/my key.pem": bad permissions${DENIED}`,
    `ssh ignores the key file /keys/my key.pem, because other users can read it; to protect the file, run "chmod 600 '/keys/my key.pem'"`,
  ],
  "a key file has moved": [
    `Warning: Identity file /keys/a.pem not accessible: No such file or directory.${DENIED}`,
    'ssh cannot open the key file /keys/a.pem; put the file back, or name another key file with --identity-file ("tsctl setup", "tsctl upgrade" and "tsctl context update" have that flag)',
  ],
  "sudo refuses": ["\nme is not in the sudoers file.\n", NO_SUDO],
  "sudo wants a password": ["\nsudo: a password is required\n", PASSWORD],
  "sudo-rs refuses": ["\nsudo-rs: I'm sorry me. I'm afraid I can't do that\n", NO_SUDO],
  "sudo-rs wants a password": ["\nsudo-rs: interactive authentication is required\n", PASSWORD],
};

for (const [title, [printed, reason]] of Object.entries(CASES)) {
  test(`a failed login: ${title}`, (t) => {
    t.is(sshError({ user: "root", host: "a", port: 2222 }, printed).reason, reason);
  });
}
