/** The parts of the Compose files that the tests of releases deploy. */

export interface Service {
  readonly [key: string]: unknown;
  readonly environment?: Readonly<Record<string, string>>;
  readonly deploy?: { readonly [key: string]: unknown; readonly labels?: Readonly<Record<string, string>> };
}

export interface File {
  readonly [key: string]: unknown;
  readonly services: Readonly<Record<string, Service>>;
}

/** It is shorter than the default, which would take most of the tests' time. */
export const DEADLINE_S = 180;
export const DEADLINE = { "tswarm.update.progress-deadline": `${DEADLINE_S}s` };

/** Runs the project's last build. */
export const BUILT: Service = { build: "." };
/** Runs an image of a registry, whose tag is the version. */
export const pulled = (version: string): Service => ({ image: `app:${version}` });
/** Runs one image of a registry, in which a variable chooses the version. */
export const configured = (version: string): Service => ({ image: "app:1", environment: { VERSION: version } });

export function labelled(service: Service, labels: Readonly<Record<string, string>>): Service {
  return { ...service, deploy: { ...service.deploy, labels: { ...service.deploy?.labels, ...labels } } };
}

/** The route has no certificate, because the simulation has no authority. */
export function routed(service: Service, labels: Readonly<Record<string, string>> = DEADLINE): Service {
  const route = { "tswarm.http.host": "shop.test", "tswarm.http.port": "80", "tswarm.http.certificate": "none" };
  return labelled(service, { ...route, ...labels });
}

export const WEB: Service = routed(BUILT);
export const ONE_REPLICA: File = { services: { web: WEB } };

/** Adds a database with a volume. Another `setting` restarts it with the same image. */
export function withDatabase({ services }: File, setting = "1", version = "db1"): File {
  const db = { ...labelled(pulled(version), DEADLINE), environment: { SETTING: setting }, volumes: ["data:/data"] };
  return { services: { ...services, db }, volumes: { data: {} } };
}

/** The route belongs to a front that no release changes. */
export function behindNginx(php: Service): File {
  return { services: { nginx: routed({ image: "nginx:nginx" }), php: labelled(php, DEADLINE) } };
}
