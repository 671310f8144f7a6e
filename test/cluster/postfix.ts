/** Debian's Postfix as the program of a service, with `mynetworks_style = subnet`, and a client that asks it to relay a mail. */
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import type { ExecutionContext } from "ava";
import { connectTcp, openNamespace } from "../../netns/index.js";

/** scripts/setup.sh only unpacks the package, since an installed one would start a server on this machine. */
const PACKAGE = resolve(import.meta.dirname, "../../postfix");
const PATIENCE_MS = 30_000;

/** The parts of Debian's master.cf that receive and deliver mail, outside of a chroot. */
const SERVICES = `25 inet n - n - - smtpd
cleanup unix n - n - 0 cleanup
qmgr unix n - n 300 1 qmgr
rewrite unix - - n - - trivial-rewrite
bounce unix - - n - 0 bounce
defer unix - - n - 0 bounce
trace unix - - n - 0 bounce
proxymap unix - - n - - proxymap
smtp unix - - n - - smtp
error unix - - n - - error
retry unix - - n - - error
discard unix - - n - - discard
anvil unix - - n - 1 anvil
scache unix - - n - 1 scache
postlog unix-dgram n - n - 1 postlogd
`;

/** Gives the task a configuration and a queue of its own. Its arguments are the common directory and further settings. */
const START = `common=$1; shift
export LD_LIBRARY_PATH=${PACKAGE}/usr/lib/postfix PATH=${PACKAGE}/usr/sbin:$PATH MAIL_CONFIG=$(mktemp -d "$common/task-XXXXXX")
cd "$MAIL_CONFIG"
chmod 755 .
cp ../main.cf ../master.cf .
postconf -e "queue_directory=$PWD/queue" "data_directory=$PWD/data" "$@"
touch -r ../main.cf main.cf
mkdir -p queue/pid
for name in active bounce corrupt defer deferred flush hold incoming private public saved trace ../data; do
  install -d -o mail "queue/$name"
done
exec ${PACKAGE}/usr/lib/postfix/sbin/master`;

export class Postfix {
  readonly #directory = mkdtempSync(join(tmpdir(), "tswarm-postfix-"));
  readonly #logFile = join(this.#directory, "mail.log");

  /** The files are removed when the test ends. */
  constructor(t: ExecutionContext) {
    t.teardown(() => rmSync(this.#directory, { recursive: true, force: true }));
    chmodSync(this.#directory, 0o755);
    const settings = {
      compatibility_level: "3.6",
      mynetworks_style: "subnet",
      smtpd_relay_restrictions: "permit_mynetworks permit_sasl_authenticated defer_unauth_destination",
      myhostname: "mail.example.org",
      mydestination: "",
      alias_maps: "",
      default_transport: "discard",
      smtpd_peername_lookup: "no",
      // Every Debian has these accounts.
      mail_owner: "mail",
      setgid_group: "news",
      daemon_directory: `${PACKAGE}/usr/lib/postfix/sbin`,
      shlib_directory: `${PACKAGE}/usr/lib/postfix`,
      meta_directory: this.#directory,
      import_environment: "MAIL_CONFIG MAIL_LOGTAG LD_LIBRARY_PATH POSTLOG_SERVICE POSTLOG_HOSTNAME",
      maillog_file_prefixes: this.#directory,
      maillog_file: this.#logFile,
    };
    const lines = Object.entries(settings).map(([name, value]) => `${name} = ${value}\n`);
    writeFileSync(join(this.#directory, "main.cf"), lines.join(""));
    writeFileSync(join(this.#directory, "master.cf"), SERVICES);
    writeFileSync(this.#logFile, "");
  }

  /**
   * Returns the command of a task that listens on port 25. It discards the mail that it accepts.
   * @param settings further lines of main.cf; "default_transport=smtp" and "relayhost=[ADDRESS]" make it deliver
   */
  command(...settings: readonly string[]): readonly string[] {
    return ["sh", "-ec", START, "postfix", this.#directory, ...settings];
  }

  /** Returns what all tasks have logged. */
  log(): string {
    return readFileSync(this.#logFile, "utf8");
  }
}

export interface Mail {
  /** The client's network namespace. */
  readonly namespace: string;
  readonly address: string;
  readonly port: number;
  /** The client's own address, where it has several. */
  readonly from?: string;
}

/** Sends a mail for another domain. @returns the first reply that refuses it, or else the last one: "250 2.0.0 Ok: queued as …" */
export async function sendMail({ namespace, address, port, from }: Mail): Promise<string> {
  using inside = openNamespace(namespace);
  const connection = connectTcp(inside, { address, port }, from === undefined ? undefined : { address: from, port: 0 });
  connection.setTimeout(PATIENCE_MS, () => connection.destroy(new Error("no reply")));
  const requests = [
    "HELO client.example.com",
    "MAIL FROM:<sender@example.com>",
    "RCPT TO:<recipient@example.net>",
    "DATA",
    "Subject: test\r\n\r\nHello.\r\n.",
  ];
  try {
    for await (const reply of createInterface({ input: connection })) {
      const request = requests.shift();
      if (request === undefined || !/^[23]/.test(reply)) return reply;
      connection.write(`${request}\r\n`);
    }
    return "closed";
  } catch (error) {
    return `error ${(error as NodeJS.ErrnoException).code ?? (error as Error).message}`;
  } finally {
    connection.destroy();
  }
}
