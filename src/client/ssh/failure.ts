/** Turns what ssh and sudo print into one line. */
import { quote } from "../../model/text/shell-quote.js";
import { ClientError } from "../../operations/failure.js";
import { formatSshHost, type SshHost, sshCommand } from "./host.js";

/** Reports that a script could not be started on a host, or that the connection was lost. */
export class SshError extends ClientError {
  override readonly name = "SshError";
  constructor(
    host: SshHost,
    /** The message without the name of the host. */
    readonly reason: string,
  ) {
    super(`${formatSshHost(host)}: ${reason}`);
  }
}

/** Reports that the login worked, but sudo did not. */
export class SudoError extends SshError {
  constructor(
    host: SshHost,
    readonly problem: string,
  ) {
    super(host, `${problem}; log in as root, or allow sudo without a password`);
  }
}

/** The first match counts. SSH stands for the command that logs in to the host. */
const REASONS: readonly (readonly [RegExp, string])[] = [
  [
    /REMOTE HOST IDENTIFICATION HAS CHANGED/,
    'the host key has changed; if you have reinstalled the host, remove the old key; to see how, run "SSH"',
  ],
  [/Host key verification failed/, 'the host key is not known; to check and accept the key, run "SSH"'],
  [/Password change required/, 'the password has expired; to change the password, run "SSH"'],
  [/account is currently not available/, "this user has no login shell; log in as another user"],
  [/stdio forwarding failed/, "the jump host cannot connect to this host; check the host's name and port"],
  [/Could not resolve hostname/, "the host name was not found; check the name, or use the address"],
  [/connect to host .*Connection refused/, "connection refused; check the port, and that sshd runs"],
  [/connect to host .*timed out|timed out during banner/, "no answer; check the address, and that the host is up"],
  [/No route to host|Network is unreachable/, "no route to the host; check the address, and that the host is up"],
  [/exec: ssh: not found/, "ssh was not found on this machine; install the OpenSSH client"],
];

const REFUSED = /Permission denied \(|Too many authentication failures/;
const KEY_COMMANDS = '"tsctl setup", "tsctl upgrade" and "tsctl context update" have that flag';

const SUDO_PROBLEMS: readonly (readonly [RegExp, string])[] = [
  [/sudo.*(password|authentication) is required/, "sudo asks for a password"],
  [
    /not in the sudoers|not allowed to (execute|run sudo)|may not run sudo|I'm afraid I can't do that/,
    "this user may not use sudo",
  ],
  [/sudo: (command )?not found/, "sudo is not installed"],
];

/** The answer of cloud-init's command in the authorized keys of root. */
const OTHER_USER = /Please log ?in as the user "([\w.-]+)"/;
/** What ssh and the login shell also print when all is well. It can follow the reason, which may be on the other output. */
const NOTICES = /^(?:Warning: Permanently added |\*\* |.*warning: setlocale: ).*$/gm;

/** @param printed what ssh, the login shell and sudo have printed */
export function sshError(host: SshHost, printed: string): SshError {
  const problem = SUDO_PROBLEMS.find(([pattern]) => pattern.test(printed))?.[1];
  if (problem) return new SudoError(host, problem);
  const user = OTHER_USER.exec(printed)?.[1];
  if (user) {
    // cloud-init writes NONE for an image without a default user.
    const other = user === "NONE" ? "a user who may use sudo" : formatSshHost({ ...host, user });
    return new SshError(host, `this user may not log in; use ${other} instead`);
  }
  const known = REASONS.find(([pattern]) => pattern.test(printed))?.[1];
  if (known === undefined && REFUSED.test(printed)) return new SshError(host, refusalOf(host, printed));
  const reason = known?.replace('"SSH"', () => `"${sshCommand(host)}"`);
  return new SshError(
    host,
    reason ?? (lastLine(printed.replace(NOTICES, "")) || "ssh ended without running the command"),
  );
}

/** ssh skips a key file that it cannot use, and says why before the server refuses the login. */
function refusalOf(host: SshHost, printed: string): string {
  const exposed = /Permissions \d+ for '(.*)' are too open/.exec(printed)?.[1];
  if (exposed !== undefined) {
    return `ssh ignores the key file ${exposed}, because other users can read it; to protect the file, run "chmod 600 ${quote(exposed)}"`;
  }
  const missing = /Identity file (.*) not accessible/.exec(printed)?.[1];
  const other = `name another key file with --identity-file (${KEY_COMMANDS})`;
  if (missing !== undefined) return `ssh cannot open the key file ${missing}; put the file back, or ${other}`;
  const invalid = /Load key "(.*)": (?:invalid format|error in libcrypto)/.exec(printed)?.[1];
  if (invalid !== undefined) return `the file ${invalid} is not a private key that ssh can read; ${other}`;
  const advice = host.identityFiles
    ? "check the user name, and that the key file belongs to this host"
    : `check the user name; if your key is in a file, such as AWS's .pem file, name the file with --identity-file (${KEY_COMMANDS})`;
  return `the SSH login was refused; ${advice}; to try the login, run "${sshCommand(host)}"`;
}

/** Returns the last line that is not empty, which is where programs say why they failed. */
export function lastLine(text: string): string {
  return text.trim().split("\n").at(-1)!.trim();
}
