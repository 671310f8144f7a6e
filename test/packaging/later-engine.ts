import { chosenFirewallBackend, type EngineChoice, enginePath } from "../../scripts/fabric/engine-choice.js";
import type { SystemdBed } from "./systemd-bed.js";

/** Starts another engine than Debian 12's on a machine, as its docker.service. */
export async function startLaterEngine(bed: SystemdBed, { release, store }: EngineChoice): Promise<void> {
  const programs = enginePath(release)!.split(":")[0];
  const hasNftables = chosenFirewallBackend() === "nftables";
  const settings = {
    features: { "containerd-snapshotter": store === "containerd" },
    ...(hasNftables && { "firewall-backend": "nftables" }),
  };
  await bed.run(`ln -s ${programs}/* /usr/local/bin; rm -f /etc/systemd/system/docker.*; mkdir -p /etc/docker
    echo '${JSON.stringify(settings)}' >/etc/docker/daemon.json
    ${hasNftables ? "sysctl --write net.ipv4.ip_forward=1" : ""}
    printf '[Service]\\nType=notify\\nExecStart=/usr/local/bin/dockerd\\nExecReload=kill -HUP $MAINPID\\nDelegate=yes\\n' >/etc/systemd/system/docker.service
    systemctl daemon-reload; systemctl start docker.service`);
}
