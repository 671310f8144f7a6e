/** The application that the stories deploy, and its Compose file. */
import { createHash } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TaskSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { containerOf } from "../../src/model/workload.js";

/** "self-deploying" is a tsctl that writes the services by itself, as it must under a leader that runs Docker. */
export type Client = "tsctl" | "docker" | "self-deploying";
export type Role = "web" | "admin" | "db" | "vpn" | "sidecar";

/**
 * A version is a name such as "v3", which may end in its defect. "v3-broken" never becomes healthy, "v3-crashing" exits
 * while tsctl still watches it, and the migration of "v3-unmigratable" fails. "v3-erring" runs and answers 500; in the
 * database, it makes web answer so.
 */
export interface Application extends Readonly<Record<Role, string>> {
  /** The names of the services; "" leaves one out. */
  readonly webName: string;
  readonly adminName: string;
  readonly dbName: string;
  readonly sidecarName: string;
  readonly isTunnelled: boolean;
  readonly replicas: number;
  readonly volume: string;
  /** The port of admin. */
  readonly port: "none" | "ingress" | "host";
  readonly isPortLocal: boolean;
  /** Protects admin's path below web's route; "" for none. */
  readonly password: string;
  /** The content of web's config. */
  readonly config: string;
  /** How web's version migrates the database. */
  readonly migration: "none" | "service" | "pre-start";
  readonly hasBudget: boolean;
  readonly order: "start-first" | "stop-first";
  readonly onFailure: "rollback" | "pause";
}

export const PLAIN: Application = {
  ...{ web: "v0", admin: "v0", db: "v0", vpn: "v0", sidecar: "v0" },
  ...{ webName: "web", adminName: "", dbName: "", sidecarName: "" },
  isTunnelled: true,
  replicas: 2,
  volume: "data",
  port: "none",
  isPortLocal: true,
  password: "",
  config: "c0",
  migration: "none",
  hasBudget: false,
  order: "start-first",
  onFailure: "rollback",
};

/** What differs between stacks that share a cluster. */
export interface Place {
  readonly stack: string;
  readonly port: number;
  readonly directory: string;
  /** Returns further mounts for a service. */
  mountsOf(service: string): readonly string[];
}

export const DATA_PATH = "/var/lib/postgresql/data";
export const IMAGES = { db: "postgres:17", other: "app:1" } as const;

const HOST = "{{.Node.Hostname}}";

export const canRun = (version: string): boolean => !/broken|crashing/.test(version);
export const errs = (version: string): boolean => version.endsWith("erring");
export const isGood = (version: string): boolean => !version.includes("-");

/** Lists the services that keep running, with their names in the file. */
export function servicesOf(app: Application): readonly (readonly [Role, string])[] {
  const { webName: web, adminName: admin, dbName: db, sidecarName: sidecar } = app;
  const names = Object.entries({ web, admin, db, vpn: sidecar && "vpn", sidecar }) as [Role, string][];
  return names.filter(([, name]) => name !== "");
}

export function passwordLine(password: string): string {
  return `ada:{SHA}${createHash("sha1").update(password).digest("base64")}`;
}

/** Writes the Compose file, and the files that it names. @returns its path */
export function writeCompose(app: Application, client: Client, place: Place, name: string): string {
  const file = (base: string, text: string): string => {
    writeFileSync(join(place.directory, base), text);
    return join(place.directory, base);
  };
  const services = Object.fromEntries(
    servicesOf(app).map(([role, key]) => [key, service(role, key, app, client, place)]),
  );
  if (app.migration === "service") {
    services.migrate = {
      image: IMAGES.other,
      command: ["migrate"],
      environment: { ROLE: "migration", VERSION: app.web, SERVICE: "migrate", HOST },
      healthcheck: { disable: true },
      volumes: place.mountsOf("migrate"),
      deploy: { restart_policy: { condition: "none" } },
    };
  }
  const hasPassword = app.adminName !== "" && app.password !== "";
  const content = {
    version: "3.13",
    services,
    volumes: app.dbName ? { [app.volume]: {} } : {},
    configs: { settings: { file: file(app.config, app.config) } },
    secrets: hasPassword ? { users: { file: file(app.password, `${passwordLine(app.password)}\n`) } } : {},
  };
  return file(name, JSON.stringify(content));
}

function service(role: Role, name: string, app: Application, client: Client, place: Place): object {
  const order = role === "vpn" || role === "sidecar" ? "stop-first" : app.order;
  const route = {
    "tswarm.http.host": `${place.stack}.test`,
    "tswarm.http.port": "80",
    "tswarm.http.certificate": "none",
  };
  const withKeys = (keys: object, labels: object = {}): object => ({
    image: IMAGES.other,
    environment: { ROLE: role, VERSION: app[role], SERVICE: name, HOST },
    volumes: place.mountsOf(name),
    deploy: {
      replicas: role === "web" ? app.replicas : 1,
      labels: { "tswarm.update.progress-deadline": "2m", ...labels },
      update_config: { order, failure_action: app.onFailure },
      rollback_config: { order },
    },
    ...keys,
  });
  switch (role) {
    case "web": {
      const needs = {
        ...(app.dbName && { [app.dbName]: { condition: "service_started" } }),
        ...(app.migration === "service" && { migrate: { condition: "service_completed_successfully" } }),
      };
      // docker refuses a file with conditions.
      return withKeys(
        { configs: ["settings"], depends_on: client === "docker" ? Object.keys(needs) : needs },
        {
          ...route,
          ...(app.migration === "pre-start" && { "tswarm.pre-start": "migrate" }),
          ...(app.hasBudget && { "tswarm.max-unavailable": "1" }),
        },
      );
    }
    case "admin": {
      const hasPort = app.port !== "none";
      return withKeys(
        // The route's port could not be open to all beside a password.
        { ports: hasPort ? [{ target: 81, published: place.port, mode: app.port }] : [] },
        {
          ...route,
          "tswarm.http.path": "/admin",
          ...(app.password && { "tswarm.http.basic-auth": "secret:users" }),
          ...(hasPort && app.isPortLocal && { "tswarm.publish-on": `127.0.0.1:${place.port}` }),
        },
      );
    }
    case "db":
      return withKeys({ image: IMAGES.db, volumes: [...place.mountsOf(name), `${app.volume}:${DATA_PATH}`] });
    case "vpn":
      return withKeys({});
    case "sidecar":
      return withKeys(app.isTunnelled ? { network_mode: "service:vpn" } : {});
  }
}

export function variableOf(spec: TaskSpec | undefined, name: "ROLE" | "SERVICE" | "VERSION" | "PASSWORD"): string {
  return (
    containerOf(spec)
      ?.env.find((one) => one.startsWith(`${name}=`))
      ?.slice(name.length + 1) ?? ""
  );
}
