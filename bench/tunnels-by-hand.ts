/** The same encrypted tunnel as others set it up: with ip(8) alone, and as Docker does, with its rules of iptables(8). */
import { execFileSync } from "node:child_process";
import { ENCRYPT_MARK, REQUEST_ID } from "../ipsec/identity.js";
import { spiOf } from "../ipsec/spi.js";
import { ip, keyOf, nft, VNI, VXLAN_PORT, type Wire, type WiredHost } from "../test/ipsec/wire.js";

/** Sets up one policy and one security association per direction for all VXLAN datagrams, with no rule that drops clear text. */
export function tunnelByHand({ hosts }: Wire, tag: number): void {
  connect(hosts, tag, "");
}

/** Docker marks the datagrams of an encrypted network when they leave the host, and drops those that arrive in the clear. */
export function tunnelOfDocker({ hosts }: Wire, tag: number): void {
  connect(hosts, tag, `mark ${ENCRYPT_MARK} mask 0xffffffff`);
  const ofNetwork = ["-p", "udp", "--dport", String(VXLAN_PORT), "-m", "bpf", "--bytecode", vniFilter(VNI)];
  for (const { host } of hosts) {
    const iptables = (...args: readonly string[]) =>
      execFileSync("ip", ["netns", "exec", host.name, "iptables", ...args], { stdio: ["ignore", "ignore", "inherit"] });
    iptables("-t", "mangle", "-A", "OUTPUT", ...ofNetwork, "-j", "MARK", "--set-mark", String(ENCRYPT_MARK));
    iptables("-I", "INPUT", "-m", "policy", "--dir", "in", "--pol", "none", ...ofNetwork, "-j", "DROP");
  }
}

export function association(from: string, to: string, tag: number): string {
  const spi = spiOf(from, tag, to);
  const key = `${Buffer.from(keyOf(tag).key).toString("hex")}${spi.toString(16).padStart(8, "0")}`;
  const id = `src ${from} dst ${to} proto esp spi ${spi} reqid ${REQUEST_ID}`;
  return `xfrm state add ${id} mode transport aead rfc4106(gcm(aes)) 0x${key} 64`;
}

/** Adds NAT rules as on every real node, which make the kernel track connections. */
export function translateAddresses({ hosts }: Wire): void {
  for (const { host } of hosts) {
    nft(
      host.name,
      `table ip translated { chain out { type nat hook postrouting priority srcnat
        ip saddr 172.31.0.0/16 masquerade
      }
      }\n`,
    );
  }
}

function connect(hosts: readonly WiredHost[], tag: number, mark: string): void {
  const [one, two] = hosts as [WiredHost, WiredHost];
  for (const [here, there] of [
    [one, two],
    [two, one],
  ] as const) {
    const ends = `src ${here.address} dst ${there.address}`;
    ip(
      here.host.name,
      association(here.address, there.address, tag),
      association(there.address, here.address, tag),
      `xfrm policy add ${ends} proto udp dport ${VXLAN_PORT} dir out ${mark} tmpl ${ends} proto esp reqid ${REQUEST_ID} mode transport`,
    );
  }
}

/** Docker's classic BPF program, as iptables(8) takes it: whether the second word of the UDP payload begins with the VNI. */
function vniFilter(vni: number): string {
  // SKF_AD_OFF + SKF_AD_PAY_OFFSET: where the payload begins, as the kernel's flow dissector finds it.
  const payloadOffset = 2 ** 32 - 0x1000 + 52;
  const program = [
    [32, 0, 0, payloadOffset],
    [7, 0, 0, 0],
    [64, 0, 0, 4],
    [116, 0, 0, 8],
    [21, 1, 0, vni],
    [6, 0, 0, 0],
    [6, 0, 0, 0xffffffff],
  ];
  return [String(program.length), ...program.map((line) => line.join(" "))].join(",");
}
