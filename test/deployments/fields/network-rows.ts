/** The rows for names, networks and ports. */
import { match } from "node:assert";
import { BUSYBOX, inContainer, inDeploy, inTask, isLocal, type Row, type Seen, type Setting } from "./row.js";

const NO_ALIAS = /alias.* no effect, because network (?:host|bridge) has no service discovery/;

export function nameRows(setting: Setting): readonly Row[] {
  const { network, nodeAddress, tag, way } = setting;
  const external = { $: { networks: { [network]: { external: true } } } };
  const isInternal = network === "internal";
  /** Only a service on an overlay network has names. */
  const hasNames = network === "overlay" || isInternal;
  const alias = { Target: network, Aliases: [`${tag}-alias`] };
  const attachments: readonly Row[] = [
    {
      fields: "task.networks.target task.networks.aliases",
      joins: true,
      tsctl: ["--network", `${network},alias=${tag}-alias`],
      compose: { networks: { [network]: { aliases: [`${tag}-alias`] } }, ...external },
      api: inTask({ Networks: [alias] }),
      warned: !hasNames && NO_ALIAS,
      probe: [`nslookup -type=a ${tag}-alias.`, /Name:.*\nAddress: 10\./],
    },
    {
      fields: "networks.target networks.aliases",
      service: "rights",
      joins: true,
      tsctl: null,
      compose: null,
      api: { Networks: [{ ...alias, Aliases: [`${tag}-older`] }] },
      warned: !hasNames && NO_ALIAS,
      probe: [`nslookup -type=a ${tag}-older.`, /Name:.*\nAddress: 10\./],
    },
    {
      fields: "task.networks.driver_attachment_opts",
      joins: true,
      tsctl: ["--network", `${network},driver-opt=speed=high`],
      compose: { networks: { [network]: { driver_opts: { speed: "high" } } }, ...external },
      api: inTask({ Networks: [{ Target: network, DriverOpts: { speed: "high" } }] }),
      refused: way === "tsctl" && /"driver-opt=speed=high" is not alias/,
      warned: /driver option speed has no effect/,
    },
    {
      fields: "networks.driver_attachment_opts",
      joins: true,
      tsctl: null,
      compose: null,
      api: { Networks: [{ Target: network, DriverOpts: { speed: "high" } }] },
      warned: /driver option speed has no effect/,
    },
  ];
  return [
    ...(network === "none" ? [] : attachments),
    {
      fields: "container.hostname",
      tsctl: ["--hostname", "db-{{.Task.Slot}}"],
      compose: { hostname: "db-{{.Task.Slot}}" },
      api: inContainer({ Hostname: "db-{{.Task.Slot}}" }),
      probe: ["hostname; hostname -i", /^db-1\n\d+\./],
    },
    {
      fields: "container.hosts",
      tsctl: ["--host", "printer:192.0.2.7", "--host", "node:host-gateway"],
      compose: { extra_hosts: ["printer:192.0.2.7", "node=host-gateway"] },
      api: inContainer({ Hosts: ["192.0.2.7 printer", "host-gateway node"] }),
      // The service's port in ingress mode gives it no way out of an internal network.
      probe: [
        "grep printer /etc/hosts; wget -qO- http://node:81/file",
        isInternal ? /^192.0.2.7\sprinter\n.*Connection refused$/ : /^192.0.2.7\sprinter\nof the node$/,
      ],
    },
    {
      fields: "container.dns_config.nameservers container.dns_config.search container.dns_config.options",
      tsctl: ["--dns", nodeAddress, "--dns-search", "example.test", "--dns-option", "attempts:3"],
      compose: { dns: nodeAddress, dns_search: "example.test", dns_opt: ["attempts:3"] },
      api: inContainer({
        DNSConfig: { Nameservers: [nodeAddress], Search: ["example.test"], Options: ["attempts:3"] },
      }),
      probe: [
        "grep -e ^search -e ^options /etc/resolv.conf; nslookup -type=a outside.test.",
        isInternal
          ? /^search example.test\noptions.* attempts:3(?!.*192\.0\.2\.9)/s
          : /^search example.test\noptions.* attempts:3.*192\.0\.2\.9/s,
      ],
    },
    {
      fields: "endpoint.mode",
      service: "rights",
      tsctl: ["--endpoint-mode", "dnsrr"],
      compose: inDeploy({ endpoint_mode: "dnsrr" }),
      api: { EndpointSpec: { Mode: "dnsrr" } },
      // The name stands for the task's own address, and not for a virtual one.
      probe:
        hasNames || (network === "none" && way === "compose")
          ? [`nslookup -type=a ${tag}-rights_s. | grep -c "Address: $(hostname -i)$"`, /^1$/]
          : undefined,
      stored: { EndpointSpec: { Mode: "dnsrr" } },
    },
  ];
}

