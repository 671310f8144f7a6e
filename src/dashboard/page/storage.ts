/** What the page keeps in the browser. Where the browser forbids storage, a value lasts as long as the page. */
type Name = "key" | "theme";

const inMemory = new Map<Name, string>();

/** Returns a value; empty where there is none. */
export function stored(name: Name): string {
  try {
    return inMemory.get(name) ?? localStorage.getItem(`tswarm-${name}`) ?? "";
  } catch {
    return "";
  }
}

/** @param value empty removes it */
export function store(name: Name, value: string): void {
  try {
    if (value === "") localStorage.removeItem(`tswarm-${name}`);
    else localStorage.setItem(`tswarm-${name}`, value);
  } catch {
    inMemory.set(name, value);
  }
}
