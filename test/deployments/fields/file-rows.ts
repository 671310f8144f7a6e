/** The rows for mounts, secrets and configs. */
import { deepStrictEqual } from "node:assert";
import { inContainer, MIB, type Row, type Setting } from "./row.js";

const of = (prefix: string, names: string): string =>
  names
    .split(" ")
    .map((name) => `container.${prefix}.${name}`)
    .join(" ");

/** Returns one mount in all three ways. */
function mount(flag: string | null, compose: object, api: object): Pick<Row, "tsctl" | "compose" | "api"> {
  return {
    tsctl: flag === null ? null : ["--mount", flag],
    compose: { volumes: [compose] },
    api: inContainer({ Mounts: [api] }),
  };
}

export function mountRows({ folder, tag, engine }: Setting): readonly Row[] {
  const source = `${folder}/shared`;
  /** Returns a bind mount of the folder that has another file system mounted at `below`. */
  const bind = (target: string, flags: string, bind: object, BindOptions: object) =>
    mount(
      `type=bind,source=${source},target=${target},readonly,${flags}`,
      { type: "bind", source, target, read_only: true, bind },
      { Type: "bind", Source: source, Target: target, ReadOnly: true, BindOptions },
    );
  const options = { type: "tmpfs", device: "tmpfs", o: "size=2m" };
  const volume = `${tag}-data`;
  return [
    {
      fields: of("mounts", "type source target readonly bind_options.propagation"),
      ...bind("/bound", "bind-propagation=private", { propagation: "private" }, { Propagation: "private" }),
      probe: ["cat /bound/file /bound/below/file; touch /bound/new", /^of the node\nbelow\n.*Read-only file system$/],
      check: async ({ engine: ask, name }) => {
        type Listed = { Mounts: { Destination: string; Propagation: string }[] }[];
        const [container] = await ask<Listed>(`/containers/json?filters={"name":["${name}"]}`);
        deepStrictEqual(container?.Mounts.find((one) => one.Destination === "/bound")?.Propagation, "private");
      },
    },
    {
      fields: of("mounts.bind_options", "nonrecursive"),
      ...bind("/flat", "bind-recursive=disabled", { recursive: "disabled" }, { NonRecursive: true }),
      probe: ["cat /flat/below/file", /No such file/],
    },
    {
      fields: of("mounts.bind_options", "readonlynonrecursive"),
      ...bind("/top", "bind-recursive=writable", { recursive: "writable" }, { ReadOnlyNonRecursive: true }),
      probe: [`touch /top/below/${tag} && echo written`, /^written$/],
    },
    {
      fields: of("mounts.bind_options", "readonlyforcerecursive"),
      service: "recursive",
      isOnOneNetwork: true,
      ...bind(
        "/deep",
        "bind-recursive=readonly,bind-propagation=rprivate",
        { recursive: "readonly" },
        { ReadOnlyForceRecursive: true, Propagation: "rprivate" },
      ),
      taskError: engine < 25 && /mount \/deep: bind-recursive=readonly needs Docker Engine 25/,
      probe: ["touch /deep/below/new", /Read-only file system/],
    },
    {
      fields: of("mounts.bind_options", "createmountpoint"),
      ...mount(
        `type=bind,source=${folder}/${tag},target=/made,bind-create-src`,
        { type: "bind", source: `${folder}/${tag}`, target: "/made", bind: { create_host_path: true } },
        { Type: "bind", Source: `${folder}/${tag}`, Target: "/made", BindOptions: { CreateMountpoint: true } },
      ),
      probe: ["grep -c ' /made ' /proc/mounts", /^1$/],
    },
    {
      // On Linux every mount is consistent, which satisfies the weaker demands too.
      fields: of("mounts", "consistency"),
      ...mount(
        null,
        { type: "bind", source, target: "/cached", consistency: "cached" },
        { Type: "bind", Source: source, Target: "/cached", Consistency: "cached" },
      ),
      probe: ["cat /cached/file", /^of the node$/],
    },
    {
      fields: of("mounts.volume_options", "nocopy labels driver_config.name driver_config.options"),
      tsctl: [
        "--mount",
        `source=${volume},target=/filled,volume-nocopy,volume-label=kind=data,volume-driver=local,${Object.entries(
          options,
        )
          .map(([key, value]) => `volume-opt=${key}=${value}`)
          .join()}`,
      ],
      compose: {
        volumes: [{ type: "volume", source: "data", target: "/filled", volume: { nocopy: true } }],
        $: { volumes: { data: { name: volume, labels: { kind: "data" }, driver: "local", driver_opts: options } } },
      },
      api: inContainer({
        Mounts: [
          {
            Type: "volume",
            Source: volume,
            Target: "/filled",
            VolumeOptions: {
              NoCopy: true,
              Labels: { kind: "data" },
              DriverConfig: { Name: "local", Options: options },
            },
          },
        ],
      }),
      probe: ["ls /filled; grep ' /filled ' /proc/mounts", /^tmpfs \/filled tmpfs .*size=2048k/],
      check: async ({ engine: ask }) => {
        deepStrictEqual((await ask<{ Labels: Record<string, string> }>(`/volumes/${volume}`)).Labels.kind, "data");
      },
    },
    {
      fields: of("mounts.volume_options", "subpath"),
      service: "subpath",
      isOnOneNetwork: true,
      tsctl: ["--mount", `source=${tag}-whole,target=/part,volume-subpath=part`],
      compose: {
        volumes: [{ type: "volume", source: "whole", target: "/part", volume: { subpath: "part" } }],
        $: { volumes: { whole: { name: `${tag}-whole` } } },
      },
      api: inContainer({
        Mounts: [{ Type: "volume", Source: `${tag}-whole`, Target: "/part", VolumeOptions: { Subpath: "part" } }],
      }),
      // The new volume has no such folder, which only an engine that looks for it can notice.
      taskError: engine < 26 ? /mount \/part: volume-subpath needs Docker Engine 26/ : /_data\/part: no such file/,
    },
    {
      fields: of("mounts.tmpfs_options", "size_bytes mode"),
      ...mount(
        "type=tmpfs,target=/scratch,tmpfs-size=3M,tmpfs-mode=0751",
        { type: "tmpfs", target: "/scratch", tmpfs: { size: "3M", mode: "0751" } },
        { Type: "tmpfs", Target: "/scratch", TmpfsOptions: { SizeBytes: 3 * MIB, Mode: 0o751 } },
      ),
      probe: ["grep ' /scratch ' /proc/mounts", /noexec.*size=3072k,mode=751/],
    },
    {
      fields: of("mounts.tmpfs_options", "options"),
      tsctl: null,
      compose: { tmpfs: ["/programs:exec,nosuid,size=1m"] },
      api: inContainer({
        Mounts: [{ Type: "tmpfs", Target: "/programs", TmpfsOptions: { SizeBytes: MIB, Options: [["exec"]] } }],
      }),
      probe: ["grep ' /programs ' /proc/mounts", /^(?!.*noexec).*size=1024k/],
    },
    {
      fields: of("mounts", "type"),
      ...mount(
        "type=cluster,source=group:a,target=/a",
        { type: "cluster", source: "group:a", target: "/a" },
        { Type: "cluster", Source: "group:a", Target: "/a" },
      ),
      refused: /cluster volumes \(CSI\) are not supported|"cluster" is not one of/,
    },
  ];
}

