/** Probes the kernel features of encrypted overlay networks: ESP, the devices that isolate clear text, and WireGuard. */
import { NftBatch } from "../nftables/batch.js";
import type { Expression } from "../nftables/expression.js";
import type { ChainBase, Family } from "../nftables/objects.js";
import { NftSocket } from "../nftables/socket.js";
import { addLink } from "../route/link-operations.js";
import { RouteSocket } from "../route/socket.js";
import { type Association, addAssociation, addPolicy, XfrmSocket, xfrm } from "../xfrm/index.js";
import { scratchProbe } from "./probe.js";

/** The key has 128 bits for AES and 32 bits of salt. */
const KEY_BYTES = 20;
const TUNNEL: Association = {
  source: "192.0.2.1",
  destination: "192.0.2.2",
  protocol: xfrm.IPPROTO_ESP,
  spi: 0x1000,
  mode: xfrm.XFRM_MODE_TRANSPORT,
  requestId: 1,
  replayWindow: 0,
  aead: { name: "rfc4106(gcm(aes))", key: Buffer.alloc(KEY_BYTES, 1), icvBits: 64 },
};
const { source, destination } = TUNNEL;

export const espFeature = scratchProbe("esp", "2.6.25", "ESP with rfc4106(gcm(aes)): encrypts overlay networks", () =>
  explained(ESP_REASONS, () => {
    using socket = XfrmSocket.open();
    socket.execute(addAssociation(TUNNEL));
    socket.execute(
      addPolicy({
        selector: {
          source,
          sourcePrefixLength: 32,
          destination,
          destinationPrefixLength: 32,
          protocol: 0,
          sourcePort: 0,
          destinationPort: 0,
        },
        direction: xfrm.XFRM_POLICY_OUT,
        action: xfrm.XFRM_POLICY_ALLOW,
        priority: 0,
        mark: { value: 1, mask: 0xffffffff },
        templates: [TUNNEL],
      }),
    );
    return "add an ESP security association and a policy for marked packets";
  }),
);

/** What the kernel's answers to {@link espFeature} mean. The socket itself cannot be opened where the kernel has no IPsec at all. */
const ESP_REASONS: Reasons = {
  EPROTONOSUPPORT: "the kernel has no ESP (CONFIG_XFRM_USER and CONFIG_INET_ESP, module esp4)",
  ENOSYS: "the kernel has no AES-GCM for ESP (CONFIG_CRYPTO_GCM, module gcm)",
  ENOENT: "the kernel has no AES-GCM for ESP (CONFIG_CRYPTO_GCM, module gcm)",
};

const MARKS_FRAMES: readonly Expression[] = [
  { kind: "immediate", destination: 1, value: Uint8Array.of(1, 0, 0, 0) },
  { kind: "meta", key: "mark", source: 1 },
];
const DROPS: readonly Expression[] = [{ kind: "verdict", verdict: { kind: "drop" } }];

export const xfrmInterfaceFeature = scratchProbe(
  "xfrm-interface",
  "5.2",
  "xfrm devices and filters: keep unencrypted packets out of IPsec networks",
  () => {
    using socket = RouteSocket.open();
    explained(DUMMY_REASONS, () => socket.execute(addLink({ kind: "dummy", name: "probe0" })));
    explained(INTERFACE_REASONS, () => socket.execute(addLink({ kind: "xfrm", name: "probe1", interfaceId: 1 })));
    explained(MODE_REASONS, () => {
      using xfrmSocket = XfrmSocket.open();
      xfrmSocket.execute(addAssociation({ ...TUNNEL, mode: xfrm.XFRM_MODE_BEET }));
    });
    const arriving = { type: "filter", hook: "ingress", device: "probe0", priority: 0 } as const;
    explained(DEVICE_REASONS, () => addRule("netdev", arriving, DROPS));
    explained(BRIDGE_REASONS, () =>
      addRule("bridge", { type: "filter", hook: "postrouting", priority: 0 }, MARKS_FRAMES),
    );
    return "add an xfrm device, an association in BEET mode, and rules for a device and a bridge";
  },
);

function addRule(family: Family, base: ChainBase, expressions: readonly Expression[]): void {
  const chain = { family, table: "probe", chain: "probe" } as const;
  using socket = NftSocket.open();
  socket.commit(
    new NftBatch()
      .addTable(chain)
      .addChain({ ...chain, name: chain.chain, base })
      .addRule({ ...chain, expressions }),
  );
}

const DUMMY_REASONS: Reasons = { ENOTSUP: "the kernel has no dummy devices (CONFIG_DUMMY, module dummy)" };
const INTERFACE_REASONS: Reasons = {
  ENOTSUP: "the kernel has no xfrm devices (CONFIG_XFRM_INTERFACE, module xfrm_interface)",
};
const MODE_REASONS: Reasons = {
  EPROTONOSUPPORT: ESP_REASONS.EPROTONOSUPPORT!,
  EINVAL: "the kernel does not support ESP in BEET mode (module xfrm4_mode_beet)",
};
const NO_DEVICES = "the kernel does not support the netdev family of nf_tables (CONFIG_NF_TABLES_NETDEV)";
const DEVICE_REASONS: Reasons = {
  EPROTONOSUPPORT: "the kernel has no nf_tables (CONFIG_NF_TABLES)",
  ENOENT: NO_DEVICES,
  ENOTSUP: NO_DEVICES,
  EAFNOSUPPORT: NO_DEVICES,
};
const NO_BRIDGES = "the kernel does not support the bridge family of nf_tables (CONFIG_NF_TABLES_BRIDGE)";
const BRIDGE_REASONS: Reasons = { ENOENT: NO_BRIDGES, ENOTSUP: NO_BRIDGES, EAFNOSUPPORT: NO_BRIDGES };

export const wireguardFeature = scratchProbe(
  "wireguard",
  "5.6",
  "WireGuard devices: encrypt overlay networks where firewalls allow only UDP",
  () =>
    explained({ ENOTSUP: "the kernel has no WireGuard (CONFIG_WIREGUARD, module wireguard)" }, () => {
      using socket = RouteSocket.open();
      const operation = addLink({ kind: "wireguard", name: "probe0" });
      socket.execute(operation);
      return operation.describe();
    }),
);

type Reasons = Readonly<Record<string, string>>;

/** Runs an attempt, and says in words what an error of the kernel means for the feature. */
function explained<T>(reasons: Reasons, attempt: () => T): T {
  try {
    return attempt();
  } catch (error) {
    const reason = reasons[(error as { readonly code?: string }).code ?? ""];
    if (reason === undefined) throw error;
    throw new Error(reason, { cause: error });
  }
}
