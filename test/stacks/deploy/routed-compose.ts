/** Compose files with HTTP routes. */
export type Values = Readonly<Record<string, string>>;

/** Writes a Compose file whose services have these routes. */
export function compose(services: Readonly<Record<string, Values | undefined>>, more: object = {}): string {
  const all = Object.entries(services).map(([name, values]) => {
    const labels = Object.entries(values ? { port: "80", ...values } : {}).map(
      ([key, text]) => `tswarm.http.${key}=${text}`,
    );
    return [name, { image: "a", deploy: { replicas: 0, labels } }];
  });
  return JSON.stringify({ services: Object.fromEntries(all), ...more });
}

export const A = { host: "a.test" };
export const B = { host: "b.test" };