export function payloadRows({ secretId, configId }: Setting): readonly Row[] {
  const file = { uid: "1234", gid: "77", mode: 0o400 };
  const apiFile = (Name: string): object => ({ Name, UID: file.uid, GID: file.gid, Mode: file.mode });
  const probe = (path: string, text: string): Row["probe"] => [
    `cat ${path}; stat -c ' %u %g %a' ${path}`,
    new RegExp(`^${text} 1234 77 400$`),
  ];
  return [
    {
      fields: of("secrets", "secret_id secret_name file.name file.uid file.gid file.mode"),
      tsctl: ["--secret", "source=key,target=mine,uid=1234,gid=77,mode=0400"],
      compose: { secrets: [{ source: "key", target: "mine", ...file }], $: { secrets: { key: { external: true } } } },
      api: inContainer({ Secrets: [{ SecretID: secretId, SecretName: "key", File: apiFile("mine") }] }),
      probe: probe("/run/secrets/mine", "a key"),
    },
    {
      fields: of("configs", "config_id config_name file.name file.uid file.gid file.mode"),
      tsctl: ["--config", "source=site,target=/etc/site,uid=1234,gid=77,mode=0400"],
      compose: {
        configs: [{ source: "site", target: "/etc/site", ...file }],
        $: { configs: { site: { external: true } } },
      },
      api: inContainer({ Configs: [{ ConfigID: configId, ConfigName: "site", File: apiFile("/etc/site") }] }),
      probe: probe("/etc/site", "a site"),
    },
  ];
}