/** The image serves HTTP at the port in $PORT. */
export function portRows(setting: Setting): readonly Row[] {
  const { network, nodeAddress, port } = setting;
  const ports = (...Ports: readonly object[]): object => ({ EndpointSpec: { Ports } });
  /** Returns a port in all three ways. */
  const publish = (published: number, target: number, mode: string, protocol = "tcp") => ({
    tsctl: [
      "--publish",
      `${published === 0 ? "" : `published=${published},`}target=${target},mode=${mode},protocol=${protocol}`,
    ],
    compose: { ports: [{ published, target, mode, protocol }] },
    api: ports({ PublishedPort: published, TargetPort: target, PublishMode: mode, Protocol: protocol }),
  });
  const answers = (seen: Seen, what: RegExp, ...command: readonly string[]): Promise<void> =>
    seen.until(`${command.join(" ")} answers`, () =>
      what.test(seen.onNode("sh", "-c", 'timeout 3 "$@" || true', "-", ...command)),
    );
  const serves = (seen: Seen, at: number): Promise<void> =>
    answers(seen, /from the registry/, "curl", "--silent", `http://${nodeAddress}:${at}/release`);
  const fields = "endpoint.ports.published_port endpoint.ports.target_port endpoint.ports.publish_mode";
  const udpPort = network === "host" ? port + 1 : port + 5;
  return [
    {
      fields: "container.env",
      tsctl: ["--env", `PORT=${port}`],
      compose: { environment: { PORT: port } },
      api: inContainer({ Env: [`PORT=${port}`] }),
      probe: ["echo $PORT", new RegExp(`^${port}$`)],
    },
    {
      fields,
      ...publish(port + 2, port, "ingress"),
      refused: isLocal(setting) && /cannot publish ports in ingress mode/,
      check: (seen) => serves(seen, port + 2),
    },
    { fields, ...publish(port, port, "host"), check: (seen) => serves(seen, port) },
    {
      fields,
      ...publish(port + 3, port, "host"),
      warned: network === "host" && /port \d+ is not published as \d+/,
      check: (seen) => serves(seen, port + 3),
    },
    {
      fields,
      ...publish(0, port, "host"),
      warned: !isLocal(setting) && /in host mode, give the port a published port number/,
      async check(seen) {
        if (network === "host") return serves(seen, port);
        const text = await seen.tsctl("service", "ps", "--format", "{{.Ports}}", seen.name);
        const numbers = [...text.matchAll(/:(\d+)->/g)].map(([, number]) => Number(number));
        const chosen = numbers.find((number) => number < port || number >= port + 10);
        match(String(chosen), /^\d+$/, text);
        await serves(seen, chosen!);
      },
    },
    {
      fields: "endpoint.ports.protocol",
      ...publish(udpPort, port + 1, "host", "udp"),
      async check(seen) {
        const [container] = await seen.containers();
        const server = seen.serveNames(container!.Pid, port + 1, "192.0.2.8");
        try {
          await answers(
            seen,
            /192\.0\.2\.8/,
            BUSYBOX,
            "nslookup",
            "-type=a",
            "-timeout=1",
            "inside.test.",
            `${nodeAddress}:${udpPort}`,
          );
        } finally {
          server.kill();
        }
      },
    },
    {
      // The name only describes the port.
      fields: "endpoint.ports.name",
      service: "rights",
      tsctl: ["--publish", `name=web,published=${port + 6},target=${port + 6},protocol=udp,mode=host`],
      compose: { ports: [{ name: "web", published: port + 6, target: port + 6, protocol: "udp", mode: "host" }] },
      api: ports({ Name: "web", PublishedPort: port + 6, TargetPort: port + 6, Protocol: "udp", PublishMode: "host" }),
      // The service with the other ports is on the ingress network as well. The network is external to the stack, so its file does not tell.
      warned: network === "internal" && setting.way !== "compose" && /all networks of the service are internal/,
      stored: { EndpointSpec: { Ports: [{ Name: "web" }] } },
    },
    ...["ingress", "host"].map((mode) => ({
      fields,
      // They write a label: see publish-address.test.ts.
      tsctl: null,
      compose: null,
      api: ports({ PublishedPort: 80, TargetPort: 80, PublishMode: mode, HostIp: "127.0.0.1" }),
      refused: /HostIp.*label tswarm\.publish-on/,
    })),
  ];
}
