/** The set-up of tests of transfers: nodes with real certificates on the loopback interface, and the leader's part of a move. */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Volume } from "../../../src/agent/volumes/contract.js";
import { NodeVolumes } from "../../../src/agent/volumes/node-volumes.js";
import { stagingName } from "../../../src/agent/volumes/transfer/move-marks.js";
import type { TransferNode } from "../../../src/agent/volumes/transfer/transfer-context.js";
import { VolumeTransfers } from "../../../src/agent/volumes/transfer/volume-transfers.js";
import type { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import {
  TransferStepRequest,
  type TransferStepResponse,
} from "../../../src/api/generated/tswarm/v1/volume_transfer.js";
import { makeCsr } from "../../../src/security/pki/csr.js";
import { issueCertificate } from "../../../src/security/pki/issue.js";
import { makeRootCa } from "../../../src/security/pki/root-ca.js";
import { TlsIdentity } from "../../../src/security/tls/tls-identity.js";

const HOUR_MS = 3_600_000;
const ROOT = makeRootCa(Date.now() - HOUR_MS);

export type Step = NonNullable<Parameters<typeof TransferStepRequest.fromPartial>[0]["step"]>;

/** Returns the identity of a worker. Whoever has signed its certificate, it trusts the test cluster's root. */
export function workerIdentity(nodeId: string, { clusterId = "cluster", ca = ROOT } = {}): TlsIdentity {
  const { csrPem: csr, keyPem } = makeCsr();
  const times = { notBeforeMs: Date.now() - HOUR_MS, notAfterMs: Date.now() + HOUR_MS };
  const certificatePem = issueCertificate({ ca, csr, nodeId, role: NodeRole.WORKER, clusterId, ...times });
  return new TlsIdentity({ certificatePem, keyPem, rootPem: ROOT.certificatePem });
}

/** A test, or a program that stands in for one. */
export interface BedOwner {
  log(line: string): void;
  teardown(remove: () => Promise<void>): void;
}

export interface BedEngine {
  readonly nodeId: string;
  readonly socket: string;
  readonly fetchImages?: TransferNode["fetchImages"];
}

export class BedNode {
  readonly id: string;
  readonly stateDir: string;
  readonly volumes: NodeVolumes;
  /** The tasks that the node's worker has. */
  tasks: readonly Task[] = [];
  transfers: VolumeTransfers;
  readonly logged: string[] = [];
  readonly #options: TransferNode;

  /** Creates a node that keeps its volumes in an engine, or else in its own folder. */
  constructor(t: BedOwner, engine?: BedEngine) {
    this.id = engine?.nodeId ?? randomBytes(8).toString("hex");
    this.stateDir = mkdtempSync(join(tmpdir(), "tswarm-move it's $a%b-"));
    const { id: nodeId, stateDir } = this;
    this.volumes = new NodeVolumes({ stateDir, nodeId, engineSocket: engine?.socket, tasks: () => this.tasks });
    this.#options = {
      nodeId,
      stateDir,
      runDir: stateDir,
      isUnit: false,
      identity: workerIdentity(nodeId),
      volumes: this.volumes,
      network: () => ({ hostAddress: "127.0.0.1", publishedPorts: [] }),
      tasks: () => this.tasks,
      fetchImages: engine?.fetchImages ?? (async () => {}),
      log: (line) => {
        this.logged.push(line);
        t.log(line);
      },
    };
    this.transfers = new VolumeTransfers(this.#options);
    t.teardown(async () => {
      await this.transfers.stop();
      this.volumes.close();
      rmSync(stateDir, { recursive: true, force: true });
    });
  }

  /** Replaces the node's transfers, as a restart of its agent does. */
  async restart(changes: Partial<TransferNode> = {}): Promise<void> {
    await this.transfers.stop();
    this.transfers = new VolumeTransfers({ ...this.#options, ...changes });
    this.transfers.start();
  }

  async volume(name: string): Promise<Volume | undefined> {
    return (await this.volumes.list(name)).volumes[0];
  }

  /** Lists the volumes whose names begin with a text. */
  async namesLike(start: string): Promise<readonly string[]> {
    const { volumes } = await this.volumes.list();
    return volumes.map(({ name }) => name).filter((name) => name.startsWith(start));
  }
}

/** The move of one volume. */
export class BedMove {
  readonly id = randomBytes(8).toString("hex");
  readonly oldCopyName: string;
  address = { address: "", port: 0 };
  #pass = 0;

  constructor(
    readonly source: BedNode,
    readonly target: BedNode,
    readonly name: string,
    /** The volume's folder on the source. */
    readonly data: string,
  ) {
    this.oldCopyName = `${name}.moved`;
  }

  /** Creates a volume on the source. @param script fills the volume */
  static async of(source: BedNode, target: BedNode, script = "echo rows >table"): Promise<BedMove> {
    const name = `data-${randomBytes(4).toString("hex")}`;
    const { mountpoint } = await source.volumes.create({ name, driver: "", options: {}, labels: { tier: "db" } });
    shell(mountpoint, script);
    return new BedMove(source, target, name, mountpoint);
  }

  /** Asks a node for a step until it is done. */
  async step(node: BedNode, step: Step): Promise<TransferStepResponse> {
    const request = TransferStepRequest.fromPartial({ nodeId: node.id, moveId: this.id, volume: this.name, step });
    for (;;) {
      const response = await node.transfers.step(request);
      if (response.isDone) return response;
    }
  }

  async begin(): Promise<void> {
    const { bytes: sizeBytes, labels } = await this.step(this.source, { $case: "inspect", value: {} });
    const value = { fromNodeId: this.source.id, sizeBytes, labels };
    const { address, port } = await this.step(this.target, { $case: "receive", value });
    this.address = { address, port };
  }

  /** Runs the next pass. @returns the bytes that it has sent */
  async copy(kind: "live" | "final"): Promise<number> {
    const pass = ++this.#pass;
    const value = { ...this.address, toNodeId: this.target.id, pass, isFinal: kind === "final" };
    const { bytes } = await this.step(this.source, { $case: "copy", value });
    if (kind === "live") await this.step(this.target, { $case: "sync", value: { pass } });
    return bytes;
  }

  async commit(): Promise<void> {
    await this.step(this.target, { $case: "commit", value: {} });
  }

  async retire(): Promise<void> {
    await this.step(this.source, { $case: "retire", value: { oldCopyName: this.oldCopyName } });
  }

  async discard(): Promise<void> {
    for (const node of [this.source, this.target]) await this.step(node, { $case: "discard", value: {} });
  }

  /** Returns the folder of the staged volume. */
  async staging(): Promise<string> {
    return (await this.target.volume(stagingName({ moveId: this.id, volume: this.name })))!.mountpoint;
  }

  /** Runs the final pass and the commit. @returns the volume's folder on the target */
  async complete(): Promise<string> {
    await this.copy("final");
    await this.commit();
    return (await this.target.volume(this.name))!.mountpoint;
  }
}

export function shell(folder: string, script: string): string {
  const env = { PATH: "/usr/sbin:/usr/bin:/sbin:/bin", LC_ALL: "C" };
  return execFileSync("bash", ["--norc", "-ec", script], { cwd: folder, env, encoding: "latin1", maxBuffer: 64 << 20 });
}

/** A script that creates entries with every kind of metadata, and with awkward names. */
export const VARIED_FILES = String.raw`
mkdir -p deep/er empty; echo rows >deep/er/table; chown -R 70:71 deep; chmod 2750 deep; chmod 0 empty
echo x >setuid; chown 5:6 setuid; chmod 6755 setuid
echo x >capable; chown 5:6 capable; setfattr -n security.capability -v 0x0100000200200000000000000000000000000000 capable
echo x >attributes; setfattr -n user.a -v 1 attributes; setfattr -n trusted.b -v "$(seq 200)" attributes
echo x >acl; setfacl -m u:123:rw,g:456:r acl; setfacl -d -m u:123:rwx deep
echo linked >link1; ln link1 deep/link2; ln link1 link3
ln -s /etc/passwd absolute; ln -s ../../outside relative; chown -h 7:8 relative; setfattr -h -n trusted.c -v 1 relative
mkfifo fifo; mknod device c 1 3
truncate -s 32M sparse; echo middle | dd of=sparse bs=1M seek=16 conv=notrunc status=none
for name in $'new\nline' -dash '#hash' ';semi' $'\xff\xfe' ' blank ' '*' 'back\#012slash' .rsync-filter; do echo one >"./$name"; done
touch -d '2001-02-03 04:05:06.123456789' acl deep
chown 999:998 .; chmod 1710 .; setfacl -m u:42:rx .; setfattr -n user.root -v 1 .; touch -d '2002-03-04 05:06:07.5' .
`;

/** A script that prints everything about a tree that a move has to keep. Hard links are shown by the first name of their inode. */
export const DESCRIBE_TREE = String.raw`
find . -printf '%p %y %m %U:%G %T@ %l\0' | sort -z | tr '\0' '\n'
find . -type f -print0 | sort -z | xargs -0r md5sum
find . -type c -print0 | sort -z | xargs -0r stat -c '%n %t,%T'
find . ! -type d -links +1 -printf '%p %i\n' | sort | awk '{ if (!($2 in first)) first[$2] = $1; print $1, first[$2] }'
find . -print0 | sort -z | xargs -0 getfattr -h -d -m - -e hex
`;

export function describeTree(folder: string): readonly string[] {
  return shell(folder, DESCRIBE_TREE).split("\n");
}

/** Maps the file `pages` (PROT_READ | PROT_WRITE, MAP_SHARED), and reads each byte of its input into the mapping. */
export const MAPPED_WRITER = `require "syscall.ph"; $| = 1; open F, "+<", "pages" or die;
  $page = syscall(&SYS_mmap, 0, 4096, 3, 1, fileno F, 0); print "written" while syscall(&SYS_read, 0, $page, 1) == 1`;
